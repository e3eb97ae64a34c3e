"""Tests of the list of --check: which entries are one mistake, and how it shows them."""

from dataclasses import replace
from typing import Any

import pytest

from labrun.check.checks import TESTS
from labrun.check.entries import Entry, entries_of
from labrun.check.listing import Listing, Mistake
from labrun.check.worker.exchange import WorkerOutcome
from labrun.report.mistakes import by_mistake, failure_in
from labrun.report.scoring import Scoring
from labrun.stored_finding import LEAK, Excerpt, ShownCode, Statement, StoredFinding, warning_of
from test_labrun.check.fake_check import PARTS, POLICY, Machine, fails, record_of


def best_entries(screen):
    return [mistake.best for mistake in screen.listing.mistakes]


def grouped(outcomes, part=PARTS[0]):
    return by_mistake(entry for outcome in outcomes for entry in entries_of(outcome, part, TESTS, 0))


def index_of(*groups):
    listing = Listing()
    for group in groups:
        listing.add(group)
    return listing.index(80, lambda mistake: "")


def test_long_finding_fits_on_one_screen() -> None:
    facts = tuple(f"a fact {n}" for n in range(6))
    long = {"message": "word " * 100, "facts": facts, "causes": ("cause " * 50,), "unchecked": ("u " * 99,)}
    lines = Machine(fails("", "TestX2A", **long), policy=POLICY).text(max_mistakes=1).splitlines()
    assert len(lines) <= 21
    assert max(map(len, lines)) <= 80
    assert "a fact 0" in lines
    assert " ".join(lines).split().count("cause") == 50


WARNINGS = (
    *(replace(warning_of(LEAK, f"a thread in {n}", "python"), lines=(f"my.py:{n}",)) for n in (1, 2, 3)),
    *(warning_of("LabgobWarning", f"field {name}", "python") for name in "ab"),
    warning_of("needless election", "an election"),
)


@pytest.mark.parametrize(
    ("failure", "verdict"), [({}, "Not done, although nothing failed:"), ({"cause": "lab"}, "Not done: 1 failure and")]
)
def test_each_warning_has_an_entry_and_all_leaks_share_one(failure: dict[str, Any], verdict: str) -> None:
    text = Machine(lambda check, *_: failure if check == "race" else {"all_findings": WARNINGS}).text()
    assert f"{verdict} 4 warnings." in text
    assert "also at my.py:2 and my.py:3" in text
    assert all(warning in text for warning in ("warning  my.py:1", "field a", "field b", "an election"))


def test_warnings_of_labgob_about_one_line_share_an_entry() -> None:
    warnings = [replace(warning_of("LabgobWarning", f"field {name}", "python"), lines=("my.py:7",)) for name in "ab"]
    text = Machine(lambda *trial: {"all_findings": tuple(warnings)}).text()
    assert "nothing failed: 1 warning." in text
    assert all(words in text for words in (", at my.py:7", "field a", "also: ", "field b"))


@pytest.mark.parametrize(("kind", "is_offered"), [("needless election", True), ("sleep with a lock held", False)])
def test_dismissal_is_offered_only_for_the_rules(kind: str, is_offered: bool) -> None:
    part = replace(PARTS[0], rule_names=frozenset({"needless election"}))
    record = record_of("TestX2A", 1, all_findings=(warning_of(kind, "it is odd"),))
    entries = list(entries_of(WorkerOutcome(record), part, TESTS, 0))
    assert ("lab: ignore" in "".join(Mistake(1, entries).report(80, 24))) == is_offered


def test_list_calls_a_duty_a_liveness_check() -> None:
    warning = warning_of("slow duty", "server 1 starts no election")
    text = Machine(lambda *trial: {"all_findings": (warning,)}).text()
    assert "slow in a liveness check" in text
    assert "duty" not in text


def test_student_begins_with_a_failure_even_if_an_earlier_part_has_a_warning() -> None:
    found = {"TestX2A": {"all_findings": WARNINGS[-1:]}, "TestHunt2B": {"cause": "lab"}}
    text = Machine(lambda check, test, seed: found.get(test, {})).text()
    assert "1. 2A, warning" in text
    assert "Begin with mistake 2; this command shows it again:\npytest TestHunt2B" in text


