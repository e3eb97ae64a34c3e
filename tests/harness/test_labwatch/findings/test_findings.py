"""Tests of labwatch.findings: which findings are shown, and that the explanations make no false statements."""

import ast
import re

import pytest

from conftest import REPOSITORY
from labrun.installation.labs import LABS
from labrun.labs.raft.diagnoses import DETECTORS
from labrun.labs.raft.diagnoses.raft_model import RaftModel
from labrun.labs.raft.diagnoses.wrong_steps import first_wrong_step
from labrun.run.tools import tools_of
from labwatch import detectors
from labwatch.findings.evidence import Evidence
from labwatch.findings.examined_model import Footprint, PlainModel, Scene
from labwatch.findings.finding import (
    CONTEXT,
    DEFECT,
    PITFALL,
    SLIP,
    SYMPTOM,
    WARNING,
    WRONG_STEP,
    Detector,
    Finding,
    Link,
    Subquestion,
    about_operation,
    asking,
)
from labwatch.findings.locate import facts_of_report
from labwatch.source import Line, Raised, Source
from raft.raft import RequestVoteArgs, RequestVoteReply
from support.changes import changed
from support.diagnosis import diagnose, explain_model, kinds_of, read, texts_of
from support.fakes.raft_trial import FakeTrial, PlainReply, appending
from support.paths import SOLUTIONS

pytestmark = [pytest.mark.quick, pytest.mark.filterwarnings("ignore")]


def finds(kind, family, explains=(), **fields):
    return Detector(lambda trial: [Finding(f"saw {kind}", **fields)], kind, family, explains)


def explain(*found_by, source=None):
    return explain_model(PlainModel(Evidence(FakeTrial().journal, source or Source([]))), found_by)


def explain_raft(trial):
    return explain_model(RaftModel(Evidence(trial.journal, Source([]), of_rules=trial.monitor.findings)), DETECTORS)


# --- consequences ---


@pytest.mark.parametrize(
    ("found_by", "kinds"),
    [
        ([finds("a", DEFECT), finds("b", DEFECT), finds("c", SYMPTOM)], "abc"),
        ([finds("a", DEFECT, ("b",)), finds("b", DEFECT), finds("c", SYMPTOM)], "ac"),
        ([finds("a", DEFECT), finds("a", SYMPTOM)], "a"),
        ([finds("a", SYMPTOM), finds("b", SYMPTOM), finds("c", DEFECT)], "ac"),
        ([finds("a", PITFALL), finds("b", DEFECT), finds("c", WRONG_STEP)], "a"),
        ([finds("a", CONTEXT, (WARNING,)), finds("b", WARNING), finds("c", SYMPTOM)], "ac"),
        ([finds(kind, DEFECT) for kind in "abcd"], "abc"),
    ],
    ids=["independent", "by kind", "same kind", "by family", "pitfall", "a consequence explains nothing", "at most 3"],
)
def test_finding_that_follows_from_an_earlier_one_is_left_out(found_by, kinds):
    assert kinds_of(explain(*found_by)) == tuple(kinds)


def test_finding_without_a_link_follows_as_a_remark_and_explains_nothing():
    explanation = explain(finds("a", PITFALL, link=Link.NONE), finds("b", SYMPTOM))
    assert texts_of(explanation) == ("saw b", "remark: saw a")
    assert explanation.mistake_kind == "b"


def explain_wrong_result(*found_by):
    trial = PlainModel(Evidence(FakeTrial().journal, Source([])))
    trial.scene = Scene(time=2.0, is_wrong_result=True, bystanders=frozenset([2]))
    return explain_model(trial, found_by)


@pytest.mark.parametrize("fields", [{"times": [2.5]}, {"servers": [2]}, {"only_delays": True}], ids=str)
def test_finding_outside_the_scene_is_never_first(fields):
    outside, inside = finds("a", PITFALL, **fields), finds("b", SYMPTOM, times=[1.5, 2.5], servers=[1, 2])
    assert texts_of(explain_wrong_result(outside, inside)) == ("saw b", "remark: saw a")
    alone = explain_wrong_result(outside)
    assert ([cause.is_slip for cause in alone.causes], alone.mistake_kind) == ([True], "")


def test_proved_link_comes_before_a_possible_one():
    assert kinds_of(explain(finds("a", DEFECT), finds("b", SYMPTOM, link=Link.PROVED))) == ("b", "a")


@pytest.mark.parametrize(
    ("first", "second", "kinds"),
    [(Link.POSSIBLE, Link.PROVED, "ba"), (Link.POSSIBLE, Link.POSSIBLE, "a"), (Link.PROVED, Link.PROVED, "a")],
)
def test_finding_hides_only_consequences_whose_link_is_no_stronger(first, second, kinds):
    assert kinds_of(explain(finds("a", WRONG_STEP, link=first), finds("b", SYMPTOM, link=second))) == tuple(kinds)


