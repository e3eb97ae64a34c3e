"""Tests of following a client's operation in the picture, and of the network that it meets."""

import re

import pytest

from labwatch.picture import page, write
from support.paths import SOLUTIONS
from support.pictures import PictureTrial, click_at, drawn_texts, evaluate, page_data, panel, picture_of_run

pytestmark = pytest.mark.slow


def click_on_operation(shown, condition):
    """Click on the box of the first operation `o` for which a JavaScript condition holds."""
    shown.click_on("#fit")
    middle = "[painter.x((o.called + o.returned) / 2), rowOf(painter, o.client)]"
    click_at(shown, f"((o) => {middle})(trial.operations.find((o) => {condition}))")


def way(shown):
    """Return the steps in the panel, without their times."""
    steps = shown.value("[...document.querySelectorAll('.way li')].map((step) => step.textContent)")
    return [step.partition(" s ")[2] for step in steps]


def assert_in_order(steps, *patterns):
    rest = iter(steps)
    for pattern in patterns:
        assert any(re.search(pattern, step) for step in rest), f"{pattern} is missing from {steps}"


def sides_of(shown):
    """Return the majority and the minority of TestOnePartition3A. Client 2 cannot reach the majority."""
    majority = sorted(evaluate(shown, "trial.barred.find(([client]) => client === 2)[3]"))
    return majority, [server for server in range(5) if server not in majority]


@pytest.fixture(scope="module")
def partition(tmp_path_factory):
    return picture_of_run(tmp_path_factory.mktemp("partition"), "-k", "TestOnePartition3A")


def test_operation_of_a_test_has_its_calls_its_entry_and_the_server_that_answered(chromium, partition):
    shown = chromium.open(partition)
    majority, minority = sides_of(shown)
    click_on_operation(shown, "o.client === 2")
    assert "client 2: Put('1', '15')" in panel(shown)
    accepted = re.findall(
        r"(?m)^server (\d) accepts Start\(<Op Put 1 15 .*index (\d+), term (\d+)$", "\n".join(way(shown))
    )
    (old, index, _), *_, (new, _, term) = accepted
    assert (int(old) in minority, int(new) in majority) == (True, True)
    assert_in_order(way(shown), f"another command is applied on servers? .*, at index {index}")
    assert_in_order(
        way(shown),
        f"PutAppend to server {new}$",
        f"server {new} accepts Start",
        rf"Raft applies index \d+ on servers? {new}",
        rf"it returns with the answer of server {new} \(leader, term {term}\): \(Err='OK'\)",
    )

    shown.click_on(".way button", "it returns")
    assert f"client 2 → server {new}" in panel(shown)
    shown.click_on("#panel button", "part of Put('1', '15')")
    assert way(shown)
    assert shown.complaints == []


def test_way_gives_each_server_the_time_at_which_it_applies(chromium, partition):
    shown = chromium.open(partition)
    _, minority = sides_of(shown)
    click_on_operation(shown, "o.client === 1")
    steps = shown.value("[...document.querySelectorAll('.way li')].map((step) => step.textContent)")
    times = {}
    for time, servers in re.findall(r"(?m)^(\S+) s Raft applies index 2 on servers? (.*)", "\n".join(steps)):
        times |= dict.fromkeys(map(int, servers.split(", ")), float(time))
    healed = evaluate(shown, "Math.max(...trial.apart.map(([, , end]) => end))") / 1e6
    assert sorted(times) == [0, 1, 2, 3, 4]
    assert sorted(server for server in times if times[server] >= healed) == minority