def test_warnings_and_unchecked_rules_are_shown_once() -> None:
    found = {"warnings": ("a server is odd",), "unchecked": ("not checked: votes",)}
    machine = Machine(lambda check, test, seed: {} if check == "hunt" else found)
    text = machine.text()
    assert not machine.screen.is_wrong
    assert (text.count("\na server is odd"), text.count("not checked: votes")) == (1, 1)


def test_hint_is_shown_once_and_does_not_prevent_done() -> None:
    machine = Machine(details=lambda job: {"hint": f"many heartbeats: with seed {job.first_seed}"})
    assert machine.text().count("hint: many heartbeats") == 1
    assert machine.screen.is_done


VOTE_CODE = ShownCode((Excerpt("my.py:10", (Statement(10, ("vote = 1",), 1.0),)),), loose_facts=("a fact",))
VOTE = StoredFinding(
    "vote changed", "proved", "my.py:10", "it voted twice", ("a fact",), "my.py:10 | vote = 1", shown_code=VOTE_CODE
)
OTHER_VOTE = replace(VOTE, place="my.py:20")
WAIT = StoredFinding("long wait", "warning", "my.py:30", "it waits", code="my.py:30 | wait()")
TWO_VOTES = {"cause": "paper", "broken_rules": ("two votes",), "mistake_kind": "two votes", "mistake_place": "my.py:5"}


def listed(scenarios: dict[str, list[dict[str, Any]]]) -> list[tuple[str, str, str]]:
    screen = Machine(scenarios=lambda job: scenarios.get(job.part.name, [])).check()
    return sorted((entry.part, entry.level, entry.finding.place) for entry in best_entries(screen))


def test_each_line_is_listed_once_in_its_earliest_part() -> None:
    found = {"2A": (WAIT,), "2B": (VOTE, WAIT), "2C": (OTHER_VOTE, VOTE)}
    assert listed({part: [{"findings": findings}] for part, findings in found.items()}) == [
        ("2A", "warning", "my.py:30"),
        ("2B", "wrong step", "my.py:10"),
        ("2C", "wrong step", "my.py:20"),
    ]


def test_failure_is_left_out_if_another_trial_shows_its_wrong_step() -> None:
    explained = TWO_VOTES | {
        "mistake_kind": "vote changed",
        "mistake_place": "my.py:10",
        "code": VOTE.code,
        "all_findings": (VOTE, replace(VOTE, found_by="diagnosis")),
    }
    assert listed({"2A": [TWO_VOTES, explained]}) == [("2A", "failure", "my.py:10")]


@pytest.mark.parametrize(("has_effect", "entries"), [(True, 1), (False, 2)])
def test_warning_is_an_effect_only_after_a_harmful_step(has_effect: bool, entries: int) -> None:
    warned = {"warnings": ("an election",), "warning_kinds": ("needless election",)}
    assert len(listed({"2A": [warned | {"findings": (replace(VOTE, has_effect=has_effect),)}]})) == entries
    assert len(listed({"2A": [warned | {"findings": (replace(VOTE, has_effect=has_effect),)}, warned]})) == 2


def test_failure_with_facts_stands_for_one_that_only_refers_to_it() -> None:
    facts = {"TestY2A": {"facts": ("this looks like TestZ2A",)}, "TestZ2A": {"facts": ("a fact",), "fact_ranks": (0,)}}
    screen = Machine(lambda check, test, seed: TWO_VOTES | facts[test] if test in facts else {}).check()
    assert [finding.record.test for finding in best_entries(screen)] == ["TestZ2A"]


