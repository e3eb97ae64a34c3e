"""Run a lab test with each server in a process of its own, and a judge that runs no line of the submission.

In one process, servers can share a variable by mistake, and so pass without sending messages. A submission could also
change the harness that grades it. With --isolate, and in each graded trial, the two sides are separate:

    judge/      the test, the harness, the network and the saved states. `run` runs one trial
    server/     one server or client of the solution, with stubs for its client ends and its persister
    protocol/   the messages between them, over one socket for each process. `frames` lists them

The harness is the usual one. Where it would call the solution, it calls a proxy (`server_proxy`), which asks the
server's process. An RPC goes from the caller's process to the judge, through the simulated network, and on to the
receiver's process; its reply takes the same route back. The persister sends each save to the judge, so a crash can
simply kill the process. A fork server starts the processes, because a new Python would be too slow (`launcher`).

In virtual time (`shared_clock`, `virtual_server`), each process has a simulated world of its own, and only one process
runs at a time. The judge gives the turn to the process with the earliest event (`turns`), so a seed repeats the trial.
In real time (`real_clock`, `real_server`), all processes run at once. Both kinds of server process run the solution
with `solution_server`.

Invariants:

- The judge never imports, executes or unpickles anything of the submission. It needs none of the submission's classes,
  because RPCs stay encoded, and other values arrive as plain copies. The grader relies on this: it confines the server
  processes, but not the judge.
- The judge trusts no message. It checks each one against its type, and limits the data that it keeps and the time that
  it waits. A new message needs such limits, too. A process that breaks the protocol is ended, and fails the trial.
- A process cannot excuse its own failure. Errors of the machine count only before the solution's first line, and travel
  through a socket that is closed by then (`preparation`).
- The fork server runs no line of the submission, so no server inherits anything from another.
- A save takes effect before everything that its server sends later.
- Nothing here knows a protocol. A lab adds its messages and checks in subclasses of `Judge`, of `ServerProxy`, and
  of a process's `Maker` (`JudgeTools.judge`).

Limits: outside the grader's sandbox, servers can still share files, and are not confined. The judge sees only what
a process sends, so it gets no recording of fields, and a submission could withhold a report of its own race or leak. A
seed gives another schedule than in one process. Hunts are not isolated, and Windows has no isolated trials because it
cannot fork. `judge/judge.py` lists the differences that a test can notice.
"""
