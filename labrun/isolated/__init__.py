"""Lab tests in which each server runs in its own process, and the judge runs no line of the submission.

`run` runs a trial. `judge` contains the judge, which has a `server_proxy` for each process. Virtual and real time need
different clocks for the judge (`shared_clock`, `real_clock`) and different server processes (`virtual_server`,
`server_process`). Both kinds of server process run the solution with `solution_server`, and exchange the messages of
`wire_protocol` with the judge.
"""