def test_listed_rule_hides_no_other_mistake_and_still_costs_points() -> None:
    class BreaksRule(Machine):
        def fields_of(self, job, item):
            if "two votes" not in job.reported_rules:
                return TWO_VOTES
            return {"cause": "lab", "message": "a rare one"} if (item.test, item.seed) == ("TestY2A", 3) else {}

    machine = BreaksRule(parts=PARTS[:1], policy=replace(POLICY, paper="fail", scoring=Scoring(20, rule="share")))
    machine.details = lambda job: {"reported_rules": tuple(job.reported_rules)}
    text = machine.text()
    assert "also seen: a rare one" in text
    assert "estimate: 0 of 30 points for part 2A" in text


def test_violation_of_safety_that_a_scenario_shows_first_costs_the_points_of_its_tests() -> None:
    class BreaksRule(Machine):
        def fields_of(self, job, item):
            return {"breaks_safety": True} | ({} if job.reported_rules else TWO_VOTES)

    machine = BreaksRule(parts=PARTS[:1], policy=replace(POLICY, paper="safety"), cores=1)
    machine.details = lambda job: {"reported_rules": tuple(job.reported_rules)}
    assert "estimate: 0 of 30" in machine.text()
    assert "two votes (costs points)" in machine.last_text


def test_rule_that_is_always_broken_after_a_listed_one_has_an_entry() -> None:
    both = record_of("TestY2A", **TWO_VOTES | {"broken_rules": ("two votes", "older term")})
    second = record_of(
        "TestY2A", cause="paper", broken_rules=("older term",), mistake_kind="older term", mistake_place="my.py:9"
    )
    groups = grouped([WorkerOutcome(both), WorkerOutcome(second, reported_rules=("two votes",))])
    assert [best.finding.kind for best, *_ in groups] == ["two votes", "older term"]


@pytest.mark.parametrize(("rule", "entries"), [("vote for an older log", 2), ("two leaders", 1)])
def test_own_decision_keeps_its_entry_beside_a_wrong_step_of_the_same_trial(rule, entries) -> None:
    part = replace(PARTS[0], joint_rules=frozenset({"two leaders"}))
    broken = {"cause": "paper", "broken_rules": (rule,)}
    at_own_line = {"mistake_kind": rule, "mistake_place": "my.py:9", "code": "my.py:9 | grant()"}
    after_step = {"mistake_kind": VOTE.kind, "mistake_place": VOTE.place, "code": VOTE.code}
    after_step["all_findings"] = (replace(VOTE, found_by="diagnosis"),)
    outcomes = [WorkerOutcome(record_of("TestY2A", **broken, **fields)) for fields in (after_step, at_own_line)]
    assert len(grouped(outcomes, part)) == entries


def test_other_commands_make_no_different_failure() -> None:
    assert len(listed({"2A": [{"cause": "lab", "message": f"one({command}) failed"} for command in (1, "apple")]})) == 1


def test_different_failure_is_no_effect() -> None:
    stuck = {"cause": "lab", "message": "no agreement", "mistake_kind": "follower stays behind"}
    with_warning = TWO_VOTES | {"warnings": ("it lags",), "warning_kinds": ("follower stays behind",)}
    assert len(listed({"2A": [with_warning, stuck, stuck | {"message": "apply error"}]})) == 3


def test_rule_about_several_servers_shares_the_entry_that_has_its_diagnosis() -> None:
    part = replace(PARTS[0], joint_rules=frozenset({"two leaders"}))
    at_one_line = TWO_VOTES | {"code": VOTE.code}
    other_rule = at_one_line | {"broken_rules": ("two leaders",), "message": "both lead"}
    machine = Machine(scenarios=lambda job: [at_one_line, other_rule], parts=[part])
    assert "also seen at my.py:5: both lead" in machine.text()
    assert len(machine.screen.listing.mistakes) == 1


