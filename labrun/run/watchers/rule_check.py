"""Check one trial against the rules of its lab's protocol (`Tools.rules`).

A RuleCheck follows the journal during the trial, or reads it afterwards. After the test has passed, `check` raises
PaperBroken for a violation that the setting `paper` does not allow. The other findings are warnings, or explain a
failure.

Most rules read messages, and so can misjudge an unusual design. The default setting fails a trial only for *harm*: a
contradiction in what the API has returned.
"""

import functools
from collections.abc import Callable, Sequence
from dataclasses import replace
from types import ModuleType
from typing import Any, NamedTuple, Protocol

from labrpc import Request
from labrun.record import PaperRules
from labrun.stored_finding import StoredFinding
from labwatch import Journal
from labwatch.findings.finding import HINT, Finding
from labwatch.groups import Rules, RulesOfGroups
from labwatch.wording import time_of

__tracebackhide__ = True


class PaperBroken(Exception):
    """The test has passed, but the solution has broken a rule of the paper."""

    cause = "paper"

    def __init__(self, broken: Finding, *, breaks_safety: bool = False) -> None:
        super().__init__(broken.observation)
        self.rule = broken.kind
        self.breaks_safety = breaks_safety  # see labrun.record.is_harm


class HarmWatch(Protocol):
    """Calls the API of a trial's servers when their requests suggest harm."""

    harm: str  # the contradiction in the answers, or ""

    def see_request(self, request: Request, sender: int) -> None: ...


class HarmRules(NamedTuple):
    """The harm that a test's own checks can miss."""

    fact: str  # the rule that finds it in the answers which the test has got
    sign: str  # the rule that suggests it from the messages
    watch: Callable[[Any, ModuleType], HarmWatch]  # confirms a sign. It takes a Config, and its module `threading`


class RuleSet(NamedTuple):
    """The rules of a protocol."""

    make: Callable[..., Rules]  # takes `durable` and `virtual`
    harm: HarmRules
    names: frozenset[str] = frozenset()  # of all rules and warnings
    unscored: frozenset[str] = frozenset()  # the rules and warnings that never cost points
    joint: frozenset[str] = frozenset()  # the rules about several servers, and not about one server's own decision
    timed: frozenset[str] = frozenset()  # the rules that measure how long a server has waited
    mentioned: frozenset[str] = frozenset()  # the hints about a demand of the assignment that no test enforces


