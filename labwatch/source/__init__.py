"""The index of a solution's source (`index`), and the questions that explanations ask it.

`call_graph` knows which function leads to which, `code` the fields and conditions of a line, and `code_patterns` the
pitfalls of Python. None of them runs the solution.
"""

from labwatch.source.index import Source
from labwatch.source.lines import CallSite, Complaint, Line, Raised, SelfDeadlock

__all__ = ["CallSite", "Complaint", "Line", "Raised", "SelfDeadlock", "Source"]
