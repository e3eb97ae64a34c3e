"""The error with which a command of labgrade stops."""


class GradingError(Exception):
    """A command of labgrade cannot begin or go on. The message says why, and what to do."""