@pytest.mark.parametrize(
    ("effect", "is_own_entry"),
    [
        ({"cause": "paper", "broken_rules": ("two leaders",)}, False),
        ({"cause": "paper", "broken_rules": ("older term",)}, True),
        ({"cause": "lab", "mistake_kind": "two commands", "mistake_place": "my.py:9", "code": VOTE.code}, False),
        ({"cause": "race"}, True),
        ({"cause": "died", "mistake_kind": "exception", "mistake_place": "my.py:9"}, True),
    ],
)
@pytest.mark.parametrize("also_alone", [False, True])
def test_effect_of_a_listed_rule_joins_its_entry(effect, is_own_entry, also_alone) -> None:
    part = replace(PARTS[0], joint_rules=frozenset({"two leaders"}))
    record = record_of("TestY2A", message="an effect", **effect)
    outcomes = [WorkerOutcome(record_of("TestY2A", **TWO_VOTES)), WorkerOutcome(record, reported_rules=("two votes",))]
    groups = grouped(outcomes + [WorkerOutcome(record)] * also_alone, part)
    assert len(groups) == 1 + (is_own_entry or also_alone)
    assert bool(Mistake(1, groups[0]).other_failures(80)) == (len(groups) == 1)


def test_report_names_each_line_of_its_effects() -> None:
    outcomes = [WorkerOutcome(record_of("TestY2A", **TWO_VOTES))]
    for place in ("my.py:100", "my.py:200"):
        record = record_of("TestZ2A", cause="lab", mistake_kind="stuck", mistake_place=place, code=f"{place} | wait()")
        outcomes.append(WorkerOutcome(record, reported_rules=("two votes",)))
    (group,) = grouped(outcomes)
    assert {"also seen at my.py:100: it broke", "also seen at my.py:200: it broke"} <= set(
        Mistake(1, group).report(80, 20)
    )


def test_one_wrong_diagnosis_does_not_join_two_mistakes() -> None:
    two_votes = TWO_VOTES | {"code": VOTE.code}
    misread = two_votes | {"broken_rules": ("older term",)}
    older_term = misread | {"code": "", "mistake_kind": "older term", "mistake_place": "my.py:9"}
    assert len(listed({"2A": [two_votes, misread, older_term]})) == 2


def after(finding: StoredFinding, **fields: Any) -> dict[str, Any]:
    """The fields of a failure whose likely causes begin with a guess, and go on with `finding`."""
    guess = StoredFinding("stuck", "suspected", "", "it is stuck", found_by="diagnosis")
    findings = guess, replace(finding, found_by="diagnosis")
    return {"cause": "lab", "mistake_kind": "stuck", "mistake_place": "my.py:1", "all_findings": findings} | fields


CYCLE = StoredFinding("lock cycle", "suspected", "my.py:3", "they wait", lines=("my.py:3", "my.py:7"))


@pytest.mark.parametrize(
    ("first", "second", "entries"),
    [
        (after(VOTE), after(VOTE, mistake_kind="slow", message="too slow"), 1),
        (after(VOTE), after(OTHER_VOTE, message="too slow"), 2),
        (after(CYCLE), after(replace(CYCLE, place="my.py:7", lines=CYCLE.lines[::-1]), mistake_kind="slow"), 1),
        (after(CYCLE), after(replace(CYCLE, lines=("my.py:3", "my.py:8")), message="too slow"), 2),
        (after(VOTE), after(VOTE, cause="died", mistake_kind="exception", mistake_place="my.py:2"), 2),
        (TWO_VOTES, TWO_VOTES | {"mistake_kind": "slow", "mistake_place": "my.py:6"}, 1),
        (after(VOTE), {"cause": "lab", "message": "a wrong result without a diagnosis"}, 1),
    ],
)
def test_facts_decide_the_entries_whatever_the_diagnoses_say(first, second, entries) -> None:
    assert len(listed({"2A": [first, second]})) == entries


def test_several_unchecked_rules_take_one_line() -> None:
    reasons = ("not checked: votes, because of X", "not checked: votes, because of Y")
    lines = Machine(lambda check, *_: {} if check == "hunt" else {"unchecked": reasons}).text().splitlines()
    assert [line for line in lines if "not checked" in line] == [f"{reasons[0]} (1 more such line with -v)"]


def test_wrong_step_without_a_line_joins_a_failure_of_its_part() -> None:
    wrong_result = {"findings": (StoredFinding("wrong history", "proved", "", "a wrong result"),)}
    assert listed({"2A": [wrong_result, TWO_VOTES]}) == [("2A", "failure", "my.py:5")]
    assert len(listed({"2A": [wrong_result], "2B": [TWO_VOTES]})) == 2


