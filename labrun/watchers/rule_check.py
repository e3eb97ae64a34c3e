"""Check one trial against the rules of the Raft paper (labwatch.raft_rules), for `--paper`.

With the option, a RuleCheck follows the journal during the trial, and `check` raises PaperBroken after the test has
passed. Without it, the rules are checked after the trial, from its journal, to warn or to explain a failure.
"""

from __future__ import annotations

from labrun.parts import must_save_state
from labwatch import Broken, Journal, Monitor

__tracebackhide__ = True


class PaperBroken(Exception):
    """The test has passed, but the solution has broken a rule of the paper."""

    cause = "paper"

    def __init__(self, broken: list[Broken]) -> None:
        super().__init__(broken[0].message)
        self.broken = broken


class RuleCheck:
    """The paper's rules for one trial of `test`."""

    def __init__(self, journal: Journal, test: str, *, virtual: bool) -> None:
        self._journal = journal
        self._rules = Monitor(durable=must_save_state(test), virtual=virtual)

    @classmethod
    def live(cls, journal: Journal, test: str, *, virtual: bool) -> RuleCheck:
        """Check the trial while it runs. Call this before the journal's first event."""
        check = cls(journal, test, virtual=virtual)
        journal.listen(check._rules.see, check._rules.kinds)
        return check

    @classmethod
    def afterwards(cls, journal: Journal, test: str, *, virtual: bool) -> RuleCheck | None:
        """Check a finished trial. Return None if the journal has dropped events, because the rules need all."""
        if journal.dropped:
            return None
        check = cls(journal, test, virtual=virtual)
        try:
            check._rules.see(journal.events)
        except Exception as e:
            journal.failures.append(e)
        return check

    @property
    def monitor(self) -> Monitor:
        """The rules, after they have received all events so far."""
        self._journal.catch_up()
        return self._rules

    @property
    def broken(self) -> list[Broken]:
        return self.monitor.broken

    @property
    def warnings(self) -> list[str]:
        """Behaviour that is safe, but with which the solution disturbs itself. It never fails a trial."""
        return self.monitor.warnings

    def lines(self) -> list[str]:
        """Lines for the report: each broken rule, hints, and the rules that could not be checked, with reasons."""
        lines = [f"broken: {broken.message} (at {broken.time:.3f} s)" for broken in self.broken]
        lines += [f"hint: {hint}" for hint in self.monitor.hints]
        lines += [f"internal error in the rules; please report it: {error!r}" for error in self._journal.failures]
        return [*lines, *self.monitor.unchecked]

    def check(self) -> None:
        """Raise PaperBroken if a rule is broken, and RuntimeError after an internal error."""
        broken = self.broken
        if self._journal.failures:
            error = self._journal.failures[0]
            raise RuntimeError("internal error in the paper's rules; please report it") from error
        if broken:
            raise PaperBroken(broken)