def test_partition_and_the_reach_of_clients_are_drawn(chromium, minority_answers):
    shown = chromium.open(minority_answers, height=1100)
    majority, minority = sides_of(shown)
    others = ", ".join(map(str, majority))
    leader = int(re.search(r"answer of server (\d)", panel(shown))[1])
    assert leader in minority  # the page opens on an operation that the minority has served
    shown.press("Escape")
    shown.click_on("#fit")
    texts = [text for text, _ in drawn_texts(shown)]
    assert texts.count(f"partitioned from {others}") == 2
    sides = " | ".join(" ".join(map(str, side)) for side in sorted([majority, minority]))
    assert f"partition {sides}, reliable" in texts

    (follower,) = set(minority) - {leader}
    begin = evaluate(shown, "trial.apart[0][1]")
    click_at(shown, f"[painter.x({begin} + 0.95e6), painter.laneY({follower})]")
    assert f"network\npartitioned from {others}" in panel(shown)
    click_at(shown, f"[painter.x(0.3e6), painter.laneY({follower})]")
    assert "network\nconnected" in panel(shown)

    click_on_operation(shown, "o.client === 2")
    assert f"client 2 cannot reach servers {others}" in panel(shown)
    assert_in_order(way(shown), "another command is applied")
    assert_in_order(way(shown), rf"answer of server {leader} \(.*partitioned from {others}\)")


def test_connect_joins_a_server_to_both_sides_and_a_client_gets_its_servers_back():
    fake = PictureTrial(servers=3)
    fake.connect_ends(-1, [0, 1, 2])
    fake.journal.partitioned([0], [1, 2])
    for server in (0, 1, 2):
        fake.journal.connected(server, True)
    fake.journal.allowed(fake.sends(-1, 2, "Get").endname, False)
    fake.now += 1
    fake.journal.connected(1, True)
    fake.journal.allowed(fake.sends(-1, 2, "Get").endname, True)
    fake.now += 1
    fake.journal.ended_trial()
    data = page_data(page(fake.lines()))

    def in_seconds(rows):
        return [(subject, round(begin / 1e6), round(end / 1e6), others) for subject, begin, end, others in rows]

    assert in_seconds(data["apart"]) == [(0, 0, 1, [1, 2]), (0, 1, 2, [2]), (1, 0, 1, [0]), (2, 0, 2, [0])]
    assert in_seconds(data["barred"]) == [(0, 0, 1, [2])]
    assert data["cut"] == []


@pytest.mark.release
def test_wrong_history_opens_on_the_operations_that_conflict_and_follows_the_shard(chromium, tmp_path):
    service = SOLUTIONS / "broken_shards/shard_travels_without_its_table.py"
    shown = chromium.open(picture_of_run(tmp_path, "-m", "4B", "-k", "TestUnreliable2", "--shardkv", service))
    assert re.match(r"client \d+: Get", panel(shown))
    in_view = "trial.suspects.map((o) => o.called > painter.begin && o.returned < painter.end)"
    assert evaluate(shown, in_view) == [True, True]
    assert evaluate(shown, "trial.groupOf[chosen.server].isOpen")  # it has answered the Get
    assert evaluate(shown, "picture.canvas.getBoundingClientRect().top + painter.laneY(chosen.server) < innerHeight")
    shown.click_on("#panel button", "Append(")
    accepts = r"accepts Start\(<PutAppendArgs"
    assert_in_order(way(shown), accepts, r"configuration \d+ moves shard", "sends InstallShards", accepts, "it returns")


def test_operation_of_part_4b_has_the_refusal_of_the_wrong_group_and_the_move(chromium, tmp_path):
    shown = chromium.open(picture_of_run(tmp_path, "-m", "4B", "-k", "TestJoinLeave", seed=2))
    shown.press("/")
    shown.type("ErrWrongGroup")
    shown.press("Enter", shift=True)
    shown.click_on("#panel button", "part of")
    assert_in_order(
        way(shown),
        r"configuration \d moves shard \d from group 10\d to group 10\d",
        r"to server \d+ of group 10\d → \(Err='ErrWrongGroup'",
        "Query to server . of the controller",
        r"it returns with the answer of server \d+ of group 10\d",
    )
    assert_in_order(way(shown), r"group 10\d takes configuration", "sends InstallShards")


