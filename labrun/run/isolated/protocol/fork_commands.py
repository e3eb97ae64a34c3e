"""The commands that the judge sends to a fork server (labrun.run.isolated.server.fork_server), and their answers.

A command consists of its number, a letter and a value. The answer consists of the command's number, whether the process
has ended, and its exit status or minus the signal that ended it. While the process runs, the answer contains its
CPU time in ns instead of a status, or 0 if the system does not tell.

    load     prepare for another solution; the value is the size of the `turns.LoadSolution` that follows
    start    fork a server process on the core `value` (see `processor`). The command brings the process's connection
             to the judge, and a socket for errors (labrun.run.isolated.protocol.machine_errors). The answer contains
             the process's number instead of a status
    poll     tell whether the process with the number `value` has ended
    end      kill this process, and wait for its end
"""

import struct

COMMAND = struct.Struct("!qcq")
ANSWER = struct.Struct("!q?q")
LOAD, START, POLL, END = b"l", b"s", b"p", b"e"
