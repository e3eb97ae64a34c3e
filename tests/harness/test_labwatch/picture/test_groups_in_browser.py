"""Tests of the picture of a trial with several groups, and of its tracks, in headless Chromium."""

import re
from collections.abc import Callable, Iterator

import pytest

from labwatch.picture import page, write
from support import browser
from support.browser import Browser, Page
from support.pictures import HOSTILE, PictureTrial, evaluate, panel, three_groups

pytestmark = pytest.mark.skipif(browser.found() is None, reason=browser.MISSING)

OWNERS = {
    "title": "the owner of each shard",
    "rows": [
        {"name": "shard 0", "values": [[0, "no group"], [0.2, "group 1"], [0.4, "group 1"]]},
        {"name": "shard 1", "values": [[0, "group 1"], [0.4, "group 2"]], "note": "key 'a'"},
    ],
}
HISTORY = {"key": "a", "verdict": "ok", "operations": [[0, "Get", "", 0.3, None, -1]], "candidates": []}


@pytest.fixture(scope="module")
def show(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Callable[..., Page]]:
    """Return a function that opens the picture of a trial. The page must not complain."""
    path = tmp_path_factory.mktemp("groups") / "page.html"
    with Browser.start() as chromium:

        def open_page(trial: PictureTrial, width: int = 1366) -> Page:
            assert not any(shown.complaints for shown in chromium.pages.values())
            write(path, page(trial.lines()))
            return chromium.open(path, width, 900)

        yield open_page
        assert not any(shown.complaints for shown in chromium.pages.values())


def open_groups(shown: Page) -> list[str]:
    return shown.value("[...document.querySelectorAll('.fold[aria-expanded=true]')].map((b) => b.textContent)")


def arrows(shown: Page) -> set[str]:
    """Return the titles of the messages that are drawn."""
    titles = evaluate(shown, "[...painter.inView.slice(0, painter.seen)].map((i) => titleOf(trial, i))")
    return {" ".join(title.split()) for title in titles}


def texts(shown: Page) -> list[str]:
    """Return the texts that are drawn on the canvas."""
    spy = "const all = []; painter.c.fillText = (text) => all.push(text); picture.drawNow(); delete painter.c.fillText;"
    return evaluate(shown, f"(() => {{ {spy} return all; }})()")


def click(shown: Page, seconds: float, y: str) -> None:
    box = "painter.canvas.getBoundingClientRect()"
    shown.click(*evaluate(shown, f"[{box}.left + painter.x({seconds * 1e6}), {box}.top + {y}]"))


def test_folded_lane_shows_leader_outages_and_calls_to_other_groups(show):
    shown = show(three_groups())
    assert open_groups(shown) == []
    assert len(set(evaluate(shown, "painter.layout.middles"))) == 4  # with the clients
    assert arrows(shown) == {"Install 4 → 8", "Get client 0 → 4", "Get client 0 → 8"}
    assert {
        "server 4 leads · term 2",
        "leader 4 · term 2",
        "3 down; 5 cut off",
        "all down",
        "repeated: 24 \u00d7 Install to group 2 → (Err='not ready')",
    } <= set(texts(shown))


def test_click_opens_a_group_and_its_button_folds_it(show):
    shown = show(three_groups())
    click(shown, 0.25, "painter.laneY(6)")
    assert open_groups(shown) == ["group 2"]
    assert {"RequestVote 8 → 6", "Install 4 → 8"} <= arrows(shown)
    assert "RequestVote 4 → 3" not in arrows(shown)
    assert "leader · term 3 · elected by 6, 7, 8" in texts(shown)
    shown.click(*evaluate(shown, "(({ x, y }) => [x + 20, y + 8])(trial.groups[2].button.getBoundingClientRect())"))
    assert open_groups(shown) == []
    assert "RequestVote 8 → 6" not in arrows(shown)


