"""The grades folder: the submissions and results that it keeps between commands."""
