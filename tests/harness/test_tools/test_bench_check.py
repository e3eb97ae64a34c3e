"""Tests of the benchmark of --check (tools/bench_check)."""

from __future__ import annotations

import json
import sys
from dataclasses import asdict
from pathlib import Path

import pytest

from conftest import REPOSITORY

if sys.platform != "linux":
    pytest.skip("the benchmark reads /proc", allow_module_level=True)

from tools.bench_check import __main__ as benchmark
from tools.bench_check.__main__ import Measurement, Mistake


def measurement(name: str, seconds: float, ending: str = "failure in hunt") -> Measurement:
    return Measurement("new", name, 1, seconds, ending, screen="")


def test_capped_mistakes_count_as_slower_than_all_others() -> None:
    rows = [[measurement(f"m{n}", n)] for n in range(1, 9)] + [[measurement(name, 5, "cap")] for name in "ab"]
    *_, median, ninetieth = (" ".join(line.split()) for line in benchmark.comparison(rows, cap=30))
    assert (median, ninetieth) == ("median of 10 5.0 s", "90th percentile over 30 s")


def test_second_run_measures_only_what_is_missing_or_had_a_lower_cap(tmp_path: Path, monkeypatch) -> None:
    file = tmp_path / "results.jsonl"
    earlier = [measurement("found", 3), measurement("low", 10, "cap"), measurement("high", 20, "cap")]
    file.write_text("".join(f"{json.dumps(asdict(m))}\n" for m in earlier))
    monkeypatch.setattr(benchmark, "warm_up", lambda *_: None)
    monkeypatch.setattr(benchmark, "measure", lambda checkout, mistake, *_: measurement(mistake.path.stem, 15))
    cases = [(Mistake("2A", Path(f"{name}.py")), 1) for name in ("found", "low", "high", "missing")]
    benchmark.measure_missing(file, [Path("new")], cases, cap=20, budget=100)
    seconds = {m.mistake: m.seconds for m in benchmark.read_measurements(file).values()}
    assert seconds == {"found": 3, "low": 15, "high": 20, "missing": 15}


@pytest.mark.slow
def test_cap_ends_the_check_of_a_correct_solution(tmp_path: Path) -> None:
    measured = benchmark.measure(REPOSITORY, Mistake("2A", REPOSITORY / "raft/raft.py"), 1, 0.1, tmp_path)
    assert (measured.ending, "until Ctrl-C" in measured.screen) == ("cap", True)