def test_last_screen_has_an_index_of_nine_entries_and_the_command_for_the_first() -> None:
    steps = [replace(VOTE, place=f"my.py:{n}", text=f"step {n} " * 30) for n in range(1, 10)]
    screen = Machine(scenarios=lambda job: [{"findings": tuple(steps)}], policy=POLICY).check()
    lines = screen.lines(80)
    assert len(lines) + len(["the title", "the prompt"]) <= 24
    assert max(map(len, lines)) <= 80
    index = [line.split()[:5] for line in lines if "my.py:" in line]
    assert index == [[f"{n}.", "2A", "wrong", "step", f"my.py:{n}"] for n in range(1, 10)]
    assert lines[-1] == best_entries(screen)[0].record.repeat


def test_warning_never_hides_a_failure() -> None:
    scenarios = [{"findings": (replace(WAIT, kind="two votes"),)}, TWO_VOTES]
    assert ("2A", "failure", "my.py:5") in listed({"2A": scenarios})


def test_wrong_step_prevents_done_and_costs_no_points() -> None:
    text = Machine(scenarios=lambda job: [{"findings": (VOTE,)}], policy=POLICY).text()
    for said in (
        "estimate: 90 of 90",
        "\nit voted twice",
        "   10 | vote = 1",
        "a fact",
        "1.  2A  wrong step  my.py:10  vote changed (may cost points)",
        "Not done: 1 wrong",
    ):
        assert text.count(said) == 1, said


def race_on(field: str, place: str) -> dict[str, Any]:
    message = f"data race on Raft.{field}: read in ticker, line 5 / write at {place}"
    return {"cause": "race", "message": message, "mistake_kind": f"data race on Raft.{field}", "mistake_place": place}


def test_races_on_one_field_are_one_entry_whatever_their_lines() -> None:
    races = {
        "TestX2A": race_on("deadline", "my.py:5"),
        "TestY2A": race_on("deadline", "my.py:9"),
        "TestZ2A": race_on("votes", "my.py:5"),
    }
    machine = Machine(lambda check, test, seed: races[test] if check == "race" else {}, parts=PARTS[:1])
    kinds = [entry.finding.kind for entry in best_entries(machine.check())]
    assert kinds == ["data race on Raft.deadline", "data race on Raft.votes"]


def test_index_has_the_first_excerpt_and_the_kind_without_a_cut() -> None:
    def entry(function: str, kind: str) -> list[Entry]:
        code = ShownCode((Excerpt("a title", (), "my.py:7", function),))
        record = record_of("TestX2A", cause="lab", mistake_kind=kind, mistake_place="my.py:99", shown_code=code)
        failure = failure_in(record)
        return [Entry(failure.finding, record, failure.symptom, part="2A", check=TESTS, position=0)]

    long_name = "handle_the_reply_to_append_entries"
    assert index_of(entry("vote", "two votes"), entry(long_name, "leader lacks a committed entry")) == [
        f"1.  2A  failure  my.py:7  {'vote':{len(long_name)}}  two votes",
        f"2.  2A  failure  my.py:7  {long_name}",
        "    leader lacks a committed entry",
    ]


@pytest.mark.parametrize(
    ("cause", "message", "text"),
    [
        ("lab", "expected one leader, got none: connected servers said ...", "expected one leader, got none"),
        ("died", "thread 'Thread-8 (ask)' died: KeyError: 'vote'", "KeyError: 'vote'"),
        ("import", "cannot load my.py: invalid syntax", "cannot load my.py: invalid syntax"),
    ],
)
def test_index_has_the_point_of_a_message_without_a_diagnosis(cause: str, message: str, text: str) -> None:
    failure = failure_in(record_of("TestX2A", cause=cause, message=message))
    entry = Entry(failure.finding, failure.record, failure.symptom, part="2A", check=TESTS, position=0)
    assert index_of([entry])[0].endswith(f"  {text}")
