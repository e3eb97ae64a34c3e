"""Tests of `--report DIR`: the record of every trial, even if the run is killed, and the logs of failures."""

import json
from pathlib import Path
from typing import Any

import pytest

from conftest import Lab
from labrun.record import Record, converted, from_line, to_line
from labrun.report.files import MOST_LOGS
from labrun.stored_finding import StoredFinding, printed_warning, warning_of
from support.changes import INHERITED, changed
from support.released import RELEASED

FAILS_ONE_TEST = """
    def GetState(self):
        if len(self.peers) > 3:  # only in TestManyElections2A
            raise ValueError("too many servers")
        return super().GetState()
"""


def results(lab: Lab, folder: str = "out") -> dict[str, Any]:
    found: dict[str, Any] = json.loads((lab.pytester.path / folder / "results.json").read_text())
    lines = (lab.pytester.path / folder / "records.jsonl").read_text().splitlines()
    assert [json.loads(line) for line in lines] == found["trials"]
    return found


@pytest.mark.slow
@pytest.mark.parametrize("processes", [(), ("-n", "2")])
def test_report_contains_all_records_and_failure_logs(lab: Lab, processes: tuple[str, ...]) -> None:
    lab.solution(changed(INHERITED, methods=FAILS_ONE_TEST))
    run = lab.run(
        "-m", "2A", "--sim", "--raft", "raft.py", "--trials", "2", "--seed", "3", "--report", "out", *processes
    )
    found = results(lab)
    assert {key: found[key] for key in ("schema", "solution", "seed", "trials_asked", "mode", "race")} == {
        "schema": 2,
        "solution": "raft.py",
        "seed": 3,
        "trials_asked": 2,
        "mode": "virtual",
        "race": False,
    }
    assert found["versions"].keys() == {"python", "platform", "pytest", "raft-lab"}
    assert len({trial["nodeid"] for trial in found["trials"]}) == len(found["trials"]) == 6
    outcomes = run.parseoutcomes()
    for outcome in ("passed", "failed"):
        assert outcomes[outcome] == sum(trial["outcome"] == outcome for trial in found["trials"]) > 0
    for trial in found["trials"]:
        assert trial["seed"] == 3 + trial["trial"]
        assert trial["mode"] == "virtual"
        assert (trial["cause"] == "") == (trial["outcome"] == "passed")
        assert trial["repeat"].endswith(f"--sim --seed {trial['seed']}")
        if trial["outcome"] == "passed":
            assert trial["rpcs"] > 0 < trial["bytes"]
            assert 2 < trial["seconds"] < 12
            assert trial["log"] is None
        else:
            log = (lab.pytester.path / "out" / trial["log"]).read_text()
            assert log.startswith(f"{trial['test']}, seed {trial['seed']}: {trial['message']}\n")
            assert "Test (2A):" in log
            assert "checkOneLeader" in log
            assert trial["repeat"] in log


def test_killed_run_keeps_records_of_finished_trials(lab: Lab) -> None:
    lab.solution(
        changed(
            INHERITED,
            methods="""
    def boot(self):
        if len(self.peers) > 3:  # only in the last test
            os.kill(os.getpid(), 9)
        super().boot()
""",
        )
    )
    run = lab.run("-m", "2A", "--sim", "--raft", "raft.py", "--report", "out")
    assert run.ret == -9
    trials = results(lab)["trials"]
    assert [trial["outcome"] for trial in trials] == ["passed", "passed"]


def test_killed_worker_fails_its_trial(lab: Lab) -> None:
    lab.solution(changed(INHERITED, methods="    def boot(self):\n        os.abort()\n"))
    command = ["-m", "2A", "--sim", "--raft", "raft.py", "--trials", "2", "--seed", "1", "-k", "Initial", "-n", "1"]
    run = lab.run(*command, "--report", "out")
    run.assert_outcomes(failed=2)
    assert [(t["outcome"], t["message"]) for t in results(lab)["trials"]] == [
        ("failed", "the process ended while the test ran")
    ] * 2
    run.stdout.re_match_lines(
        [
            r"TestInitialElection2A +2 +2 ",
            r"TestInitialElection2A: the process ended while the test ran",
            r"    2 of 2 trials; seeds 1, 2",
            r"    repeat with: pytest -m 2A -k TestInitialElection2A --raft raft.py -c .* --sim --seed 1",
        ]
    )


