"""HTML pages with results: one for each submission, and one for the class.

Each page is a single file. Its Content-Security-Policy allows the lab's own styles and scripts, by their hashes, and
nothing else. Text from a submission is escaped by `text`. The script of the class page sorts and searches; the page is
readable without it.

`NAME/feedback.html` is for the student: points, failures with their messages, likely causes, a command that repeats
them, one trial's log and picture, and failing scenarios of hunts. `index.html` is for staff: questions and remarks, the
distribution of scores, the results of each test, the kinds of failure, and all submissions with links. `anonymous/` has
both without names (labgrade.results.pages.anonymous), logs and pictures.

All points are on the scale of the class list, if it has one, as they are in the upload.
"""

from __future__ import annotations

import contextlib
import functools
import html
import re
import shutil
import statistics
from collections import Counter
from collections.abc import Iterable, Sequence
from pathlib import Path
from string import Template
from urllib.parse import quote

from labgrade.base.policy import MODES, Grading, parts_in_words
from labgrade.base.scratch import replace_file
from labgrade.results.grades import (
    Failure,
    Grade,
    HuntResult,
    TestGrade,
    could_not_be_graded,
    hunt_summary,
    on_class_scale,
)
from labgrade.results.pages.anonymous import anonymize
from labgrade.results.texts import Agenda, Message, describe_submission, first_failure, unchecked_rules
from labrun.record import without_numbers
from labrun.report import cut
from labrun.trials_table import counted, shown_seeds
from labwatch import picture

STYLE, SCRIPT = "style.css", "index.js"
LOG = 30_000  # characters of a log that a page has
SHOWN = 12  # names that a kind of failure lists before the rest is folded
BINS = 10  # of the distribution of scores
COLUMNS = (
    "A test's column shows how many of its trials passed. The test gives all its points if it is green, some if it is "
    "yellow, and none if it is red. A name leads to the student's feedback. Press a heading to sort."
)


def text(value: object) -> str:
    """Escaped text for HTML."""
    return html.escape(str(value).encode(errors="replace").decode())


def _with_code(message: str) -> str:
    """Escaped text for HTML, in which words in backticks are code."""
    return re.sub(r"`([^`]+)`", r"<code>\1</code>", text(message))


@functools.cache
def _file(name: str) -> str:
    return (Path(__file__).parent / name).read_text(encoding="utf-8")


def _page(kind: str, name: str, about: Iterable[str], score: str, most: str, body: Iterable[str]) -> bytes:
    """Fill in the template. `body` is HTML."""
    picture_scripts, picture_style = picture.sources()
    page = Template(_file("page.html")).substitute(
        kind=kind,
        styles=f"{picture.source_hash(_file(STYLE))} {picture_style}",
        scripts=f"{picture.source_hash(_file(SCRIPT))} {picture_scripts}",
        style=_file(STYLE),
        name=text(name),
        about="".join(f'<p class="soft">{text(line)}</p>' for line in about),
        score=score,
        most=most,
        body="\n".join(body),
    )
    return page.encode()


def _feedback(g: Grade, grading: Grading, folder: Path | None) -> bytes:
    """The page of a submission. `folder` contains its logs; None leaves them out."""
    how = [f"{MODES[grading.mode]}, seeds from {grading.seed} on"] if g.lab else []
    body = [_points(g)]
    if not g.reason:
        body += [_test_section(t, grading, folder) for t in g.tests if t.failures or t.warnings]
        body += [_hunt_section(found, grading) for found in g.hunted]
    score = "\u2013" if could_not_be_graded(g) else f"{g.score:g}"
    return _page("feedback", _title(g), [*describe_submission(g), *how], score, f"{g.max_score:g} points", body)


def _title(g: Grade) -> str:
    """The names of a submission's students, as far as they are known. Canvas's "doejane" is no name to show."""
    return g.names or (g.student if g.platform == "moodle" else "") or g.name


