"""A question for the staff, with the commands that answer it. While it is open, it withholds the scores it is about."""

import shlex
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from labgrade.base.program import PROGRAM
from labwatch.wording import MAX_LISTED, listed, shown_path


class Answer(NamedTuple):
    """A command that answers a question.

    In `command`, {out} stands for the grades folder, and {names} for all who are asked about. {name} is for a command
    that takes only one of them. {late} and {on_time} repeat these options for each name.
    """

    purpose: str  # such as "To count the draft"
    command: str
    argument: str = ""  # follows the command, and may have text from the user's files

    def text_for(self, names: Sequence[str], out: Path) -> str:
        quoted = list(map(shlex.quote, names))
        command = self.command.format(
            out=shlex.quote(shown_path(out)),
            names=" ".join(quoted),
            name=quoted[0] if len(quoted) == 1 else "NAME",
            late=" ".join(f"--late {name}" for name in quoted),
            on_time=" ".join(f"--on-time {name}" for name in quoted),
        )
        return f"{self.purpose}: `{PROGRAM} {command}{self.argument and ' '}{self.argument}`"


@dataclass(frozen=True)
class Question:
    """The grader prints equal questions about several submissions as one."""

    problem: str
    answers: tuple[Answer, ...] = ()
    topic: str = field(default="", compare=False)  # if `accept` answers it: that decision's value in decisions.toml
    is_for_all: bool = False  # whether `accept --lateness` answers it once for the class

    def text_for(self, names: Sequence[str], out: Path) -> str:
        """Return the question about some submissions, or without `names` about all of them."""
        answers = [answer.text_for(names, out) for answer in self.answers]
        who = "no submission has a score yet"
        if names:
            most = len(names) if any("NAME" in answer for answer in answers) else MAX_LISTED
            who = f"{listed(names, most)} {'has' if len(names) == 1 else 'have'} no score yet"
        return "\n".join([f"{who}: {self.problem}", *answers])


def pass_new_list(purpose: str) -> Answer:
    return Answer(purpose, "return {out} --roster FILE")


def grade_new_download(purpose: str) -> Answer:
    return Answer(purpose, "grade SUBMISSIONS --out {out}")


def take_back(purpose: str, id: str) -> Answer:
    return Answer(purpose, "undo {out}", id)


def pass_policy(purpose: str) -> Answer:
    return Answer(purpose, "return {out} --policy POLICY")
