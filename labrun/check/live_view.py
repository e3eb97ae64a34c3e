"""The output while --check runs: the lines of the checklist as they end, and each mistake when it is found."""

import math
import time
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from labrun.check.checks import HUNT
from labrun.check.entries import Entry
from labrun.check.listing import Listing, Mistake
from labrun.check.queue import EARLIER_FAILURES, Item
from labrun.check.runner import Runner
from labrun.session.hunts.checklist import ChecklistLine, State, count_states, line_of

# On several cores, a later item may fail a moment before a simpler one. So a mistake waits for the items before it.
MAX_WAIT = 1.0  # s
MAX_WAIT_FOR_HARM = 3.0  # s, for a rule that a test has broken. A scenario before it is likely to show the harm
ROUNDING = 5  # s, of the time that is left


@dataclass
class LiveView:
    """Follows a runner. After `max_mistakes` it shows nothing more; 0 means no limit."""

    runner: Runner
    write: Callable[[ChecklistLine], None]
    width: int
    height: int  # of a report
    max_mistakes: int = 0

    def __post_init__(self) -> None:
        self.listing = Listing()
        self._rows: dict[tuple[str, str, str], list[Item]] = {}  # those that have not been shown
        for item in self.runner.needed:
            self._rows.setdefault((item.part.name, *item.row), []).append(item)
        self._entries = 0  # the number that `_unshown` accounts for
        self._unshown: list[Sequence[Entry]] = []  # groups
        self._found_at: dict[object, float] = {}  # by the key of an entry
        self._shown_rows: dict[int, list[str]] = {}  # by a mistake's number: its other failures

    @property
    def is_full(self) -> bool:
        return 0 < self.max_mistakes <= len(self.listing.mistakes)

    def update(self) -> None:
        """Show what has become known since the last call."""
        self._show_rows(ended_only=True)
        if self._entries != len(self.runner.results.entries):
            self._regroup()
        while not self.is_full and (group := next(filter(self._is_ready, self._unshown), None)):
            self._show(self.listing.add(group))
            self._unshown.remove(group)

    def finish(self) -> None:
        """Show the rest, after the last job has ended."""
        if self.is_full:  # the jobs that were stopped may have left failures without an explanation
            return
        self._regroup()
        self.update()
        if not self.listing.mistakes:
            self._show_rows(ended_only=False)
        if self.is_full:  # the update has shown the last mistake that -x or --maxfail allows
            return
        for mistake in self.listing.mistakes:
            shown = self._shown_rows.get(mistake.number, ())
            if self.listing.has_better_report(mistake):
                self._show(mistake, ", with more evidence")
            elif rows := [row for row in mistake.other_failures(self.width) if row not in shown]:
                self.write(
                    ChecklistLine(
                        "\n".join([f"- more about mistake {mistake.number} -".center(self.width, "-"), *rows])
                    )
                )

    def progress(self) -> str:
        """Say what is running, and how long the rest will take."""
        needed, running = self.runner.needed, self.runner.running
        ended = sum(item.state is not None for item in needed)
        subject = " ".join(running[0].row) if running else "..."
        if ended == len(needed):
            return f"further trials, {subject}"
        seconds = None if self.runner.seconds else self.runner.time_left()  # `--check 600` goes on for its whole time
        rest = f"; about {ROUNDING * math.ceil(seconds / ROUNDING)} s left" if seconds else ""
        return f"{ended} of {len(needed)}, {subject}{rest}"

    # --- the checklist ---

    def _show_rows(self, *, ended_only: bool) -> None:
        for key, items in list(self._rows.items()):
            states = {item.state for item in items}
            is_open = ended_only and None in states
            has_ended_at_failure = is_open and "FAILED" in states and not self.runner.has_work(items)
            if not is_open or has_ended_at_failure:
                del self._rows[key]
                self.write(_line_of_row(items, has_mistakes=bool(self.runner.results.entries)))

    # --- mistakes ---

    def _regroup(self) -> None:
        results = self.runner.results
        self._entries = len(results.entries)
        for entry in results.entries:
            self._found_at.setdefault(entry.key, time.monotonic())
        groups = self.listing.regroup(results.groups(self.runner.parts, self.listing.shown))
        self._unshown = sorted(groups, key=lambda group: (group[0].level == "warning", _position_of(group)))

    def _is_ready(self, group: Sequence[Entry]) -> bool:
        """A warning waits for the opening stages, because it must not hide a failure, of which it may be an effect."""
        runner, position = self.runner, _position_of(group)
        running = runner.running
        if group[0].level == "warning":
            return not any(item.is_opening for item in running)
        is_first = not running or runner.queue.index(running[0]) >= position
        record = group[0].record
        lacks_harm = group[0].check != HUNT and record.failed_rule and not record.is_harm
        patience = MAX_WAIT_FOR_HARM if lacks_harm else MAX_WAIT
        return is_first or time.monotonic() > min(self._found_at[entry.key] for entry in group) + patience

    def _show(self, mistake: Mistake, addition: str = "") -> None:
        self._shown_rows[mistake.number] = mistake.other_failures(self.width)
        colour = "yellow" if mistake.best.level == "warning" else "red"
        if history := mistake.history(self.width):
            self.write(ChecklistLine("\n".join(history)))
        self.write(ChecklistLine(f" {mistake.title}{addition} ".center(self.width, "="), colour))
        self.write(ChecklistLine("\n".join(mistake.report(self.width, self.height))))
        if not self.is_full:
            self.write(ChecklistLine(""))


def _position_of(group: Sequence[Entry]) -> int:
    return min(entry.position for entry in group)


def _line_of_row(items: Sequence[Item], *, has_mistakes: bool) -> ChecklistLine:
    """A mistake may keep a scenario from its situation. Otherwise the design has ruled that situation out."""
    first = items[0]
    states: Counter[State] = Counter(item.state or "not run" for item in items)
    tests, selected = {item.test for item in items}, set(first.part.tests) - first.part.scenarios
    result = count_states(states)
    if states["not reached"] and not has_mistakes:
        result += " (no mistake)"
    elif first.check != HUNT and first.row[1] != EARLIER_FAILURES and tests < selected:
        result += f" ({len(tests)} of the {len(selected)} tests)"
    return line_of(*first.row, states, result)
