"""Reports of data races: the two accesses, other races of the same line, and advice."""

import os
import re
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field, replace

MAX_RELATED = 5  # races of the same line that a report lists
LOCAL_VARIABLE = "the variable "  # begins the name of a variable that a nested function shares with the outer one


@dataclass(frozen=True, order=True)
class ProgramLine:
    """A line of the program."""

    file: str
    line: int
    function: str

    def __str__(self) -> str:
        return f"{short_path(self.file)}:{self.line} in {self.function}"


@dataclass(frozen=True)
class RacingAccess:
    """One of the two accesses of a race."""

    is_write: bool
    thread: str
    stack: list[ProgramLine]  # innermost first
    source: str  # the line of the access
    locks: list[str]  # held by the thread
    started_at: ProgramLine | None  # where the program started the thread
    caller: ProgramLine | None = None  # the call that should hold the lock, if the access is in a helper
    may_block: bool = False  # whether the function that should hold the lock also calls a server, sleeps or waits

    @property
    def place(self) -> ProgramLine:
        return self.stack[0]

    @property
    def place_for_lock(self) -> ProgramLine:
        return self.caller or self.place

    def __str__(self) -> str:
        text = f"{'write' if self.is_write else 'read'} in {self.place.function}, line {self.place.line}"
        return f"{text}, called by {self.caller.function}, line {self.caller.line}" if self.caller else text


@dataclass(frozen=True)
class Race:
    """Two unsynchronized accesses to a variable, at least one of them a write. Another run may swap their order."""

    variable: str  # such as "Raft.log"
    owner: str  # the object whose variable it is, such as "server 2"; perhaps ""
    kind: str  # "flag", "container" or "variable"
    time: float  # s of virtual time, of the second access
    first: RacingAccess
    second: RacingAccess
    related: list[Race] = field(default_factory=list)  # other races in which the same line lacks a lock

    @property
    def summary(self) -> str:
        """The variable and the places of the accesses, in one line."""
        one, other = self.accesses()
        return f"{self.variable}: {one} / {other}"

    def accesses(self) -> list[RacingAccess]:
        """Both accesses, independent of their order in time. One without a lock comes first."""
        return sorted((self.first, self.second), key=lambda access: (bool(access.locks), access.place))

    @property
    def unlocked_lines(self) -> set[tuple[str, int]]:
        """The file and line of each access without a lock. If both have one, the locks differ: return both lines."""
        accesses = [self.first, self.second]
        suspects = [access for access in accesses if not access.locks] or accesses
        return {(access.place_for_lock.file, access.place_for_lock.line) for access in suspects}

    def __str__(self) -> str:
        lines = [f"DATA RACE on {self.variable}{f' of {self.owner}' if self.owner else ''}"]
        accesses = self.accesses()
        for access, relation in zip(accesses, ("", "unordered with the "), strict=True):
            lines += [
                f"  {relation}{'write' if access.is_write else 'read'} by {access.thread}, "
                f"holding {' and '.join(access.locks) or 'no lock'}:",
                f"    {access.place}",
                f"      {access.source}",
                *(f"    called at {place}" for place in access.stack[1:]),
            ]
        started = {access.thread: access.started_at for access in accesses}
        lines += [f"  {thread} was started at {place}" for thread, place in started.items() if place]
        lines.append(f"  {self.advice()}")
        others = list(dict.fromkeys(race.summary for race in self.related))
        if others:
            lines.append("  The same line causes more races:")
            lines += [f"    {other}" for other in others[:MAX_RELATED]]
        if len(others) > MAX_RELATED:
            lines.append(f"    and {len(others) - MAX_RELATED} more")
        return "\n".join(lines)

    def advice(self) -> str:
        """Say how to remove the race."""
        unlocked = [access for access in (self.first, self.second) if not access.locks]
        if self._is_changed_by_its_function:  # with a lock, the thread would get the value of a loop's last round
            return (
                "The variable changes after the thread has started. If the thread needs the earlier value, as in a "
                "loop over the peers, pass it as an argument. If it must see the change, hold one lock for both."
            )
        if any(self._is_sent_by(access) for access in unlocked):
            return "Call uses its arguments and its reply without your lock. Do not share them: copy what you send."
        if len(unlocked) == 1 and (caller := unlocked[0].caller):
            callee = unlocked[0].stack[unlocked[0].stack.index(caller) - 1]
            advice = f"{caller.function} calls {callee.function} without the lock: take it in {caller.function}."
        elif len(unlocked) == 1:
            advice = f"Take the lock for the access in {unlocked[0].place.function}, too."
        elif unlocked:
            advice = "Let both threads hold the same lock."
        else:
            advice = "The threads hold different locks. A variable needs one lock that every access holds."
        if any(access.may_block for access in unlocked):
            advice += " Do not hold it during a Call, a sleep or a wait."
        if self.kind == "flag":
            return f"{advice} Or replace the flag by a threading.Event, which needs no lock."
        if self.kind == "container":
            return f"{advice} To use the elements after releasing the lock, copy them while holding it."
        return advice

    @property
    def _is_changed_by_its_function(self) -> bool:
        """Whether the variable is local, and its own function writes it while a nested function reads it."""
        writes = [access for access in (self.first, self.second) if access.is_write]
        if not self.variable.startswith(LOCAL_VARIABLE) or len(writes) != 1:
            return False
        function = self.variable.rpartition(" of ")[2]
        return writes[0].place.function.rpartition(".")[2] == function.rpartition(".")[2]

    def _is_sent_by(self, access: RacingAccess) -> bool:
        """Whether an access is made by a Call, and not by the line that names the variable before it calls."""
        name = self.variable.removeprefix(LOCAL_VARIABLE).partition(" ")[0].rpartition(".")[2]
        receiver, call, _ = access.source.partition(".Call(")
        return bool(call) and name not in re.findall(r"\w+", receiver)


def group_by_line(races: Sequence[Race]) -> list[Race]:
    """Return one race for each line that lacks a lock, with the line's other races as `related`.

    The races that are easiest to understand come first.
    """
    remaining = sorted(races, key=_difficulty)
    grouped = []
    while remaining:
        races_per_line = Counter(line for race in remaining for line in sorted(race.unlocked_lines))
        [(line, _)] = races_per_line.most_common(1)
        first, *others = [race for race in remaining if line in race.unlocked_lines]
        grouped.append(replace(first, related=others))
        remaining = [race for race in remaining if line not in race.unlocked_lines]
    return sorted(grouped, key=_difficulty)


def _difficulty(race: Race) -> tuple[bool, bool, str]:
    """Return a sort key. A race is easiest to understand if exactly one of its accesses lacks a lock."""
    return race.kind == "flag", bool(race.first.locks) == bool(race.second.locks), race.summary


def short_path(path: str) -> str:
    """The path relative to the current folder, if it lies below."""
    return path.removeprefix(os.path.join(os.getcwd(), ""))