def _table(name: str, heads: Sequence[str], rows: Sequence[str]) -> str:
    return (
        f'<div class="scroll"><table id="{name}"><thead><tr>{"".join(heads)}</tr></thead>'
        f"<tbody>\n{''.join(rows)}</tbody></table></div>"
    )


def _points(g: Grade) -> str:
    words = {"good": "passed", "part": "in part", "bad": "failed"}
    heads = ["<th>test</th><th></th>", *(f'<th class="number">{head}</th>' for head in ("passed trials", "points"))]
    rows = [
        f'<tr><td class="text">{text(t.test)}</td><td><span class="pill {_state(t)}">{words[_state(t)]}</span></td>'
        f'<td class="number">{t.passed} of {t.trials}</td><td class="number">{t.score:g} of {t.max_score:g}</td></tr>'
        for t in g.tests
    ]
    return f"<section>{_table('points', heads, rows)}</section>"


def _state(t: TestGrade) -> str:
    return "good" if t.score == t.max_score else "part" if t.score else "bad"


def _test_section(t: TestGrade, grading: Grading, folder: Path | None) -> str:
    parts = [f"<h2>{text(t.test)}</h2>"]
    parts += [_failure(failure, t.trials, grading, folder) for failure in t.failures]
    parts += [
        f'<p class="part">warning: {text(w)} (in {counted(n, "trial")} that passed)</p>' for w, n in t.warnings.items()
    ]
    return f"<section>{''.join(parts)}</section>"


def _hunt_section(found: HuntResult, grading: Grading) -> str:
    failure = _failure(Failure(hunt_summary(found), [], found.repeat), 0, grading, None)
    story = f"<pre>{text(found.story)}</pre>" if found.story else ""
    return f"<section><h2>Hunt in part {found.part}</h2>{failure}{story}</section>"


def _failure(f: Failure, trials: int, grading: Grading, folder: Path | None) -> str:
    parts = [f'<p class="message">{text(f.message)}</p>']
    if f.seeds:
        how = f"{len(f.seeds)} of {trials} trials in {MODES[grading.mode]}, with {shown_seeds(f.seeds)}"
        parts.append(f'<p class="soft">{text(how)}</p>')
    if f.causes:
        likely = "".join(f"<li>{text(cause)}</li>" for cause in f.causes)
        parts.append(f"<p>Likely causes:</p><ul>{likely}</ul>")
    if f.repeat:
        parts.append(f"<p>Repeat with: <code>{text(f.repeat)}</code></p>")
    if f.log and folder:
        with contextlib.suppress(OSError):
            log = cut((folder / f.log).read_text(errors="replace"), LOG)
            parts.append(f"<details><summary>Log of one trial</summary><pre>{text(log)}</pre></details>")
    if f.picture and folder:
        with contextlib.suppress(OSError):
            whole = text((folder / f.picture).read_text(encoding="utf-8"))
            frame = f'<iframe title="Picture of one trial" srcdoc="{whole}"></iframe>'
            parts.append(f"<details><summary>Picture of one trial</summary>{frame}</details>")
    return f'<div class="failure">{"".join(parts)}</div>'


def write_pages(out: Path, grades: Sequence[Grade], grading: Grading, agenda: Agenda) -> None:
    """Write the pages of all submissions and of the class, with names and without. Raises OSError."""
    grades = list(map(on_class_scale, grades))
    for g in grades:
        replace_file(out / g.name / "feedback.html", _feedback(g, grading, out / g.name))
    replace_file(out / "index.html", _class_page(grades, grading, _agenda(agenda), named=True))
    anonymous = out / "anonymous"
    shutil.rmtree(anonymous, ignore_errors=True)
    anonymous.mkdir()
    hidden = anonymize(grades)
    for g in hidden:
        replace_file(anonymous / f"{g.name}.html", _feedback(g, grading, None))
    replace_file(anonymous / "index.html", _class_page(hidden, grading, "", named=False))


