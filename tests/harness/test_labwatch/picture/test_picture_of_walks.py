"""Tests of the picture of a walk: the clerks' Calls, and the logs of the stand-ins for Raft."""

import marshal

import pytest

from labrun.labs.service.stand_in.probe import FoundExtras
from labwatch import journal as j
from labwatch.picture import page, stand_in_logs, write
from labwatch.picture.stand_in_logs import StandInLogs
from labwatch.state.recording import Change, Origin, Owner, Recording, fields_after
from labwatch.state.values import ABSENT
from support import browser
from support.browser import Browser
from support.paths import SOLUTIONS
from support.pictures import PictureTrial, evaluate, page_data, panel, three_groups
from support.virtual_trials import run_or_raise
from test_labrun.labs.service.written_walks import PLAIN_SERVICE, walk_of
from tools.traps.finding import target_for

needs_browser = pytest.mark.skipif(browser.found() is None, reason=browser.MISSING)
CONTROLLER = SOLUTIONS / "plain_shards/shardctrler"


def run_on_stand_in(target, scenario, *, keep_journal=True):
    settings = target.settings_for(scenario, 1, keep_journal=keep_journal, is_hidden=True, extras=FoundExtras())
    result = run_or_raise(settings)
    assert result.uses_stand_in
    return result


def log_of(terms, base=0):
    """Return the arguments of Journal.logged that follow the incarnation."""
    return base, [(0, b""), *((term, b"") for term in terms)]


def terms_after(changes):
    """Return the terms in one server's log, by index."""
    return {index: entry.fields["Term"] for index, entry in fields_after(changes)["log"].items()}


def test_walk_of_a_controller_has_the_clerks_calls_and_the_logs():
    result = run_on_stand_in(target_for("4A", CONTROLLER), walk_of('cfg.walk.begin(1, "Leave", [1])'))
    data = page_data(page(result.journal.lines(**result.trial.evidence())))
    calls = zip(data["messages"]["sender"], data["messages"]["method"], strict=True)
    assert ("client 1", "ShardCtrler.Leave") in {(data["texts"][who], data["texts"][method]) for who, method in calls}
    assert [owner["server"] for owner in data["fields"]["owners"]] == [0, 1, 2]
    assert any(str(value).startswith("<Op Leave") for value in data["fields"]["values"])


def test_logs_are_those_that_the_stand_ins_have_saved(monkeypatch):
    """A stand-in saves after each change, so each Save of a running server must agree with the picture's log."""
    saved_logs = {}  # by the number of the event
    report_save = j.Journal.saved

    def saved(journal, server, incarnation, state, snapshot):
        report_save(journal, server, incarnation, state, snapshot)
        _, base, log = marshal.loads(state)
        journal.catch_up()
        saved_logs[journal._count] = {index: term for index, (term, _) in enumerate(log[1:], base + 1)}

    monkeypatch.setattr(j.Journal, "saved", saved)
    lost_entry = "cfg.walk.cut_off(cfg.walk.leader(0))", 'cfg.walk.begin(0, "Put", "a", "y")', "cfg.sleep(0.1)"
    lines = "cfg.walk.write_each_key()", 'cfg.walk.begin(0, "Get", "a")', "cfg.walk.settle()", *lost_entry
    lines += "cfg.walk.settle()", "cfg.walk.crash(2)", "cfg.walk.check_majority()", "cfg.walk.restart(0, 1, 2)"
    events = run_on_stand_in(target_for("3B", PLAIN_SERVICE), walk_of(*lines, maxraftstate=900)).journal.events
    assert any(isinstance(event, j.AppliedSnapshot) for event in events)

    changes = StandInLogs(events, []).changes
    saves = [event for event in j.before_clean_up(events) if isinstance(event, j.Saved)]
    assert saves
    for save in saves:
        owner = Owner("server", save.server, save.incarnation)
        so_far = [change for change in changes if change.owner == owner and change.origin.event < save.number]
        assert terms_after(so_far) == saved_logs[save.number]


def test_walk_takes_the_same_course_with_a_journal():
    target = target_for("3B", PLAIN_SERVICE)
    walk = target.walk(2)
    plain, recorded = (run_on_stand_in(target, walk, keep_journal=keep) for keep in (False, True))
    assert plain.length.events == recorded.length.events
    assert list(map(str, plain.trial.events)) == list(map(str, recorded.trial.events))


def test_journal_that_keeps_no_events_does_not_read_the_log():
    j.Journal(lambda: 0.0, limit=0).logged(0, 1, 0, None)