def test_finding_about_the_failed_operation_is_linked_by_construction():
    trial = PlainModel(Evidence(FakeTrial().journal, Source([])))
    found_by = [finds("a", DEFECT, (SYMPTOM,)), *about_operation(finds("b", SYMPTOM))]
    assert kinds_of(explain_model(trial, found_by)) == ("a",)
    trial.scene = Scene(operation=Footprint(frozenset(), ()))
    assert kinds_of(explain_model(trial, found_by)) == ("b", "a")


@pytest.mark.parametrize(("restarts", "kinds"), [(True, ("a",)), (False, ("b",))])
def test_finding_that_needs_a_restart_is_linked_only_after_one(restarts, kinds):
    trial = FakeTrial()
    if restarts:
        trial.restart(1)
    evidence = Evidence(trial.journal, Source([]), error=Raised("LabFailure", None))
    found_by = [finds("a", WRONG_STEP, needs_restart=True, times=[0.0]), finds("b", SYMPTOM)]
    assert kinds_of(explain_model(PlainModel(evidence), found_by)) == kinds


@pytest.mark.parametrize(("idle_time", "kinds"), [(1.0, ()), (20.0, ("a",))], ids=["advancing", "stuck"])
def test_time_limit_gets_a_cause_only_if_the_test_has_stopped_advancing(idle_time, kinds):
    trial = FakeTrial()
    trial.now += idle_time
    trial.vote(0, 1, 1)
    model = PlainModel(Evidence(trial.journal, Source([]), has_timed_out=True))
    explanation = explain_model(model, [finds("a", SYMPTOM)])
    assert kinds_of(explanation) == kinds
    assert any("still advancing" in str(fact) for fact in facts_of_report(explanation.findings, model)) == (not kinds)


def test_answered_question_is_left_out_with_its_functions():
    one, other = Line("a.py", 1, "one"), Line("a.py", 9, "other")
    doubts = (
        Subquestion("is it sent", True, [one]),
        Subquestion("is it stored", False, [other]),
        Subquestion("is it saved"),
    )
    finding = asking(Finding("lost"), *doubts)
    assert (finding.question, finding.places) == ("is it stored, and is it saved?", [other])
    assert asking(Finding("lost"), doubts[0]).question == ""


def test_linked_finding_of_a_detector_displaces_its_unlinked_one():
    findings = [Finding("elsewhere", servers=[2]), Finding("here", servers=[1])]
    assert texts_of(explain_wrong_result(Detector(lambda trial: findings, "a", DEFECT))) == ("here",)


def test_slip_is_a_remark_that_hides_nothing_and_names_no_mistake():
    slip = finds("a", SLIP, ("b",), fields=["log"])
    explanation = explain(slip, finds("b", SYMPTOM, fields=["log"]))
    assert (texts_of(explanation), explanation.mistake_kind) == (("saw b", "remark: saw a"), "b")
    assert explain(slip).mistake_kind == ""


def test_slip_is_shown_beside_any_number_of_causes():
    others = [finds(kind, DEFECT, fields=[kind]) for kind in "bcde"]
    assert kinds_of(explain(finds("a", SLIP), *others)) == tuple("bcda")


def test_internal_error_in_the_detector_of_a_consequence_is_left_out():
    faulty = Detector(lambda trial: 1 / 0, "b", SYMPTOM)
    assert kinds_of(explain(finds("a", SYMPTOM), faulty)) == ("a",)
    assert kinds_of(explain(faulty, finds("a", SYMPTOM))) == ("internal error", "a")


def test_internal_error_in_the_places_of_a_cause_costs_only_that_cause():
    faulty, sound = texts_of(explain(finds("a", DEFECT, places=["no line"]), finds("b", DEFECT)))
    assert "internal error" in faulty
    assert sound == "saw b"


def test_earliest_wrong_step_is_shown():
    journal = FakeTrial().journal
    first, second = journal.events[:2]
    late, early = finds("late", WRONG_STEP, events=[first, second]), finds("early", WRONG_STEP, events=[first])
    explanation = explain_model(RaftModel(Evidence(journal, Source([]))), [first_wrong_step(late, early)])
    assert kinds_of(explanation) == ("early",)


@pytest.mark.parametrize(
    ("seen", "causes"), [([1], ("saw a",)), ([], ("saw a: does that line run?", "saw b"))], ids=["ran", "may have run"]
)
def test_line_explains_nothing_unless_it_has_run(tmp_path, seen, causes):
    file = tmp_path / "a.py"
    file.write_text("sleep(300)\n")
    source = Source([file], seen=[(str(file), number) for number in seen])
    pitfall = finds("a", PITFALL, blamed=source.line(str(file), 1))
    assert texts_of(explain(pitfall, finds("b", SYMPTOM), source=source)) == causes


def test_every_kind_that_is_referred_to_exists():
    """A misspelt kind in `explains` or in a `Cause:` line would have no effect."""
    code = "".join(file.read_text() for file in (REPOSITORY / "labrun/labs").rglob("*.py"))
    everything = [detector for lab in LABS for detector in tools_of(lab).diagnostics().detectors]
    named = {kind for detector in everything for kind in detector.explains if isinstance(kind, str)}
    named |= {kind for file in SOLUTIONS.rglob("*.py") for kind in read(file).expected}
    without_references = re.sub(r"explains=\(.*?\)", "", code)
    kinds = {detector.kind for detector in everything} | set(re.findall(r'"([^"\n]+)"', without_references))
    assert named - kinds == set()


