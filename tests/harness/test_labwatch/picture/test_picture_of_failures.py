"""Tests in Chromium that a picture agrees with the report of its failure, and shows what the scenario has done."""

import itertools
import re

import pytest

from labwatch.journal import Sent
from labwatch.picture import page, write
from support.changes import REFERENCE, changed, write_raft, write_service
from support.paths import BROKEN, SOLUTIONS
from support.pictures import PictureTrial, click_at, evaluate, panel, picture_of_run, text_boxes, three_groups
from support.rare_mistakes import MISTAKES
from support.seeds import first_run
from support.unsafe_rafts import CORRECT

LAPTOP = 1366, 768  # px of a window

ECHOED_WALK = """
import pytest

@getattr(pytest.mark, "3A")
@pytest.mark.hunt(seed=1)
def TestHunt3A(make_config):
    with make_config(3, controls_raft=True) as cfg:
        cfg.walk.start(2)
        cfg.walk.begin(0, "Append", "a", "x")
        cfg.walk.settle()
        cfg.walk.begin(1, "Get", "a")
        cfg.walk.echo()
        cfg.walk.finish()
"""
STALLED_START = """
import pytest

@getattr(pytest.mark, "2B")
@pytest.mark.hunt(seed=1)
def TestHunt2B(make_config):
    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, *others = scenario.wait_for_leader()
        with cfg.stalls.holding(leader, "occurrence 2 of `with self.mu:` in Raft.Start"):
            cfg.random_commands.start(0.05)  # calls Start in threads that can stall
            cfg.sleep(0.1)
            cfg.random_commands.stop()
        cfg.disconnect(leader)
        new_leader, _ = scenario.wait_for_leader(others)
        cfg.connect(leader)
        scenario.wait_for_replies([leader], new_leader, 2)
        cfg.stalls.stop()
        scenario.check_progress("apple")
"""
CHECKS_ITS_ROLE_TOO_EARLY = {
    "                return -1, self.currentTerm, False\n": (
        "                return -1, self.currentTerm, False\n        with self.mu:\n"
    )
}


def texts(shown):
    return [box.text for box in text_boxes(shown)]


def has_text(shown, pattern):
    return any(re.search(pattern, text) for text in texts(shown))


def is_in_view(shown, begin, end):
    """Whether the view has a period, given as two expressions for `evaluate`."""
    return evaluate(shown, f"painter.begin < {begin} && {end} < painter.end")


def click_on_box(shown, condition):
    """Click on the first operation `o` for which a JavaScript condition holds."""
    middle = "[painter.x((o.drawnFrom + o.returned) / 2), rowOf(painter, o.client)]"
    click_at(shown, f"((o) => {middle})(trial.operations.find((o) => {condition}))")


def overprinted_checks(shown):
    top, bottom = evaluate(shown, "[painter.layout.checks, painter.layout.network]")
    labels = [box for box in text_boxes(shown) if top < box.y < bottom]
    pairs = itertools.combinations(labels, 2)
    return [(a.text, b.text) for a, b in pairs if a.y == b.y and a.left < b.right and b.left < a.right]


def open_fake(chromium, folder, fake, height=LAPTOP[1]):
    write(folder / "page.html", page(fake.lines()))
    return chromium.open(folder / "page.html", LAPTOP[0], height)


@pytest.fixture(scope="module")
def old_vote(tmp_path_factory):
    """The picture of a scenario that holds a vote, drops other messages, and fails for a broken rule."""
    folder = tmp_path_factory.mktemp("old vote")
    raft = write_raft(folder, changed(REFERENCE, MISTAKES["old vote"].edits["reference"]))
    return picture_of_run(folder / "report", "-k", "ignores_votes_of_an_earlier_term", "--raft", raft)


# --- the same facts as the report ---


@pytest.mark.release
def test_leader_is_elected_by_the_voters_that_the_failure_names(chromium, tmp_path):
    raft = BROKEN / "half_the_votes_are_enough.py"
    find_election = "trial.elections.find((e) => e.server === {} && e.term === {})"

    def open_run(seed):
        options = "-k", "TestManyElections2A", "--raft", raft, "--paper"
        shown = chromium.open(picture_of_run(tmp_path / str(seed), *options, seed=seed), *LAPTOP)
        verdict = shown.value("byId('verdict').textContent")
        return shown, re.search(r"server (\d) acted as leader of term (\d+) .* from \[(.*?)\]", verdict)

    def has_late_vote(run):
        shown, leader = run
        return leader and evaluate(shown, f"{find_election.format(*leader.groups())}.late")

    shown, leader = first_run(open_run, has_late_vote)
    server, term, voters = leader.groups()
    election = find_election.format(server, term)
    evaluate(shown, f"picture.showTimes({election}.time, {election}.time + 100000)")
    assert f"leader · term {term} · elected by {voters}" in texts(shown)
    click_at(shown, f"[painter.x({election}.time + 50000), painter.laneY({server})]")
    granted = re.search(r"last candidacy\n.*granted by ([\d, ]+); granted later by", panel(shown))[1]
    assert sorted([server, *granted.split(", ")]) == voters.split(", ")


