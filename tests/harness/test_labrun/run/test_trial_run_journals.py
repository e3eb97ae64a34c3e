"""Tests of journals in pytest runs: kept from the start, or made by repeating a failed trial."""

import gc
import json
import os
import re
import weakref
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from conftest import REPOSITORY, Lab
from labrun.explain.reruns import repeat
from labrun.record import from_line, without_numbers
from labrun.run.trial_run import new_run, run_trial
from labrun.run.trial_settings import LabTest, TrialSettings
from labrun.solution.pinned_files import digest_of
from labrun.solution.solutions import Solutions
from labwatch import Journal
from labwatch.journal import KINDS, as_json
from raft.config import Config
from support.changes import INHERITED, PASSES_ON_A_HEARTBEAT, changed
from support.paths import BROKEN
from support.seeds import first_run
from support.solutions import solutions
from support.virtual_trials import run_failing, run_or_raise, trial_of

RAFT = REPOSITORY / "raft/raft.py"


def of(file: Path) -> Solutions:
    return solutions(file)


def seed_of_false_leaders(trials: int = 1) -> int:
    """Return the first of some consecutive seeds with which half_the_votes_are_enough fails TestReElection2A."""

    def fails(seed: int) -> bool:
        result = run_trial(trial_of(BROKEN / "half_the_votes_are_enough.py", "TestReElection2A", seed))
        return "claims to be leader" in str(result.error)

    return first_run(lambda seed: seed, lambda first: all(map(fails, range(first, first + trials))))


def virtual(raft: Path, test: str = "TestReElection2A", **how: Any) -> TrialSettings:
    file = REPOSITORY / f"tests/test_{test[-2:].lower()}.py"
    return TrialSettings(of(raft), file, test, 1, **how)


def lines(journal: Journal | None) -> list[dict[str, Any]]:
    assert journal is not None
    return list(map(as_json, journal.events))


def elects(make_config: Callable[..., Config]) -> None:
    with make_config(3) as cfg:
        cfg.begin("Test (2A): somebody leads")
        cfg.checkOneLeader()
        cfg.end()


def test_journal_is_always_kept_on_real_threads() -> None:
    running = new_run(TrialSettings(of(RAFT), REPOSITORY / "tests/test_2a.py", "TestElects2A", 1, sim=False))
    assert running.journal is None
    running.run(LabTest(elects))
    assert running.journal is not None
    assert not running.journal.dropped
    kinds = {KINDS[type(event)] for event in running.journal.events}
    assert {
        "begin",
        "start",
        "connect",
        "sent",
        "began",
        "delivered",
        "saved",
        "asked",
        "said",
        "noted",
        "end",
    } <= kinds
    times = [event.time for event in running.journal.events]
    assert times == sorted(times)
    journal = weakref.ref(running.journal)
    del running
    gc.collect()
    assert journal() is None, "it holds something that holds it, so that each trial's stays for good"


@pytest.mark.skipif(os.name != "posix", reason="POSIX processes")
@pytest.mark.parametrize("sim", [True, False], ids=["virtual", "real"])
def test_isolated_trial_leaves_no_references_to_its_journal(tmp_path: Path, sim: bool) -> None:
    (tmp_path / "test_x.py").write_text(
        "def TestX(make_config):\n    with make_config(3) as cfg: cfg.checkOneLeader()\n"
    )
    settings = TrialSettings(of(RAFT), tmp_path / "test_x.py", "TestX", 1, sim=sim, isolate=True, keep_journal=True)
    running = new_run(settings)
    running.execute(LabTest())
    assert running.journal is not None
    assert {"sent", "saved", "said", "end"} <= {KINDS[type(event)] for event in running.journal.events}
    journal = weakref.ref(running.journal)
    running.journal = running.trial = None
    gc.collect()
    assert journal() is None