def test_correct_service_with_snapshots_has_no_false_labels(chromium, tmp_path):
    """In this test, three clerks are "client 0", some values equal their keys, and logs begin with placeholders."""
    shown = chromium.open(picture_of_run(tmp_path, "-k", "TestSnapshotRPC3B"))
    commands = "o.entries.map(({ accepted }) => trial.texts[trial.marks.text[accepted]])"
    for kind, accepted in evaluate(shown, f"trial.operations.map((o) => [o.kind, {commands}])"):
        assert accepted
        assert all(f"<Op {kind} " in command for command in accepted)

    is_barred = "([, begin, end, servers]) => begin < m.sent[i] && m.sent[i] < end && servers.includes(m.to[i])"
    answered = "trial.operations.flatMap((o) => o.calls).filter((i) => !m.isLost[i])"
    assert evaluate(shown, f"((m) => {answered}.filter((i) => trial.barred.some({is_barred})))(trial.messages)") == []

    count_variants = "(picture.choose({ time }), document.querySelectorAll('.variant').length)"
    assert set(evaluate(shown, f"trial.snapshots.map(([time]) => time + 1000).map((time) => {count_variants})")) == {0}

    evaluate(shown, "picture.choose({ time: trial.snapshots[0][0] - 1000 })")
    assert "Op(Kind='Put'" in shown.value("document.querySelector('#logs [title*=\"index 1,\"]').title")


@pytest.mark.release
def test_way_has_lost_replies_and_a_long_one_unfolds(chromium, tmp_path):
    shown = chromium.open(picture_of_run(tmp_path, "-k", "TestUnreliableOneKey3A"))
    texts = evaluate(shown, "[...new Set(trial.operations.flatMap((o) => wayOf(trial, o).map(({ text }) => text)))]")
    assert any(re.search(r"Err='OK'.*, but this reply is lost", text) for text in texts)

    steps = "Array.from({ length: 40 }, (_, time) => ({ time, text: 'step' }))"
    shown.value(
        f"byId('panel').replaceChildren(stepList({steps}, (_, ...text) => make('li', {{}}, make('button', {{}}, ...text))))"
    )
    shown.click_on(".way button", "show 10 more steps")
    assert len(way(shown)) == 40


def test_page_opens_on_the_operation_that_hangs(chromium, tmp_path):
    service = SOLUTIONS / "broken_services/waits_for_ever.py"
    shown = chromium.open(picture_of_run(tmp_path, "-k", "TestOnePartition3A", "--service", service))
    assert "it has not returned" in panel(shown)
    _, minority = sides_of(shown)
    assert_in_order(
        way(shown), "to server ({}|{}) → its handler has not returned".format(*minority), "another command is applied"
    )


def test_operation_of_the_controller_can_be_followed(chromium, tmp_path):
    shown = chromium.open(picture_of_run(tmp_path, "-m", "4A", "-k", "TestBasic"))
    shown.press("/")
    shown.type("Leave([1]),")
    shown.press("Enter")
    assert_in_order(way(shown), "Leave to server", "accepts Start", "Raft applies", "it returns with the answer")


def test_invalid_operations_in_a_header_give_a_page(chromium, tmp_path):
    operation = {"client": 0, "clerk": 7, "kind": "<b>", "key": None, "value": "", "called": -1e99, "returned": None}
    way_of_it = {"calls": [99], "starts": [1, 99], "shard": 3}
    move = {"shard": 3, "t": 1e99, "text": "moves", "calls": [99]}
    fake = PictureTrial(message="wrong", operations=[operation | way_of_it], suspects=[5, 0, -1], moves=[move])
    fake.journal.ended_trial()
    write(tmp_path / "page.html", page(fake.lines()))
    shown = chromium.open(tmp_path / "page.html")
    assert panel(shown).startswith("client 0: <b>")
    assert shown.complaints == []