@pytest.mark.release
def test_echoed_get_keeps_its_entry_and_echoes_are_marked(chromium, tmp_path):
    (tmp_path / "test_scenario.py").write_text(ECHOED_WALK)
    service = SOLUTIONS / "broken_services/executes_repeated_operations.py"
    shown = chromium.open(picture_of_run(tmp_path / "report", tmp_path / "test_scenario.py", "--service", service))
    click_on_box(shown, "o.is_echo")
    assert panel(shown).startswith("client 1: echo of Get('a') → 'x")
    assert re.search(r"echo of Get to server \d\n.*accepts Start\(<Op Get .*index [34]", panel(shown))
    assert has_text(shown, r"^echo of client 0: PutAppend\(")

    click_on_box(shown, "o.client === 1 && !o.is_echo")
    assert panel(shown).startswith("client 1: Get('a') → 'x'")
    assert re.search(r"accepts Start\(<Op Get .*index 2, term 1\n.*Raft applies index 2", panel(shown))
    assert re.search(r"echo of Get to server \d → \(Err='ErrWrongLeader'", panel(shown))
    assert "recognised it in no command" not in panel(shown)


@pytest.mark.release
def test_stale_get_conflicts_with_the_put_that_has_returned(chromium, tmp_path):
    """The stale Get comes while Put('1', '15') waits in the minority."""
    current = 'self.data.get(args.Key, "")'
    service = write_service(tmp_path, "kvraft", {current: f'"13" if args.Number == 3 else {current}'})
    picture = picture_of_run(tmp_path / "report", "-k", "TestOnePartition3A", "--service", service)
    shown = chromium.open(picture, *LAPTOP)
    assert shown.value("byId('verdict').textContent") == "Get(1): expected: 14 received: 13"
    assert re.match(r"client 1: Get\('1'\) → '13'\n(?s:.*)it conflicts with\s+client 1: Put\('1', '14'\)", panel(shown))
    assert "'15'" not in panel(shown)
    assert evaluate(shown, "trial.order.filter((o) => o.isOpen).length") == 0  # the green line avoids that Put


# --- what the scenario has done ---


def test_held_and_dropped_messages_say_so_in_the_opening_view(chromium, old_vote):
    shown = chromium.open(old_vote, *LAPTOP)
    held = "trial.detentions.find(({ how }) => how === 'held')"
    assert is_in_view(shown, f"{held}.begin", f"{held}.end")
    assert has_text(shown, r"^held [\d.]+ m?s: yes$")
    assert has_text(shown, "^dropped: asks for votes")
    assert has_text(shown, "^dropped and held by the test")

    click_at(shown, f"(([, [x0, y0, x1, y1]]) => [(x0 + x1) / 2, (y0 + y1) / 2])(painter.ends({held}.message))")
    assert re.search(r"The test held the reply for [\d.]+ m?s\. Answered", panel(shown))
    click_at(shown, f"[painter.x(({held}.begin + {held}.end) / 2), painter.laneY({held}.to)]")
    assert re.search(r"network\n(.*\n)*the test held replies from server \d", panel(shown))
    assert "connected" not in panel(shown)
    assert shown.complaints == []


def test_message_that_is_held_for_ever_has_its_label_in_a_later_view(chromium, tmp_path):
    fake = PictureTrial(message="wrong", cause_period=[2.0, 2.0])
    fake.journal.detained(fake.sends(0, 1, "AppendEntries", Term=1), False, "held")
    fake.now += 3
    fake.journal.ended_trial()
    shown = open_fake(chromium, tmp_path, fake)
    assert evaluate(shown, "painter.begin") > 1e6
    assert has_text(shown, "^held 3.00 s: heartbeat")
    assert evaluate(shown, "fateOf(trial, 0)") == "The test held the request for 3.00 s. The trial ended first."


