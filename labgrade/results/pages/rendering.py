"""Fill in the pages' Jinja2 templates, which lie beside this module and escape every value."""

import functools
import re
from pathlib import Path
from urllib.parse import quote

lazy from jinja2 import Environment, FileSystemLoader, StrictUndefined  # the autograder does without it
lazy from markupsafe import Markup, escape

from labgrade.results.agenda import MessageToStudent
from labgrade.results.grades import TestGrade, could_not_be_graded, hunt_summary
from labgrade.results.texts import first_failure
from labrpc.harness.wording import counted
from labwatch import picture
from labwatch.wording import shown_seeds

FOLDER = Path(__file__).parent
STATES = {"good": "passed", "part": "in part", "bad": "failed"}  # of a test: the class in style.css, and the words


def render(template: str, **values: object) -> bytes:
    """Return a page in UTF-8."""
    return load_templates().get_template(template).render(values).encode(errors="replace")


@functools.cache
def load_templates() -> Environment:
    def keep_options_whole(text: str) -> Markup:
        """Escape a text, and mark its options. A browser would otherwise break a line between "--" and "sim"."""
        return Markup(re.sub(r"(?<!\S)-[\w-]+", r'<span class="option">\g<0></span>', str(escape(text))))

    environment = Environment(
        loader=FileSystemLoader(FOLDER),
        autoescape=True,
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        auto_reload=False,
    )
    style = (FOLDER / "style.css").read_text(encoding="utf-8")
    scripts = {name: (FOLDER / name).read_text(encoding="utf-8") for name in ("index.js", "feedback.js")}
    picture_scripts, picture_style = picture.sources()  # a picture inherits the policy of the page that opens it
    environment.globals |= {
        "STATES": STATES,
        # The only text that is not escaped. A browser accepts a style or a script only if it fits its hash.
        "style": Markup(style),
        "scripts": {name: Markup(script) for name, script in scripts.items()},
        "style_hashes": Markup(f"{picture.source_hash(style)} {picture_style}"),
        "script_hashes": Markup(" ".join([*map(picture.source_hash, scripts.values()), picture_scripts])),
    }
    environment.filters |= {
        "counted": counted,
        "could_not_be_graded": could_not_be_graded,
        "first_failure": first_failure,
        "hunt_summary": hunt_summary,
        "keep_options_whole": keep_options_whole,
        "mailto": _mailto,
        "number": "{:g}".format,
        "score": _format_score,
        "seeds": shown_seeds,
        "short": lambda test: test.removeprefix("Test"),
        "split_at_code": re.compile("`([^`]+)`").split,  # every second piece was in backticks
        "state": state,
    }
    return environment


def state(t: TestGrade) -> str:
    """One of STATES. The points alone do not tell it, because a test may be worth none."""
    has_failed = any(failure.cause != "not_run" for failure in t.failures)  # the policy may leave missing trials out
    if t.passed and not has_failed and t.score == t.max_score:
        return "good"
    return "part" if t.score else "bad"


def _format_score(score: float | None) -> str:
    return "\N{EN DASH}" if score is None else f"{score:g}"


def _mailto(message: MessageToStudent, subject: str) -> str:
    """The address of a link that opens a message in a mail program."""
    return f"mailto:{quote(','.join(message.emails), safe='@,')}?subject={quote(subject)}&body={quote(message.text)}"
