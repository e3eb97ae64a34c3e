"""Views of a trial as text: its events in words and columns, the test's steps, and the changes of fields."""