@pytest.mark.parametrize("how", [{"paper": "fail"}, {"keep_journal": True}])
def test_virtual_trial_leaves_no_references_to_its_journal(
    monkeypatch: pytest.MonkeyPatch, how: dict[str, Any]
) -> None:
    made: list[weakref.ref[Journal]] = []

    def make(*args: Any) -> Journal:
        journal = Journal(*args)
        made.append(weakref.ref(journal))
        return journal

    monkeypatch.setattr("labrun.run.world_run.Journal", make)
    run_or_raise(virtual(RAFT, "TestInitialElection2A", **how))
    gc.collect()
    assert [journal() for journal in made] == [None]


def test_world_that_outlives_its_trial_keeps_no_encoded_entries(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    kept: list[Any] = []
    monkeypatch.setattr("typing.kept", kept, raising=False)  # all worlds share this module
    raft = tmp_path / "kept.py"
    raft.write_text(f"{RAFT.read_text()}\nimport typing\ntyping.kept.append(labgob.packing.block_cache)\n")
    run_or_raise(virtual(raft, "TestBackup2B"))
    assert [cache._blocks for cache in kept] == [{}]


def test_virtual_trial_keeps_a_journal_only_if_requested(monkeypatch: pytest.MonkeyPatch) -> None:
    made: list[Journal] = []
    monkeypatch.setattr("labrun.run.world_run.Journal", lambda *args: made.append(Journal(*args)) or made[-1])
    result = run_or_raise(virtual(RAFT, "TestInitialElection2A"))
    assert (result.journal, made) == (None, [])
    result = run_or_raise(virtual(RAFT, "TestInitialElection2A", keep_journal=True))
    assert lines(result.journal)


def test_rules_can_be_checked_after_the_world_is_closed() -> None:
    result = run_or_raise(virtual(RAFT, "TestBasicAgree2B", keep_journal=True))
    assert result.journal is not None
    watch = result.checked_rules
    assert (watch.broken, watch.monitor.unchecked) == ([], [])


@pytest.mark.parametrize("paper", ["off", "fail"])
def test_repetition_of_a_failure_gives_the_same_journal(paper: str) -> None:
    raft = BROKEN / "half_the_votes_are_enough.py"
    trial = raft, "TestReElection2A", seed_of_false_leaders()
    first = run_failing(trial_of(*trial, paper=paper), Exception, match="claims to be leader")
    kept = run_failing(trial_of(*trial, keep_journal=True), Exception, match="claims to be leader")
    assert first.journal is None
    repeated = repeat(first, LabTest())
    assert not repeated.difference
    assert lines(repeated.journal) == lines(kept.journal)


@pytest.mark.parametrize("address", ["0x7f03c{n}d0", "@7f03c{n}d0", "13965{n}"])
def test_address_in_a_message_is_no_difference(tmp_path: Path, address: str) -> None:
    raft = tmp_path / "raft.py"
    raft.write_text(
        f"import os\nn = len(os.listdir({str(tmp_path)!r}))\nopen({str(tmp_path)!r} + f'/{{n}}', 'w')\n"
        f"def Make(*args):\n    raise ValueError(f'wrong: Log {address}')\n"
    )
    result = run_failing(virtual(raft), Exception, match="wrong: ")
    result = repeat(result, LabTest())
    assert not result.difference


def test_failures_that_differ_in_addresses_are_of_one_kind() -> None:
    assert without_numbers("Log@7f03c1d0 of 3") == without_numbers("Log@1e9 of 21") == "Log@N of N"
    assert without_numbers("<Log at 0x7fd2, term 2a>") == without_numbers("<Log at 0xfe10, term 3a>")


def test_differing_repetition_gives_no_journal(tmp_path: Path) -> None:
    """This solution counts how often it was loaded. With others, a difference would be a bug of the harness."""
    raft = tmp_path / "raft.py"
    raft.write_text(
        f"import os\nfrom raft.raft import Make\nn = len(os.listdir({str(tmp_path)!r}))\n"
        f"open({str(tmp_path)!r} + f'/{{n}}', 'w')\n"
        "def Make(*args, make=Make):\n    raise ValueError(f'time {n}')\n"
    )
    result = run_failing(virtual(raft), Exception, match="time 1")
    result = repeat(result, LabTest())
    assert re.search("this run had `.*time 1.*`, the rerun `.*time 2", result.difference)
    assert result.journal is None


TALKS = """
from raft import raft as base
from raft.raft import *

class Raft(base.Raft):
    def RequestVote(self, args, reply):
        print("asked", self.me, end="")
        print(" by", args.CandidateId, "\\nin two lines")
        raise ValueError("unlucky")

def Make(peers, me, persister, applyCh):
    print("made")
    rf = Raft(peers, me, persister, applyCh)
    threading.Thread(target=print, args=["by nobody"]).start()
    rf.boot()
    return rf
"""


@pytest.mark.release
@pytest.mark.parametrize("how", [["--sim"], [], ["--isolate"]], ids=["virtual", "real threads", "isolated"])
def test_journal_contains_output_dead_threads_and_failure(lab: Lab, how: list[str]) -> None:
    lab.solution(TALKS)
    result = lab.run("-m", "2A", "-k", "Initial", "--raft", "raft.py", "--seed", "1", "--report", "out", *how)
    result.assert_outcomes(failed=1)
    header, *events = journal_in(lab, "out/logs/TestInitialElection2A-seed1.jsonl")
    printed = [(event.get("server"), event["text"]) for event in events if event["kind"] == "printed"]
    assert {(i, "made") for i in range(3)} <= set(printed)
    assert ((0 if how == ["--isolate"] else None), "by nobody") in printed
    asked = next(event for event in events if event["kind"] == "began")["server"]
    lines = [text for server, text in printed if server == asked and text not in ("made", "by nobody")]
    assert lines[0].startswith(f"asked {asked} by ")
    assert lines[1] == "in two lines"
    result.stdout.fnmatch_lines(["*in two lines*"])  # the output is still printed
    died = next(event for event in events if event["kind"] == "died")
    assert (died["server"] in range(3), died["what"]) == (True, "ValueError: unlucky")
    assert died["where"].startswith("in ")
    failed = next(event for event in events if event["kind"] == "failed")
    assert failed["background"]
    assert failed["text"].startswith("thread 'RPC handler Raft.RequestVote' died: ValueError: unlucky: ")
    assert header["message"] == "thread 'RPC handler Raft.RequestVote' died: ValueError: unlucky"


def journal_in(lab: Lab, name: str) -> list[dict[str, Any]]:
    return list(map(json.loads, (lab.pytester.path / name).read_text().splitlines()))


@pytest.mark.release
def test_report_contains_journals_of_first_equal_failures(lab: Lab) -> None:
    raft = BROKEN / "half_the_votes_are_enough.py"
    seed = seed_of_false_leaders(5)
    lab.run("-m", "2A", "-k", "ReElect", "--raft", raft, "--sim", "--seed", seed, "--trials", "5", "--report", "out")
    names = [f"logs/TestReElection2A-seed{seed + trial}.jsonl" for trial in range(3)]
    records = list(map(from_line, (lab.pytester.path / "out/records.jsonl").read_bytes().splitlines()))
    assert [record.journal for record in records] == [*names, None, None]
    assert sorted(lab.pytester.path.glob("out/logs/*.jsonl")) == [lab.pytester.path / "out" / name for name in names]
    header, *events = journal_in(lab, f"out/{names[1]}")
    broken, said = header.pop("broken"), events[-1]["n"]
    assert header.pop("causes") == list(records[1].causes)
    assert header.pop("recorded_facts") == list(records[1].facts)
    assert header.pop("unsent")["Raft.RequestVote"][1] == {"Term": 0, "VoteGranted": False}
    assert header.pop("title") == header["message"]
    assert header.pop("excerpts")
    terms_led = {(server, term) for server, _, _, role, term in header.pop("roles") if role == "leader"}
    heartbeats = [event for event in events if event.get("method") == "Raft.AppendEntries"]
    assert terms_led == {(event["server"], event["args"]["Term"]) for event in heartbeats}
    del header["cause_period"]
    assert header.pop("first_cause")["servers"] == [int(re.search(r"server (\d)", records[1].causes[0])[1])]
    assert header == {
        "schema": 1,
        "events": said,
        "dropped": 0,
        "test": "TestReElection2A",
        "seed": seed + 1,
        "mode": "virtual",
        "solution": str(raft),
        "digest": digest_of(raft),
        "cause": "lab",
        "message": header["message"],
        "facts": header["facts"],
        "repeat": records[1].repeat,
        "races": [],
        "interrupted": False,
        "protocol": "raft",
        "needed_stalls": [],
        "scenario": False,
    }
    assert "claims to be leader" in header["message"]
    assert header["facts"].startswith(header["message"])
    first, second = (next(e for e in events if e["n"] == n) for n in broken[0]["events"])
    assert broken[0]["rule"] in ("two leaders", "leader without a majority")
    assert (first["kind"], second["kind"]) == ("sent", "sent")
    assert broken[0]["t"] == pytest.approx(second["t"], abs=1e-6)
    failed = [event["text"] for event in events if event["kind"] == "failed"]
    assert [text.partition(":")[0] for text in failed] == [header["message"]]


@pytest.mark.release
def test_report_contains_journals_of_failed_tests_only(lab: Lab) -> None:
    raft = BROKEN / "needs_all_votes.py"
    lab.run("-m", "2A", "-k", "Initial or ReElect", "--raft", raft, "--sim", "--seed", "1", "--report", "out")
    records = map(from_line, (lab.pytester.path / "out/records.jsonl").read_bytes().splitlines())
    assert {record.passed: bool(record.journal) for record in records} == {True: False, False: True}


def test_journal_header_contains_races_with_their_times(lab: Lab) -> None:
    lab.solution(
        changed(INHERITED, methods="    def GetState(self):\n        return self.currentTerm, self.role == LEADER\n")
    )
    lab.run("-m", "2A", "-k", "Initial", "--raft", "raft.py", "--race", "--seed", "1", "--report", "out")
    header, *events = journal_in(lab, "out/logs/TestInitialElection2A-seed1.jsonl")
    assert "GetState" in header["races"][0]["summary"]
    assert 0 < header["races"][0]["t"] < events[-1]["t"]


@pytest.mark.release
def test_repetition_for_the_journal_prints_nothing(lab: Lab) -> None:
    lab.solution(
        changed(INHERITED, methods="    def GetState(self):\n        print('who', 'asks?')\n        raise ValueError\n")
    )
    args = ("-m", "2A", "-k", "Initial", "--sim", "--raft", "raft.py", "-s")
    shown = lab.run(*args, "--trials", "3", "--report", "out").stdout.str()
    assert shown.count("who asks?") == 3
    assert [e["text"] for e in journal_in(lab, next_journal(lab)) if e.get("kind") == "printed"] == ["who asks?"]


def next_journal(lab: Lab) -> str:
    return str(next(lab.pytester.path.glob("out/logs/*.jsonl")))


def test_repetition_for_the_journal_skips_breakpoints(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    stops: list[int] = []
    monkeypatch.setattr("sys.breakpointhook", lambda: stops.append(1))
    raft = tmp_path / "raft.py"
    raft.write_text(
        changed(INHERITED, methods="    def GetState(self):\n        breakpoint()\n        return 0, False\n")
    )
    result = run_failing(virtual(raft), Exception, match="expected one leader")
    before = len(stops)
    assert before > 0
    result = repeat(result, LabTest())
    assert not result.difference
    assert len(stops) == before


@pytest.mark.release
@pytest.mark.parametrize("how", [["--sim"], []], ids=["virtual", "real threads"])
def test_broken_rule_in_a_passed_test_gives_a_warning(lab: Lab, how: list[str]) -> None:
    lab.solution(PASSES_ON_A_HEARTBEAT)
    result = lab.run("-m2A", "-kInitial", "--raft=raft.py", "--paper-rules=warn", "--report=out", *how)
    result.assert_outcomes(passed=1)
    warning = "the paper forbids this: servers * and * both acted as leader of term *, at * (section 5.2, *"
    result.stdout.fnmatch_lines(["  ... Passed*", f"  warning: {warning}"])
    (record,) = map(from_line, (lab.pytester.path / "out/records.jsonl").read_bytes().splitlines())
    assert record.warnings[0].startswith("the paper forbids this: servers ")


@pytest.mark.release
def test_unexplained_broken_rule_has_its_own_section(lab: Lab) -> None:
    raft = BROKEN / "half_the_votes_are_enough.py"
    result = first_run(
        lambda seed: lab.run("-m", "2A", "-k", "ReElect", "--raft", raft, "--sim", "--seed", seed, "--trials", "2"),
        lambda result: "broken: servers " in result.stdout.str(),
    )
    result.stdout.fnmatch_lines(["*- the paper's rules -*", "broken: servers * both acted as leader of term *"])


@pytest.mark.release
@pytest.mark.parametrize(
    "how",
    [["--sim"], ["--sim", "--trials", "2", "-n", "1"], []],
    ids=["virtual", "in a worker", "real threads"],
)
def test_columns_option_prints_and_saves_a_time_line(lab: Lab, how: list[str]) -> None:
    raft = BROKEN / "half_the_votes_are_enough.py"
    seed = seed_of_false_leaders()
    args = ("-m", "2A", "-k", "ReElect", "--raft", raft, "--seed", seed, *how)
    result = lab.run(*args, "--columns", "--report", "out")
    result.stdout.fnmatch_lines(
        [
            "*- what happened -*",
            "     time  server 0  *",
            "*PAPER: server* acted as leader*",  # on real threads, either of two rules may be broken first
            "pytest -m 2A *",
        ]
    )
    result.stdout.no_fnmatch_line("*\033*")
    head, _, table = (lab.pytester.path / f"out/logs/TestReElection2A-seed{seed}.txt").read_text().partition("\n\n")
    (title, *_, repeat), lines = head.splitlines(), table.splitlines()
    failure = "expected no leader" if how else "expected no leader|term \\d+ has"  # real threads may also split a vote
    assert re.match(f"TestReElection2A, seed {seed}: ({failure})", title)
    assert repeat.startswith("repeat with: pytest -m 2A -k TestReElection2A")
    assert "server 0" in lines[0]
    assert any("PAPER: server" in line for line in lines)


@pytest.mark.release
def test_columns_are_coloured_only_on_a_terminal(lab: Lab) -> None:
    raft = BROKEN / "half_the_votes_are_enough.py"
    seed = seed_of_false_leaders()
    args = ("-m", "2A", "-k", "ReElect", "--sim", "--raft", raft, "--seed", seed)
    shown = lab.run(*args, "--columns", "--color=yes", "--report", "out").stdout.str()
    assert "\033[1;32mLEADER\033[0m of term 1" in shown
    assert "\033" not in (lab.pytester.path / f"out/logs/TestReElection2A-seed{seed}.log").read_text()
    assert "what happened" not in lab.run(*args).stdout.str()


@pytest.mark.release
def test_run_continues_if_the_journal_cannot_be_written(lab: Lab) -> None:
    lab.pytester.makeconftest(
        "import labrun.session.items.trial_report as module, labwatch.views.text_timeline as timeline\n"
        "def full(*args): raise OSError(28, 'No space left on device')\n"
        "def odd(*args, **kwargs): raise ZeroDivisionError\n"
        "module.TrialReport._write_journal, timeline.columns = full, odd\n"
    )
    raft = BROKEN / "needs_all_votes.py"
    args = ("-m", "2A", "-k", "ReElect", "--raft", raft, "--sim", "--columns", "--report", "out")
    result = lab.run("-p", "conftest", *args)
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(
        [
            "*- no journal -*",
            "cannot write the file: *No space left on device",
            "*- what happened -*",
            "internal error; please report it: ZeroDivisionError()",
        ]
    )
