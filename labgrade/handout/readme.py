"""Write the README of a handout, which names its parts and says how a course grades."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from string import Template
from typing import Any

import msgspec

from labgrade.base.container import Container
from labgrade.base.paths import DOCS
from labgrade.base.policy import Grading, PythonVersion, in_words
from labgrade.base.syllabus import Syllabus
from labgrade.handout.handout_pages import only_parts
from labgrade.handout.lab_copy import fill_in, template
from labrpc.harness.wording import joined
from labrun.installation.labs import with_parts
from labrun.installation.version import OLDEST_PYTHON, lab_version, version_numbers
from labrun.report.scoring import Policy, without_confirm

README = "README.md"
GRADED = "## How you are graded"
INTERFACE = "## What a solution gets"  # in the page for instructors
HARNESS = """
## Tests of the lab itself

`pytest tests/harness` tests labrpc and labgob, the network and the encoding that your {piece} uses. You do not need to
run it.
"""
OWN_INTRODUCTION = """# {title}

The lab runs several copies of your server on a simulated network, which may lose and delay messages, and tests them.
"""
COURSE_PYTHON = """\
**Your course grades with Python {python},** so code that needs a newer version fails there. `uv run` installs and uses
that version by itself. Without uv, install it, and write `python{python}` for `python3` below, or on Windows
`py -{python}` for the first `python`.

"""


@dataclass(frozen=True)
class CourseRules:
    """How a course grades, as its handout says."""

    text: str = ""  # the section of the README
    tests: Sequence[str] = ()  # that are graded
    policy: Policy | None = None  # for the estimate of --check; earlier releases did not store it
    python: PythonVersion = ""  # the version that grades; "" if the rules come from an earlier release

    @classmethod
    def of(cls, g: Grading, tests: Mapping[str, str], container: Container | None) -> CourseRules:
        g.refuse_unsupported_python()
        text = in_words(g, tests, container.in_words(g) if container else "")
        public = {test: part for test, part in tests.items() if test not in g.hidden}
        hidden_points = round(sum(g.worth(test) for test in tests if test not in public), 2)
        policy = replace(g.policy_for(public), hidden_points=hidden_points)
        return cls(text, list(public), policy, g.python_in_effect)

    @classmethod
    def from_stored(cls, stored: dict[str, Any]) -> CourseRules:
        """Read the rules in the manifest of any release. Raises ValueError, KeyError and TypeError."""
        if policy := stored.get("policy"):
            stored = stored | {"policy": policy | {"scoring": without_confirm(policy["scoring"])}}
        rules = msgspec.convert(stored, cls)
        # An updated handout cannot stay with a Python in which its lab does not run.
        return replace(rules, python=rules.python and max(rules.python, OLDEST_PYTHON, key=version_numbers))

    @classmethod
    def in_readme(cls, folder: Path) -> CourseRules:
        """Read the rules from the README of an earlier release's handout, whose manifest lacks them."""
        text = _section_of(folder / README, GRADED) if (folder / README).is_file() else ""
        return cls(text, re.findall(r"^\| (Test\w+) \|", text, re.MULTILINE)) if text else cls()

    @property
    def parts(self) -> list[str]:
        """The part of each graded test."""
        return list(with_parts(self.tests, self.policy.parts if self.policy else {}).values())

    @property
    def section(self) -> str:
        return f"\n{GRADED}\n\n{self.text}\n" if self.text else ""


def readme_of_project(syllabus: Syllabus, parts: Sequence[str], rules: CourseRules, *, harness: bool) -> str:
    """Return the README for some parts of this project's labs. With `harness`, it mentions the harness's tests."""
    hand_in = [
        f" For {lab.name}, hand in the folders {joined(f'`{piece.package}`' for piece in lab.pieces)}."
        for lab in syllabus.labs_with(parts)[1:]
    ]
    more = rules.section + (HARNESS.format(piece=syllabus.piece.name) if harness else "")
    values = _describe_parts(syllabus, parts, rules) | {"hand_in_later": "".join(hand_in), "more": more}
    return Template(only_parts(template(README), parts)).substitute(values)


def readme_of_own_lab(syllabus: Syllabus, parts: Sequence[str], rules: CourseRules, tools: str) -> str:
    """Return the README for an instructor's own lab, whose handout has the packages in the folder `tools`.

    If the lab has a README among its pages, this text comes first.
    """
    lab, piece = syllabus.first, syllabus.piece
    if README in lab.pages:
        introduction = (lab.home / README).read_text(encoding="utf-8", errors="replace").rstrip() + "\n"
    else:
        introduction = OWN_INTRODUCTION.format(title=syllabus.title)
        if lab.pages:
            introduction += f"For your task, see {joined(f'[{page}]({page})' for page in lab.pages)}.\n"
    return fill_in(
        "own_lab.md",
        introduction=introduction,
        tools=tools,
        first=parts[0],
        solution=piece.main_file,
        entry_points=joined(f"`{entry}`" for entry in piece.entry_points),
        interface=_section_of(DOCS / "own-lab.md", INTERFACE),
        more=rules.section,
        **_describe_parts(syllabus, parts, rules),
    )


def _section_of(page: Path, heading: str) -> str:
    """Return the text below a heading of a page, or ""."""
    text = page.read_text(encoding="utf-8", errors="replace")
    found = re.search(rf"^{re.escape(heading)}\n\n(.*?)\n*(?=^## |\Z)", text, re.DOTALL | re.MULTILINE)
    return found[1] if found else ""


def _describe_parts(syllabus: Syllabus, parts: Sequence[str], rules: CourseRules) -> dict[str, str]:
    """The values of a template for the versions, the table of parts, and the sentences that say which are graded."""
    rows = []
    for name in parts:
        part = syllabus.parts[name]
        rows.append(f"| {name} | {part.subject} | `pytest -m {name} --check -x` |")
    return {
        "parts": "\n".join(rows),
        "graded": _describe_graded_parts(syllabus, parts, rules),
        "version": lab_version(),
        "course_python": COURSE_PYTHON.format(python=rules.python) if rules.python else "",
    }


def _describe_graded_parts(syllabus: Syllabus, handout_parts: Sequence[str], rules: CourseRules) -> str:
    """Tell students which parts are graded, where to begin, and which graded tests their handout lacks."""
    if not syllabus.in_order(rules.parts):
        return "Your course tells you which parts are graded."
    link = "[How you are graded](#how-you-are-graded)"
    sentences = [f"The tests of {syllabus.in_words(rules.parts)} are graded: see {link}."]
    first_part = handout_parts[0]
    if first_part not in rules.parts:
        sentences.append(f"Each part builds on those before it, so begin with part {first_part}.")
    graded_lab_parts = [part for part in rules.parts if part in syllabus.parts]
    missing_parts = [part for part in graded_lab_parts if part not in handout_parts]
    if missing_parts:
        sentences.append(f"The lab's tests of {syllabus.in_words(missing_parts)} are not in this handout.")
    return " ".join(sentences)