def test_keys_choose_open_and_fold_a_group(show):
    shown = show(three_groups())
    for key in ("ArrowDown", "ArrowDown"):
        shown.press(key)
    assert panel(shown).startswith("group 1")
    assert re.search(r"Install: group 1 → group 2\n\d+ . \(Err='not ready'\)", panel(shown))
    shown.press("g")
    shown.press("ArrowDown")
    assert (open_groups(shown), panel(shown).split("\n")[0]) == (["group 1"], "server 4")
    shown.press("g")
    evaluate(shown, "painter.canvas.focus()")
    shown.press("Tab")
    shown.press("Enter")
    assert open_groups(shown) == ["group 0"]


def test_search_opens_the_group_of_a_message(show):
    shown = show(three_groups())
    shown.press("/")
    shown.type('RequestVote candidateid":2')
    shown.press("Enter")
    assert open_groups(shown) == ["group 2"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("header", "expected"),
    [
        ({"message": "no answer", "facts": "no answer: in group 11, group 2 and group 1"}, ["group 2"]),
        (
            {"message": "wrong", "causes": ["in group 0 (servers 0 to 2): a lock"], "tracks": OWNERS},
            ["group 0", "group 2"],
        ),
        ({"races": [{"summary": "a race", "t": 0.3, "owner": "server 5"}]}, ["group 1"]),
    ],
    ids=["named by the failure", "by a cause and by the marked track", "by a finding"],
)
def test_group_of_the_failure_is_open_at_first(show, header, expected):
    assert open_groups(show(three_groups(**header))) == expected


def test_group_of_the_server_behind_the_cause_is_open_in_place_of_the_shards_owner(show):
    failure = {"message": "wrong", "tracks": OWNERS}  # group 2 owns the marked shard at the end
    code = [["server.py:7 in Get, on server 1's service at 0.3 s", "7 | return"]]
    assert open_groups(show(three_groups(**failure, causes=["server 4 answered it"], excerpts=code))) == ["group 1"]
    assert open_groups(show(three_groups(**failure, causes=["it was executed twice"], excerpts=code))) == ["group 0"]


def test_failure_shows_only_the_clients_calls_for_its_key(show):
    shown = show(three_groups(message="no answer", history=HISTORY, tracks=OWNERS))
    shown.press("0")
    assert {title for title in arrows(shown) if "client" in title} == {"Get client 0 → 4"}
    shown.value("document.getElementById('one-key').click()")
    shown.settle()
    assert "Get client 0 → 8" in arrows(shown)


def test_track_has_the_colour_of_its_group_and_lists_its_changes(show):
    shown = show(three_groups(tracks=OWNERS))
    in_track = "...[3e5, 9e5].map((us) => [painter.x(us), trackTop(painter, 1) + 2])"
    in_margin = "...[3, 6].map((server) => [painter.layout.gutter - 4, painter.laneY(server)])"
    pixels = "new Uint32Array(painter.c.getImageData(0, 0, picture.width, painter.layout.height).data.buffer)"
    pick = f"(all) => [{in_track}, {in_margin}].map(([x, y]) => all[Math.floor(y) * picture.width + Math.floor(x)])"
    before, after, *of_groups = evaluate(shown, f"({pick})({pixels})")
    assert [before, after] == of_groups
    assert before != after
    assert {"the owner of each shard", "shard 1 · key 'a'"} <= set(texts(shown))
    click(shown, 0.9, "trackTop(painter, 0) + 5")
    assert "0.200 s group 1\nat 0.9" in panel(shown)
    assert panel(shown).endswith("shard 1\ngroup 2")


@pytest.mark.release
def test_groups_of_any_protocol_fold_and_their_names_are_only_text(show):
    names = [HOSTILE[0], "", HOSTILE[1]]
    groups = [{"name": name, "first": 3 * i, "servers": 3} for i, name in enumerate(names)]
    shown = show(three_groups(protocol="", groups=groups), width=380)
    assert shown.value("[...document.querySelectorAll('.fold')].map((b) => b.textContent)") == [
        HOSTILE[0],
        "servers 3 to 5",
        HOSTILE[1],
    ]
    assert "RequestVote 4 → 3" not in arrows(shown)
    shown.value("document.querySelectorAll('.fold')[1].click()")
    shown.settle()
    assert {"RequestVote 4 → 3", "Install 4 → 8"} <= arrows(shown)
    assert shown.value("document.documentElement.scrollWidth") <= 380