class RuleCheck:
    """The rules for one trial of a lab that has some.

    `durable` says whether servers must save their state.
    The rules that --check has `reported` already neither end the trial nor explain it, so they hide no other mistake.
    A rule that the student has dismissed is left out, unless it is harm.
    """

    def __init__(
        self,
        journal: Journal,
        rules: RuleSet,
        *,
        durable: bool,
        virtual: bool,
        reported: frozenset[str] = frozenset(),
        is_dismissed: Callable[[str], bool] = lambda rule: False,
    ) -> None:
        make = functools.partial(rules.make, durable=durable, virtual=virtual)
        self._journal = journal
        self._rules = RulesOfGroups(journal, make)
        self._harm_rules = rules.harm
        self._confirmation = ""  # of the sign of harm
        self._unscored = rules.unscored
        self._reported = reported
        self._is_dismissed = functools.cache(is_dismissed)
        self._timed = rules.timed
        self._mentioned = rules.mentioned
        self._ignores_timing = False
        self._is_incomplete = False

    def follow(self) -> RuleCheck:
        """Check the trial while it runs. Call this before the journal's first event."""
        self._journal.listen(self._rules.see, self._rules.kinds)
        return self

    def stop_following(self) -> None:
        self._journal.stop_listening(self._rules.see)

    def ignore_timing(self) -> None:
        """Leave out the findings that time may explain, because the test sets a clock forward or the machine pauses."""
        self._ignores_timing = True

    def read(self) -> RuleCheck:
        """Check a finished trial, unless the journal has dropped events: the rules need all."""
        self._is_incomplete = self._journal.dropped > 0
        try:
            self._rules.see(() if self._is_incomplete else self._journal.events)
        except Exception as e:
            self._journal.failures.append(e)
        return self

    def now(self) -> float:
        """Return the time of the trial (s)."""
        return self._journal.now()

    def catch_up(self) -> None:
        """Pass the new events to the rules, and to the journal's other listeners."""
        self._journal.catch_up()

    @property
    def monitor(self) -> RulesOfGroups[Rules]:
        """The rules, after they have received all events so far."""
        self.catch_up()
        return self._rules

    @property
    def findings(self) -> list[Finding]:
        findings = [finding for finding in self._all_findings() if finding.kind not in self._reported]
        if self._ignores_timing:
            return [finding for finding in findings if finding.kind not in self._timed and finding.family is not HINT]
        return findings

    def _all_findings(self) -> list[Finding]:
        """Return the findings with those that were reported already. A confirmed sign of harm states the fact."""
        findings = []
        for finding in self.monitor.findings:
            if self._is_dismissed(finding.kind) and not self._is_harm(finding):
                continue
            is_confirmed = self._confirmation and finding.kind == self._harm_rules.sign
            findings.append(replace(finding, observation=self._confirmation) if is_confirmed else finding)
        return findings

    @property
    def broken_reported(self) -> tuple[str, ...]:
        """The rules that the trial has broken, but that --check has reported already."""
        proved = {finding.kind for finding in self._all_findings() if finding.certainty == "proved"}
        return tuple(sorted(proved & self._reported))

    @property
    def broken(self) -> list[Finding]:
        return [finding for finding in self.findings if finding.certainty == "proved"]

    @property
    def warnings(self) -> dict[str, str]:
        """By kind: behaviour that is safe, but with which the solution disturbs itself. It never fails a trial."""
        return {finding.kind: finding.with_kind for finding in self.findings if finding.certainty == "warning"}

    @property
    def hints(self) -> list[str]:
        return [finding.with_kind for finding in self.findings if finding.family is HINT]

    @property
    def mentioned_hint(self) -> str:
        """The first hint that --check mentions, or ""."""
        return next((finding.with_kind for finding in self.findings if finding.kind in self._mentioned), "")

    def counts(self, rule: str) -> bool:
        """Whether a rule or a kind of warning may fail a trial or cost points."""
        return rule not in self._unscored

    @property
    def failing(self) -> list[Finding]:
        """The broken rules that fail a trial with --paper."""
        return [broken for broken in self.broken if self.counts(broken.kind)]

    @property
    def breaks_safety(self) -> bool:
        """Whether the trial has done harm, even such that --check has reported already."""
        return any(map(self._is_harm, self.monitor.findings))

    @property
    def suggests_harm(self) -> bool:
        """Whether only the messages show harm so far."""
        has_sign = any(finding.kind == self._harm_rules.sign for finding in self.monitor.findings)
        return has_sign and not self.breaks_safety

    def confirm(self, harm: str) -> None:
        """Take the result of a HarmWatch."""
        self._confirmation = harm

    def _is_harm(self, finding: Finding) -> bool:
        if finding.kind == self._harm_rules.sign:
            return bool(self._confirmation)
        return finding.kind == self._harm_rules.fact

    @property
    def unchecked(self) -> list[str]:
        """Which rules were not checked, why, and how to change that."""
        if self._is_incomplete:
            return ["not checked: all rules, because the trial had too many messages to keep; add --sim"]
        reason = "not checked: the rest of the trial, because of an internal error; please report it"
        return [*self.monitor.unchecked, *(f"{reason}: {error!r}" for error in self._journal.failures)]

    def lines(self, causes: Sequence[StoredFinding] = ()) -> list[str]:
        """Lines for the report: each broken rule, warnings and hints, unless it is one of the likely `causes`."""
        known = {(cause.kind, cause.period) for cause in causes}
        new = [finding for finding in self.findings if (finding.kind, finding.period) not in known]
        return [
            *(f"broken: {_with_time(f)}" for f in new if f.certainty == "proved"),
            *(f"warning: {f.with_kind}" for f in new if f.certainty == "warning"),
            *(f"hint: {f.with_kind}" for f in new if f.family is HINT),
        ]

    def check(self, paper: PaperRules) -> None:
        """Raise PaperBroken if the setting `paper` fails this trial. With "fail", an internal error is raised, too."""
        if paper not in ("safety", "fail"):
            return
        if self._journal.failures and paper == "fail":
            error = self._journal.failures[0]
            raise RuntimeError("internal error in the paper's rules; please report it") from error
        failing = self.failing
        if harm := next(filter(self._is_harm, failing), None):
            raise PaperBroken(harm, breaks_safety=True)
        if failing and paper == "fail":
            raise PaperBroken(failing[0])


def _with_time(broken: Finding) -> str:
    """Return the observation of a broken rule. Most observations give their time themselves."""
    time = time_of(broken.events[-1])
    return broken.observation if time in broken.observation else f"{broken.observation} (at {time})"
