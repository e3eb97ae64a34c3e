"""Measure a solution's changes, and run only what the results on disk do not answer."""

from collections.abc import Sequence
from dataclasses import dataclass, field

from labrun.hunt.amount import Amount

from .judgements import Judgement
from .results import Results
from .steps import Baseline, measure_baselines, run_hunt, run_tests, warm_up
from .subject import Subject


@dataclass
class Measurement:
    """The steps for the changes of one solution. A harmless change gets only the first seed, and a shorter hunt."""

    subject: Subject
    results: Results
    judgements: dict[str, Judgement]
    tests: Sequence[str]
    seeds: Sequence[int]
    hunt: Amount | None
    harmless_hunt: Amount | None
    _baselines: dict[int, list[Baseline]] = field(default_factory=dict)  # by seed

    def measure(self, name: str) -> None:
        """Measure a change with one seed after another, until a majority of the seeds agrees on the step."""
        if name in self.judgements and self.judgements[name].is_harmless:
            self._measure_with(name, self.seeds[0], self.harmless_hunt)
            return
        for count, seed in enumerate(self.seeds, 1):
            self._measure_with(name, seed, self.hunt)
            steps = [finding.step for finding in self.results.findings(name, self.seeds[:count])]
            if max(map(steps.count, steps)) > len(self.seeds) // 2:
                return

    def _measure_with(self, name: str, seed: int, amount: Amount | None) -> None:
        mutant, extent = self.subject.mutants[name], f"{len(self.tests)} tests"
        tests = self.results.get(name, seed, "tests")
        if tests is None or (tests.finding.step not in ("crash", "lab") and tests.extent != extent):
            self.results.add(name, seed, "tests", extent, run_tests(self.subject, mutant, self._baseline(seed), seed))
        if amount is None or self.results.get(name, seed, "tests").finding.step != "none":
            return
        hunt = self.results.get(name, seed, "hunt")
        if hunt is None or (hunt.finding.step == "none" and _is_longer(amount, Amount.parse(hunt.extent))):
            finding = run_hunt(self.subject, mutant, self._baseline(self.seeds[0]), seed, amount)
            self.results.add(name, seed, "hunt", amount.word, finding)

    def _baseline(self, seed: int) -> list[Baseline]:
        if not self._baselines:
            warm_up(self.subject, self.tests[0])
        if seed not in self._baselines:
            self._baselines[seed] = measure_baselines(self.subject, self.tests, seed)
        return self._baselines[seed]


def _is_longer(amount: Amount, earlier: Amount | None) -> bool:
    """Whether a hunt may find more than an earlier one. Seconds and scenarios cannot be compared."""
    return earlier is None or any((new or 0) > (old or 0) for new, old in zip(amount, earlier, strict=True))