@pytest.mark.parametrize(
    ("second_log", "expected"),
    [
        (log_of([1, 1, 2, 2, 2]), {1: 1, 2: 1, 3: 2, 4: 2, 5: 2}),
        (log_of([1, 3]), {1: 1, 2: 3}),
        (log_of([3]), {1: 3}),
        (log_of([2], base=3), {4: 2}),
        (log_of([], base=2), {}),
        (log_of([4], base=9), {10: 4}),
    ],
    ids=["longer", "conflict", "all new", "trimmed", "snapshot of a conflict", "snapshot beyond the end"],
)
def test_log_follows_each_kind_of_change(second_log, expected):
    fake = PictureTrial()
    fake.journal.logged(0, 1, *log_of([1, 1, 2, 2]))
    fake.journal.logged(0, 1, *second_log)
    assert terms_after(StandInLogs(fake.journal.events, []).changes) == expected


def test_crashed_server_keeps_its_last_log():
    fake = PictureTrial()
    fake.journal.logged(0, 1, *log_of([1]))
    fake.crash(0)
    fake.journal.logged(0, 1, *log_of([1, 1]))
    assert terms_after(StandInLogs(fake.journal.events, []).changes) == {1: 1}


def test_logs_replace_the_private_fields_of_the_stand_ins_and_end_with_the_recording():
    fake = PictureTrial()
    fake.journal.logged(0, 1, *log_of([1]))
    fake.now += 2
    fake.journal.logged(0, 1, *log_of([1, 1]))
    origin = Origin(0.0, 0, "", 0, ())
    private = Change(Owner("server", 0, 1), origin, ("_term",), ABSENT, 0)
    of_service = Change(Owner("service", 0, 1), origin, ("data",), ABSENT, {})
    recording = StandInLogs(fake.journal.events, []).added_to(Recording(until=1.0, changes=[private, of_service]))
    assert list(fields_after(recording.changes)) == ["data", "log"]
    assert terms_after(recording.changes) == {1: 1}


def test_journal_with_a_huge_log_gives_a_page(monkeypatch):
    monkeypatch.setattr(stand_in_logs, "MAX_CHANGES", 10)
    huge = '{"n": 99, "t": 1, "kind": "logged", "server": 0, "base": 0, "ends": [[1, 1000000000000]]}'
    assert len(page_data(page([*PictureTrial().lines(), huge]))["fields"]["owners"][0]["path"]) == 10


@pytest.fixture(scope="module")
def show(tmp_path_factory):
    path = tmp_path_factory.mktemp("walk") / "page.html"
    with Browser.start() as chromium:

        def open_page(trial):
            write(path, page(trial.lines()))
            return chromium.open(path, 1366, 700)

        yield open_page
        assert not any(shown.complaints for shown in chromium.pages.values())


@needs_browser
def test_page_opens_with_the_retries_of_the_key_and_the_logs_at_the_cause(show):
    history = {"key": "a", "verdict": "illegal", "operations": [[0, "Put", "x", 0.0, 0.1, -1]], "candidates": []}
    fake = PictureTrial(walk=True, message="wrong", history=history, cause_period=[0.2, 0.3])
    fake.connect_ends(-1, [0])
    for key in "aab":
        fake.answers(fake.sends(-1, 0, "Put", Key=key), Err="OK")
    fake.journal.took(0, 1, "lost command", (1, 1, True))
    fake.journal.logged(0, 1, *log_of([1]))
    fake.now += 5
    fake.journal.logged(0, 1, *log_of([2]))
    shown = show(fake)
    assert evaluate(shown, "[trial.messages.kind, [...trial.messages.shown]]") == [
        ["client", "repeat", "client"],
        [1, 1, 0],
    ]
    logs = shown.value("document.getElementById('logs').innerText")
    assert logs.startswith("Logs at 0.300 s")
    assert "server 3" not in logs  # the lane of the clients
    shown.value("document.querySelector('#logs td button').click()")
    assert "Entry(Term=1, Command=lost command)" in panel(shown)
    assert "in the stand-in for Raft" in panel(shown)


@needs_browser
def test_page_shows_the_logs_of_the_causes_group_even_in_a_low_window(show):
    fake = three_groups(walk=True, message="group 0 is stuck", causes=["server 7 refused it"])
    lines = fake.lines()
    lines.insert(2, '{"n": 0, "t": 0, "kind": "logged", "server": 7, "incarnation": 1, "ends": [[3, 1]]}')
    fake.lines = lambda: lines
    shown = show(fake)
    assert not shown.value("document.getElementById('logs').hidden")
    assert shown.value("document.getElementById('logs').innerText").startswith("Logs of group 2")
