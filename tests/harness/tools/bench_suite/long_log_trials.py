"""Two trials for the benchmark, which differ only in the length of the log. They know how the plain Raft saves it."""

import io
from dataclasses import dataclass
from typing import Any

import labgob

SERVERS = 3
COMMANDS = 100


@dataclass
class LogEntry:
    Term: int = 0
    Command: Any = None


def restart_and_agree(make_config: Any, length: int) -> None:
    """Restart all servers with a log of this length, and agree on more commands, one after another."""
    with make_config(SERVERS) as cfg:
        cfg.begin(f"Benchmark: a log of {length} entries")
        state = io.BytesIO()
        log = [LogEntry(), *(LogEntry(1, cfg.rng.getrandbits(62)) for _ in range(length))]
        for value in (1, -1, log):  # the term, no vote, the log
            labgob.NewEncoder(state).Encode(value)
        for server in range(SERVERS):
            cfg.crash1(server)
            cfg._saved[server].SaveRaftState(state.getvalue())
            cfg.start1(server)
            cfg.connect(server)
        for command in range(1, COMMANDS + 1):
            cfg.one(command, SERVERS, retry=True)
        cfg.end()


def TestUsualLog2C(make_config: Any) -> None:
    restart_and_agree(make_config, 2_000)


def TestLongLog2C(make_config: Any) -> None:
    restart_and_agree(make_config, 20_000)