def _class_page(grades: Sequence[Grade], grading: Grading, agenda: str, *, named: bool) -> bytes:
    """The class page, whose lists are in the order of `grades`."""
    tests = [t.test for t in grades[0].tests]
    pages = {g.name: f"{quote(g.name)}/feedback.html" if named else f"{g.name}.html" for g in grades}
    links = {g.name: f'<a href="{text(pages[g.name])}">{text(g.names or g.name)}</a>' for g in grades}
    look = [f"{links[g.name]}: {text(remark)}" for g in grades for remark in g.look]
    unchecked = [f"{links[g.name]}: {text(rules)}" for g in grades if (rules := unchecked_rules(g))]
    most = max(g.max_score for g in grades)
    lab = next((f"; lab {g.lab}" for g in grades if g.lab), "")
    trials = f"{counted(grading.all_trials, 'trial')} of each test in {MODES[grading.mode]}"
    about = f"{counted(len(grades), 'submission')}; {trials}{lab}"
    body = [
        agenda,
        _list("To be looked at by a human", look),
        f'<div class="columns"><section><h2>Scores</h2>{_histogram([g.score for g in grades], most or 1.0)}</section>',
        f'<section><h2>How many passed each test</h2><div class="bars">{_bars(grades, tests)}</div></section></div>',
        _failures(grades, tests, links),
        _submissions(grades, tests, pages, named),
        _list("Rules of the paper that were not checked", unchecked if named else []),
        f"<script>{_file(SCRIPT)}</script>",
    ]
    median = statistics.median(g.score for g in grades)
    title = f"Raft lab, {parts_in_words(tests)}"
    return _page("class", title, [about], f"{median:g}", f"{most:g} points (median)", body)


def _agenda(agenda: Agenda) -> str:
    to_contact = [
        f'<a href="{text(quote(m.submission))}/feedback.html">{text(m.to)}</a>{_mail(m)}: {text(m.text)}'
        for m in agenda.to_contact
    ]
    similar = [text(", ".join(group)) for group in agenda.similar]
    return (
        _list("Questions to answer before you upload", list(map(_with_code, agenda.questions)))
        + _list("Students to contact", to_contact)
        + _list("Handed in nothing", [", ".join(text(m.to) + _mail(m) for m in agenda.missing)])
        + _list("The same code except for names, comments and layout", similar)
    )


def _list(title: str, items: Sequence[str]) -> str:
    """A section with the items, which are HTML, or nothing if they are empty."""
    listed = "".join(f"<li>{item}</li>" for item in items if item)
    return f"<section><h2>{title}</h2><ul>{listed}</ul></section>" if listed else ""


def _mail(m: Message) -> str:
    """A link that opens the message in a mail program."""
    address = f"mailto:{quote(','.join(m.emails), safe='@,')}?subject=Your%20Raft&body={quote(m.text)}"
    return f' (<a href="{text(address)}">write</a>)' if m.emails else ""


def _bars(grades: Sequence[Grade], tests: Sequence[str]) -> str:
    """For each test, a bar with the shares of submissions that passed, passed in part and failed."""
    bars = []
    for test in tests:
        count = Counter(_state(t) for g in grades for t in g.tests if t.test == test)
        at, rects = 0, ""
        for state in ("good", "part", "bad"):
            rects += f'<rect class="{state}" x="{at}" width="{count[state]}" height="1"/>'
            at += count[state]
        label = f"{count['good']} passed, {count['part']} in part, {count['bad']} failed"
        bars.append(
            f"<span>{text(test.removeprefix('Test'))}</span>"
            f'<svg height="12" viewBox="0 0 {len(grades)} 1" preserveAspectRatio="none" role="img" '
            f'aria-label="{label}"><title>{label}</title>{rects}</svg>'
            f'<span class="number soft">{count["good"]} of {len(grades)}</span>'
        )
    return "".join(bars)


