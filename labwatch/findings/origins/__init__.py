"""Find the line that has made a wrong value. The other findings only show where the solution has used that value.

    trail           follows an expression back: through variables, fields, requests and replies
    offending       chooses the value that has caused an exception, and the trail that leads to its line
    choice          decides whether a report shows that line

An origin is a fact with its line. It asks no question, and does not name the mistake by which failures are grouped.
"""
