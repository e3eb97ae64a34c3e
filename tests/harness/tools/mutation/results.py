"""The findings for a solution's changes, kept in a file so that a measurement can be interrupted and continued."""

import zlib
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Literal, get_args

import msgspec

from labrun import HOME

from .steps import STEPS, Finding, Step
from .subject import Mutant

FOLDER = HOME / ".pytest_cache/mutation"

Stage = Literal["tests", "hunt"]


@dataclass(frozen=True)
class Result:
    """A line of the file. It replaces earlier lines with the same name, seed and stage."""

    name: str
    digest: int  # of the unchanged file: a result for another version of the solution does not count
    seed: int
    stage: Stage
    extent: str  # the number of tests, or the amount of the hunt
    finding: Finding


class Results:
    """The results in one file of JSON lines."""

    def __init__(self, file: Path, mutants: dict[str, Mutant]) -> None:
        self._file = file
        self._digests = {name: zlib.crc32(mutant.change.unchanged.encode()) for name, mutant in mutants.items()}
        stored = msgspec.json.Decoder(Result).decode_lines(file.read_bytes()) if file.exists() else []
        self._results = {(r.name, r.seed, r.stage): r for r in stored if self._digests.get(r.name) == r.digest}

    def get(self, name: str, seed: int, stage: Stage) -> Result | None:
        return self._results.get((name, seed, stage))

    def add(self, name: str, seed: int, stage: Stage, extent: str, finding: Finding) -> None:
        result = self._results[name, seed, stage] = Result(name, self._digests[name], seed, stage, extent, finding)
        self._file.parent.mkdir(parents=True, exist_ok=True)
        with self._file.open("ab") as file:
            file.write(msgspec.json.encode(result) + b"\n")

    def forget(self, is_outdated: Callable[[Result], bool]) -> None:
        self._results = {key: result for key, result in self._results.items() if not is_outdated(result)}
        if self._file.exists():
            self._file.write_bytes(msgspec.json.Encoder().encode_lines(self._results.values()))

    def findings(self, name: str, seeds: Sequence[int]) -> list[Finding]:
        """Return the finding for each seed that was measured, the best first."""
        found = []
        for seed in seeds:
            stages = [result.finding for stage in get_args(Stage) if (result := self.get(name, seed, stage))]
            found += sorted(stages, key=lambda finding: STEPS.index(finding.step))[:1]
        return sorted(found, key=lambda finding: STEPS.index(finding.step))

    def step(self, name: str, seeds: Sequence[int]) -> Step | None:
        """Return the step by which a majority of the seeds has caught a change, or None if it was not measured."""
        found = self.findings(name, seeds)
        return found[min(len(seeds) // 2, len(found) - 1)].step if found else None