def test_detectors_for_any_lab_say_nothing_about_raft():
    files = [*(REPOSITORY / "labwatch/detectors").glob("*.py"), *(REPOSITORY / "labwatch/findings").rglob("*.py")]
    nodes = [node for file in files for node in ast.walk(ast.parse(file.read_bytes()))]
    docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
    texts = [node.value for node in nodes if isinstance(node, ast.Constant) and node not in docstrings]
    assert not [text for text in texts if re.search(r"(?i)raft|paper|leader|\bterm\b|applyCh", str(text))]
    assert texts_of(explain_model(PlainModel(Evidence(FakeTrial().journal, Source([]))), detectors.DETECTORS)) == ()


# --- suspicions of the rules ---


def effects_on_the_verdict(trial):
    return [*trial.monitor.broken, *trial.monitor.warnings, *trial.monitor.hints]


@pytest.mark.parametrize(
    ("last", "kinds"), [(1, ("loses acknowledged entries",)), (3, ())], ids=["overtaken", "longer"]
)
def test_log_that_shrinks_for_an_overtaken_request_is_suspected(last, kinds):
    trial = FakeTrial(durable=False)
    trial.vote(0, 1, 1)
    trial.offer(0, "a", 1, 1)
    trial.append(0, 1, 1, entries="1a 1b")
    trial.journal.saved(1, 1, bytes(50), b"")
    request = trial.send(0, 1, appending(0, 1, entries=" ".join(["1a", "1b", "1c"][:last])), PlainReply)
    trial.arrive(request)
    trial.journal.saved(1, 1, bytes(40), b"")
    trial.answer(request, PlainReply(1, True))
    assert kinds_of(explain_raft(trial)) == kinds
    assert not effects_on_the_verdict(trial)


def test_claim_in_getstate_without_a_majority_is_suspected():
    trial = FakeTrial()
    for voter in (1, 2):
        trial.call(0, voter, RequestVoteArgs(1, 0), RequestVoteReply(1, False))
    trial.state(0, 1, True)
    (cause,) = texts_of(explain_raft(trial))
    assert cause.startswith("server 0 said in GetState that it leads term 1")
    assert not effects_on_the_verdict(trial)


def test_leader_without_a_majority_is_asked_about_a_late_vote():
    trial = FakeTrial(durable=False)
    late = trial.send(0, 1, RequestVoteArgs(1, 0), RequestVoteReply)
    trial.arrive(late)
    for voter in (1, 2):
        trial.send(0, voter, RequestVoteArgs(2, 0), RequestVoteReply)
    trial.answer(late, RequestVoteReply(1, True))
    trial.append(0, 1, 2)
    (cause,) = texts_of(explain_raft(trial))
    assert re.fullmatch(r"the paper forbids this: .*: did it count the vote for term 1 that arrived at \S+ s\?", cause)


# --- no false statements ---


def test_follower_whose_start_returns_a_wrong_term_is_not_said_to_lead():
    trial = FakeTrial()
    trial.state(1, 1, False)
    trial.offer(1, "x", 1, 0)
    (cause,) = texts_of(explain_raft(trial))
    assert cause.endswith("but the server was in term 1")


@pytest.mark.parametrize("virtual", [True, False])
@pytest.mark.parametrize("is_deposed", [True, False])
def test_leader_that_a_reply_has_deposed_may_ask_for_votes(is_deposed, virtual):
    trial = FakeTrial(virtual=virtual)
    trial.step = 0.001
    trial.vote(0, 1, 1)
    for _ in range(6):
        trial.now += 0.1
        trial.append(0, 1, 1)
    if is_deposed:
        trial.call(0, 2, appending(0, 1), PlainReply(2, False), saves=False)
    trial.now += 0.2
    trial.send(0, 1, RequestVoteArgs(3 if is_deposed else 2, 0), RequestVoteReply)
    assert kinds_of(explain_raft(trial)) == (() if is_deposed else ("needless election",))
    assert bool(effects_on_the_verdict(trial)) == (virtual and not is_deposed)


@pytest.mark.parametrize(
    ("method", "said"),
    [
        ("RequestVotes", r"the Call at myraft\.py:\d+ is not reached, because no line calls or starts ticker"),
        ("request_vote", r"the Call at myraft\.py:\d+ is not reached, because no line calls or starts ticker"),
        ("Canvass", r"s: which line makes that Call, and is it reached\?$"),
    ],
)
def test_call_is_found_under_each_name_that_the_rules_accept(tmp_path, method, said):
    source = re.sub(r"\bRequestVote\b", method, (REPOSITORY / "raft/raft.py").read_text())
    (tmp_path / "myraft.py").write_text(changed(source, {'        self.go("ticker", self.ticker)\n': ""}))
    (cause,) = diagnose(tmp_path / "myraft.py", "TestInitialElection2A", seed=1).causes
    assert re.search(said, cause), cause