@pytest.mark.release
def test_stall_that_the_failure_needs_is_a_bar_in_the_opening_view(chromium, tmp_path):
    (tmp_path / "test_scenario.py").write_text(STALLED_START)
    raft = write_raft(tmp_path, changed(CORRECT, CHECKS_ITS_ROLE_TOO_EARLY))
    shown = chromium.open(picture_of_run(tmp_path / "report", tmp_path / "test_scenario.py", "--raft", raft), *LAPTOP)
    assert "fails only if threads stall" in shown.value("byId('causes').textContent")
    stall = "trial.stallsOfCause[0]"
    assert is_in_view(shown, f"{stall}.begin", f"{stall}.end")
    assert has_text(shown, r"^stalls for [\d.]+ s before myraft.py:\d+$")

    click_at(shown, f"[painter.x({stall}.end) - 10, stallBars(painter, {stall}.server)[0].y + 5]")
    assert "a thread stalled" in panel(shown)


def test_view_includes_only_a_stall_that_the_failure_needs(chromium, tmp_path):
    cause = {"cause_period": [4.0, 4.0], "first_cause": {"servers": [0], "period": [4.0, 4.0]}}
    fake = PictureTrial(message="wrong", needed_stalls=["myraft.py:7"], **cause)
    fake.journal.stalled(1, 3.9, "myraft.py:5")
    fake.now += 2
    fake.journal.stalled(0, 1, "myraft.py:7")
    fake.now += 5
    fake.journal.ended_trial()
    shown = open_fake(chromium, tmp_path, fake)
    assert 1e6 < evaluate(shown, "painter.begin") < 2e6
    assert {"stalls for 1.000 s before myraft.py:7", "stalls for 3.900 s before myraft.py:5"} <= set(texts(shown))


# --- the cause in view ---


@pytest.mark.release
def test_only_the_heartbeat_behind_the_cause_is_shown(chromium, tmp_path):
    raft = BROKEN / "heartbeats_skip_the_log_check.py"
    shown = chromium.open(picture_of_run(tmp_path, "-k", "commits_only_entries_that_match", "--raft", raft), *LAPTOP)
    cause = shown.value("byId('causes').textContent")
    time, server = re.search(r"at ([\d.]+) s server (\d) accepted a heartbeat", cause).groups()
    drawn = "[...painter.inView.slice(0, painter.seen)].filter((i) => trial.messages.kind[i] === 'heartbeat')"
    heartbeats = evaluate(shown, f"{drawn}.map((i) => [trial.messages.to[i], seconds(trial.messages.ended[i])])")
    assert heartbeats == [[int(server), f"{time} s"]]
    assert has_text(shown, "^heartbeat, term")


def test_lane_of_the_answering_server_is_open_and_in_the_window(chromium, tmp_path):
    fake = three_groups(message="wrong", causes=["server 1 has lost it"], suspects=[0])
    request = next(e for e in fake.journal.events if isinstance(e, Sent) and (e.server, e.to) == (-1, 8))
    get = {"client": 0, "clerk": -1, "kind": "Get", "key": "b", "value": "''", "calls": [request.call], "starts": []}
    fake.header["operations"] = [get | {"called": request.time, "returned": request.time + 0.1}]
    shown = open_fake(chromium, tmp_path, fake, height=480)
    assert "answer of server 8" in panel(shown)
    assert evaluate(shown, "trial.groups.map(({ isOpen }) => isOpen)") == [True, False, True]
    assert evaluate(shown, "picture.canvas.getBoundingClientRect().top + painter.laneY(8)") < 480


# --- a failed scenario ---


def test_failed_scenario_claims_no_passed_test_and_has_times_of_the_trial_in_its_fields(chromium, old_vote):
    shown = chromium.open(old_vote, *LAPTOP)
    assert evaluate(shown, "trial.alarms.every(({ kind }) => kind === 'paper')")
    assert "passed" not in shown.value("byId('explanation').textContent")
    evaluate(shown, "picture.choose({ server: 0, time: chosen.moment })")
    assert re.search(r"<monotonic \d\.\d{3} s>", panel(shown))
    assert not re.search(r"\d{5}\.\d", panel(shown))
    assert overprinted_checks(shown) == []


def test_labels_of_many_simultaneous_checks_do_not_overprint(chromium, tmp_path):
    fake = PictureTrial(message="wrong")
    for check in range(1, 7):
        fake.journal.checked(check, "began", f"one({check})")
    fake.now += 1
    for check in range(1, 7):
        fake.journal.checked(check, "retry", "no leader accepted it")
        fake.journal.checked(check, "failed" if check == 6 else "passed", "W" * 200 + "i" * 100)
    fake.journal.checked(7, "began", "sleep 1 s")
    fake.now += 1
    fake.journal.ended_trial()
    shown = open_fake(chromium, tmp_path, fake)
    shown.press("0")
    assert overprinted_checks(shown) == []
    assert has_text(shown, r"^✖ one\(6\)")