def _histogram(scores: Sequence[float], most: float) -> str:
    counts = Counter(min(BINS - 1, max(0, int(score / most * BINS))) for score in scores)
    parts = []
    for number, count in counts.items():
        x, height = number * 40, 90 * count / max(counts.values())
        between = f"{most * number / BINS:g} to {most * (number + 1) / BINS:g}"
        parts.append(
            f'<rect x="{x}" y="{102 - height:.1f}" width="34" height="{height:.1f}" rx="2">'
            f"<title>{between} points: {count}</title></rect>"
            f'<text x="{x + 17}" y="{98 - height:.1f}" text-anchor="middle">{count}</text>'
        )
    parts += [
        f'<text x="{n * 40 - 3}" y="116" text-anchor="middle">{most * n / BINS:g}</text>' for n in range(BINS + 1)
    ]
    return f'<svg viewBox="-10 -2 {BINS * 40 + 20} 120" role="img" aria-label="scores">{"".join(parts)}</svg>'


def _failures(grades: Sequence[Grade], tests: Sequence[str], links: dict[str, str]) -> str:
    """A table of the failures' messages, which differ in more than numbers, with the submissions that have them."""
    found: dict[str, tuple[dict[str, None], dict[str, None]]] = {}  # by message: links and tests, each once
    for g in grades:
        for t in [] if g.reason else g.tests:  # submissions with a reason are among the students to contact
            for message in (f.message.partition("\n")[0] for f in t.failures if f.cause != "not_run"):
                who, where = found.setdefault(without_numbers(message)[:200], ({}, {}))
                who[links[g.name]] = where[t.test] = None
    if not found:
        return ""
    rows = []
    for message, (who, where) in sorted(found.items(), key=lambda row: (-len(row[1][0]), row[0])):
        names = ", ".join(list(who)[:SHOWN])
        if len(who) > SHOWN:
            rest = ", ".join(list(who)[SHOWN:])
            names += f"<details><summary>and {len(who) - SHOWN} more</summary>{rest}</details>"
        among = "all" if len(where) == len(tests) else ", ".join(test.removeprefix("Test") for test in where)
        rows.append(
            f'<tr><td class="number">{len(who)}</td><td class="text">{text(message)}</td>'
            f'<td>{text(among)}</td><td class="text">{names}</td></tr>'
        )
    heads = ['<th class="number"></th><th>message</th><th>tests</th><th>submissions</th>']
    return f"<section><h2>Kinds of failure</h2>{_table('failures', heads, rows)}</section>"


def _submissions(grades: Sequence[Grade], tests: Sequence[str], pages: dict[str, str], named: bool) -> str:
    students = any(g.names or g.student for g in grades)
    texts = ["submission", *["student", "id"] * students]
    heads = [f'<th><button type="button">{heading}</button></th>' for heading in texts]
    for heading in ("score", *(test.removeprefix("Test") for test in tests)):
        heads.append(f'<th class="number"><button type="button">{text(heading)}</button></th>')
    heads.append('<th><button type="button">first failure</button></th><th></th>')
    rows = []
    for g in grades:
        late = ' <span class="pill part">late</span>' if g.late else ""
        cells = [f'<td class="text"><a href="{text(pages[g.name])}">{text(g.name)}</a>{late}</td>']
        cells += [f"<td>{text(g.names or g.student)}</td><td>{text(g.id)}</td>"] * students
        score = "\u2013" if could_not_be_graded(g) else f"{g.score:g}"
        cells.append(f'<td class="number" data-value="{g.score:g}">{score}</td>')
        for t in g.tests:
            cells.append(f'<td class="number {_state(t)}" data-value="{t.score:g}">{t.passed}/{t.trials}</td>')
        cells.append(f'<td class="text soft">{text((g.reason or first_failure(g))[:160])}</td>')
        results = f'<a href="{text(quote(g.name))}/results.json">results.json</a>' if named else ""
        rows.append(f"<tr>{''.join(cells)}<td>{results}</td></tr>\n")
    return (
        '<section><input type="search" id="search" placeholder="search" aria-label="search"><h2>Submissions</h2>'
        f'<p class="soft">{COLUMNS}</p>'
        f"{_table('submissions', heads, rows)}</section>"
    )