@pytest.mark.release
def test_logs_are_bounded_in_size_and_number(lab: Lab) -> None:
    lab.solution(
        changed(
            INHERITED,
            methods="""
    def boot(self):
        print("flood " * 50_000)
        raise ValueError

    def Kill(self):
        pass
""",
        )
    )
    trials = MOST_LOGS + 3
    lab.run("-m", "2A", "--sim", "--raft", "raft.py", "--trials", trials, "-k", "Initial", "--report", "out")
    logs = list((lab.pytester.path / "out/logs").glob("*.log"))
    assert len(logs) == MOST_LOGS
    assert all(log.stat().st_size < 250_000 for log in logs)
    assert "characters left out" in logs[0].read_text()
    assert [trial["log"] for trial in results(lab)["trials"]].count(None) == 3


def test_earlier_report_is_not_overwritten(lab: Lab, tmp_path: Path) -> None:
    lab.pytester.mkdir("out")
    (lab.pytester.path / "out/results.json").write_text("{}")
    run = lab.run_quick("--report", "out")
    assert run.ret == pytest.ExitCode.USAGE_ERROR
    run.stderr.fnmatch_lines(
        ["ERROR: --report *out: the folder contains an earlier report; choose another one, or delete it"]
    )


def test_solution_that_does_not_load_is_recorded(lab: Lab) -> None:
    lab.solution("def Make(:")
    lab.run("-m", "2A", "--raft", "raft.py", "-k", "Initial", "--report", "out")
    (trial,) = results(lab)["trials"]
    assert (trial["outcome"], trial["cause"]) == ("failed", "import")
    assert "cannot load the solution raft.py: SyntaxError" in trial["message"]
    assert trial["seconds"] is None


@pytest.mark.quick
def test_record_of_an_earlier_release_gets_its_findings_from_the_public_fields() -> None:
    found = [
        StoredFinding("two votes", "proved", "", "it voted twice", found_by="rules", cost="points"),
        warning_of("needless election", "needless election: too early", counts=False),
        warning_of("LeakWarning", "LeakWarning: a thread", "python"),
        printed_warning("warning: term changed even though there were no failures"),
    ]
    record = Record(nodeid="", test="TestA", trial=0, seed=1, mode="virtual", outcome="passed").with_findings(found)
    assert record.warnings == ("the paper forbids this: it voted twice", "LeakWarning: a thread")
    assert (record.broken_rules, record.remarks) == (("two votes",), ("needless election: too early",))
    earlier = converted(record.changed(all_findings=(), lines=tuple(f"  {line}" for line in record.printed_warnings)))
    assert earlier.printed_warnings == record.printed_warnings
    assert len(record.printed_warnings) == 3


@pytest.mark.quick
@pytest.mark.parametrize("has_findings", [True, False], ids=["as written", "without all_findings"])
def test_record_of_release_1_12_keeps_its_failure_and_its_causes(has_findings: bool) -> None:
    """In release 1.12, `all_findings` has the causes, and only the documented fields have the failure."""
    fields = json.loads((RELEASED / "failure-1.12.json").read_bytes())
    (cause,) = fields["all_findings"] if has_findings else fields.pop("all_findings")
    record = from_line(json.dumps(fields).encode())

    failure = record.failure
    assert (failure.name, failure.kind, failure.place) == (fields["mistake"], cause["kind"], fields["mistake_place"])
    assert failure.code == fields["code"]
    for name in ("facts", "fact_ranks", "fact_code"):
        assert list(getattr(failure, name)) == fields[name] != []
    assert record.first_excerpt.title == fields["shown_code"]["excerpts"][0]["title"]
    assert [(each.text, each.kind, each.brief) for each in record.found_by("diagnosis")] == [
        (cause["text"], cause["kind"], cause["brief"]) if has_findings else (cause["text"], "", None)
    ]

    written = json.loads(to_line(record))
    assert [name for name in fields if name != "all_findings" and written[name] != fields[name]] == []
    assert from_line(to_line(record)) == record
