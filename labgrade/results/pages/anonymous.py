"""Grades without anything that identifies a student."""

import hashlib
import re
from collections.abc import Iterable
from dataclasses import replace

from labgrade.results.grades import Grade
from labgrade.submissions.export_names import names_a_person, parse_name, without_suffix
from labrun.installation.description import Piece

FILE = re.compile(r"""[^\s'"(),:]+\.(?:py|zip|tar|gz|tgz)\b""")
KEPT_NOTICE = "The gradebook has a different grade for a student of this submission, and that grade counts."


def anonymize(grades: Iterable[Grade], piece: Piece) -> list[Grade]:
    """Number the grades in an order that depends on the submissions' content and not on their names."""
    drawn = sorted(grades, key=lambda g: hashlib.sha256(f"{g.digest}{g.name}".encode()).digest())
    width = len(str(len(drawn)))
    return [_hide(g, f"submission-{number:0{width}}", piece) for number, g in enumerate(drawn, 1)]


def _hide(g: Grade, own: str, piece: Piece) -> Grade:
    """The grade under the name `own`, without names, digests, logs, pictures, and staff notes.

    The reason why a submission could not be read may list its files, so a general sentence replaces it. General
    sentences also replace the reasons for a withheld score and a kept grade. The points stay, so that both class pages
    have the same statistics.
    """
    file = g.path.rpartition("/")[2]
    names = {g.name, g.student, g.id, without_suffix(file), without_suffix(parse_name(file).file)}
    names |= {word for word in re.split(r"\W+", f"{g.student} {g.names}") if len(word) > 2}
    personal = [name for name in names if names_a_person(name, piece)]
    found = "|".join(map(re.escape, sorted(personal, key=len, reverse=True))) or r"(?!)"
    whole_words = rf"(?<![^\W_])(?:{found})(?![^\W_])"  # an underscore separates words

    def hidden(text: str) -> str:
        if not text:  # most grades have no text, and compiling the pattern takes long
            return ""
        if text == g.reason:
            return f"no {piece.name} could be read from this submission"
        return FILE.sub(piece.usual_files[0], re.sub(whole_words, own, text, flags=re.IGNORECASE))

    tests = []
    for t in g.tests:
        failures = [
            replace(f, message=hidden(f.message), repeat=hidden(f.repeat), causes=[], code="", log="", picture="")
            for f in t.failures
        ]
        warnings = {hidden(warning): count for warning, count in t.warnings.items()}
        tests.append(replace(t, failures=failures, warnings=warnings, unchecked=list(map(hidden, t.unchecked))))
    hunted = [
        replace(
            found,
            message=hidden(found.message),
            story=hidden(found.story),
            repeat=hidden(found.repeat),
            causes=[],
        )
        for found in g.hunted
    ]
    return Grade(
        name=own,
        path="",
        score=g.score,
        max_score=g.max_score,
        final_score=g.final_score,
        max_in_class_list=g.max_in_class_list,
        late=bool(g.penalty),  # without the delay and the deadline, which may be the student's own
        penalty=g.penalty,
        late_share=g.late_share,
        withheld="a question is open" if g.withheld else "",
        kept="the gradebook's grade" if g.kept else "",
        notice=KEPT_NOTICE if g.kept else "",
        lab=g.lab,
        pythons=g.pythons,
        reason=hidden(g.reason),
        tests=tests,
        hunted=hunted,
    )
