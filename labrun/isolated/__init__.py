"""Lab tests in which each server runs in its own process, and the judge runs no line of the submission.

`judge/trial.py` runs a trial. The judge has a `server_proxy` for each process. Virtual and real time need different
clocks for the judge (`shared_clock`, `real_clock`) and different server processes (`virtual_server`, `real_server`).
Both kinds of server process run the solution with `solution_server`, and exchange the messages of `protocol/frames.py`
with the judge.

Nothing here knows a protocol. A lab adds its own messages and checks in subclasses of `Judge`, of the proxy `Server`,
and of a process's `Maker` (`JudgeTools.judge`).
"""
