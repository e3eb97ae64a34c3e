"""Find the line that has made a wrong value. The other findings only show where the solution has used that value.

    failing_calls   the calls on an exception's stack, and the expressions through which its bad value has come
    assignments     the lines that have given a local variable its value
    trail           follows an expression back: through variables, fields, requests and replies
    offending       chooses the trails that explain an exception
    choice          decides whether a report shows that line

An origin is a fact with its line. It asks no question, and does not name the mistake by which failures are grouped.
"""
