"""Compare the speed of labgob with plain msgspec, which performs none of labgob's checks.

    python -m tests.harness.tools.bench_encoding

`bench_suite --tables` prints this table, too.
"""

from __future__ import annotations

import argparse
import functools
import itertools
import random
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import msgspec

import labgob
from labgob.packing import block_cache

LENGTHS = (2_000, 20_000)  # the log of TestReliableChurn2C has about 2,000 entries
REPEATS = 5


@dataclass
class LogEntry:
    Term: int = 0
    Command: Any = None


@dataclass
class Op:
    Kind: str = ""
    Key: str = ""
    Value: str = ""
    Client: int = 0
    Number: int = 0


labgob.Register(Op)

COMMANDS: dict[str, Callable[[int], Any]] = {
    "`int`": lambda number: random.getrandbits(62),
    "dataclass": lambda number: Op("Append", "7", f"x 7 {number} y", random.getrandbits(62), number),
}


def milliseconds(function: Callable[..., object], *arguments: Any) -> float:
    began = time.process_time()
    function(*arguments)
    return 1000 * (time.process_time() - began)


def least_milliseconds(function: Callable[..., object], *arguments: Any) -> float:
    return min(milliseconds(function, *arguments) for _ in range(REPEATS))


def encode_first_time(log: list[LogEntry]) -> None:
    block_cache.clear()
    labgob.encode(log)


def measure(log: list[LogEntry]) -> list[float]:
    """Return the times in the order of the table's columns."""
    decode_alone = functools.partial(msgspec.msgpack.decode, type=list[LogEntry])
    return [
        least_milliseconds(encode_first_time, log),
        least_milliseconds(labgob.encode, log),
        least_milliseconds(msgspec.msgpack.encode, log),
        least_milliseconds(labgob.decode, labgob.encode(log), list[LogEntry]),
        least_milliseconds(decode_alone, msgspec.msgpack.encode(log)),
    ]


def print_table() -> None:
    print("| command | entries | first `Encode` | later `Encode` | msgspec alone | `Decode` | msgspec alone |")
    print("| --- " * 7 + "|")
    for (kind, make), length in itertools.product(COMMANDS.items(), LENGTHS):
        log = [LogEntry(1, make(number + 1)) for number in range(length)]
        cells = [f"{time:.2g} ms" if time < 10 else f"{time:.0f} ms" for time in measure(log)]
        print(f"| {kind} | {length:,} | {' | '.join(cells)} |", flush=True)


def main() -> None:
    argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter).parse_args()
    print_table()


if __name__ == "__main__":
    main()
