"""The changes in the fields of a trial's servers, each with its time, thread and line.

A trial in virtual time can be repeated exactly. The repetition runs an instrumented copy of the solution
(`instrument`), whose hooks report to a Recorder (`recorder`, `tracked_objects`). The result is a Recording
(`recording`), which contains only copies of values (`values`) and no object of the solution.
"""
