"""Tests that a view can be shared, and that the picture can be used without a mouse and in a narrow window."""

import shutil

import pytest

from support.browser import CONTRASTS
from support.pictures import drawn_texts, evaluate, panel

pytestmark = pytest.mark.slow

CONTROLS = "[...document.querySelectorAll('a, button, input, select, summary, [tabindex]')]"


def view_of(shown):
    """Return what the user sees: the time range, the panels, and the buttons that are pressed."""
    pressed = shown.value("[...document.querySelectorAll('[aria-pressed=true]')].map((button) => button.innerText)")
    times = evaluate(shown, "[painter.begin, painter.end].map((time) => Math.round(time / 10))")
    return times, panel(shown), pressed, shown.value("[logs.hidden || logs.innerText, term.value]")


def wait_until(shown, condition):
    look = f"const look = () => (({condition}) ? done(true) : setTimeout(look, 10)); look();"
    shown.value(f"new Promise((done) => {{ {look} }})")
    shown.settle()


def test_link_and_back_restore_the_range_the_selection_and_the_filters(chromium, minority_answers, tmp_path):
    shown = chromium.open(minority_answers)
    assert shown.value("location.hash") == ""
    views = [view_of(shown)]
    for act in (
        lambda: shown.press("O"),
        lambda: shown.click_on("[data-kind=heartbeat]"),
        lambda: shown.click_on("#in"),
        lambda: shown.click_on("[data-server='1']"),
        lambda: shown.click_on("#steps"),
        lambda: shown.click_on(".way button", "accepts"),
        lambda: shown.press("n"),
        lambda: shown.click_on("#show-logs"),
    ):
        before = shown.value("location.hash")
        act()
        wait_until(shown, f"location.hash !== {before!r}")
        views.append(view_of(shown))
        assert views[-1] != views[-2]
    link = shown.value("location.hash")

    for view in reversed(views[:-1]):
        before = shown.value("location.hash")
        shown.value("history.back()")
        wait_until(shown, f"location.hash !== {before!r}")
        assert view_of(shown) == view

    of_the_ta = shutil.copy(minority_answers, tmp_path / "from a student.html")
    shown = chromium.open(of_the_ta, fragment=link)
    assert view_of(shown) == views[-1]
    assert shown.complaints == []


@pytest.mark.parametrize("fragment", ["#x", "#from=0&to=1&at=0.5&message=99999", "#from=2&to=1&at=1", "#from=0&to=1"])
def test_address_of_another_trial_gives_the_opening_view(chromium, minority_answers, fragment):
    opening = view_of(chromium.open(minority_answers))
    shown = chromium.open(minority_answers, fragment=fragment)
    assert view_of(shown) == opening
    assert shown.complaints == []


def test_details_of_another_event_begin_at_their_top(chromium, minority_answers):
    shown = chromium.open(minority_answers)
    shown.value("document.getElementById('panel').scrollTop = 300")
    evaluate(shown, "picture.choose({ server: 4, time: 1.15e6 })")
    assert panel(shown).startswith("server 4")
    assert shown.value("document.getElementById('panel').scrollTop") == 0


def test_tab_reaches_each_control_with_a_visible_focus(chromium, minority_answers):
    shown = chromium.open(minority_answers, 800, 700)
    shown.press("O")
    missing = set(shown.value(f"{CONTROLS}.flatMap((control, i) => (control.checkVisibility() ? [i] : []))"))
    for _ in range(len(missing) + 5):  # the browser adds stops of its own
        shown.tell("Input.dispatchKeyEvent", type="keyDown", key="Tab", windowsVirtualKeyCode=9)
        focus = f"[{CONTROLS}.indexOf(document.activeElement), getComputedStyle(document.activeElement).outlineStyle]"
        control, outline = shown.value(focus)
        if outline != "none":
            missing.discard(control)
    assert missing == set()


def test_keys_select_each_kind_of_item_and_keep_the_focus(chromium, minority_answers):
    shown = chromium.open(minority_answers)
    shown.press("0")
    shown.press("Escape")
    shown.value("globalThis.kinds = new Set()")
    evaluate(shown, "addEventListener('keydown', () => Object.keys(picture.selected).forEach((key) => kinds.add(key)))")
    for key in "." * 25 + "f" + "," * 25 + "O" + "." * 25:
        shown.tell("Input.dispatchKeyEvent", type="keyDown", key=key)
    kinds = set(shown.value("[...kinds]"))
    assert kinds >= {"message", "mark", "operation", "check", "story", "alarm", "server"}

    shown.press("O")
    shown.value("document.querySelector('.way li:last-child button').focus()")
    shown.press("Enter")
    assert "args" in panel(shown)
    assert shown.value("document.activeElement.id") == "panel"


@pytest.mark.parametrize(("width", "dark"), [(800, False), (1400, True)])
def test_all_text_fits_and_has_a_contrast_of_4_5(chromium, minority_answers, width, dark):
    shown = chromium.open(minority_answers, width, dark=dark)
    assert shown.value("document.documentElement.scrollWidth") <= width
    assert shown.value("document.getElementById('panel').getBoundingClientRect().top") < 700
    texts = []
    for key in ("h", "O", "z", "0", "?"):
        shown.press(key)
        texts += drawn_texts(shown)
    texts += [(text, contrast) for contrast, text in shown.value(CONTRASTS)]
    assert len(texts) > 300
    assert {(text, round(contrast, 1)) for text, contrast in texts if contrast < 4.5} == set()
