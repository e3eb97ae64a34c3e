"""The command `undo`: take back a download, a class list, or an upload that nobody has imported."""

import argparse
import shlex

from labgrade.base.errors import GradingError
from labgrade.base.program import PROGRAM
from labgrade.commands.folder import for_changing, save_and_publish
from labgrade.results.input_table import list_inputs
from labgrade.store.course import Course
from labgrade.store.decisions import Undo
from labwatch.wording import one_line, shown_path


def undo(options: argparse.Namespace) -> None:
    with for_changing(options.out) as folder:
        out = shlex.quote(shown_path(folder.out))
        texts = {row.id: row.text for row in list_inputs(folder)}
        for id in options.ids:
            if id not in texts:
                raise GradingError(
                    f"there is no input or upload {one_line(id)}: `{PROGRAM} status {out}` lists their IDs"
                )
            if id not in folder.decisions.undone:
                folder.decisions.add(Undo(id))
        course = Course(folder)
        if not course.counting:
            raise GradingError(f"no submission would be left: `grade` the right download first, or delete {out}")
        save_and_publish(course, [f"took back {texts[id]}" for id in options.ids], about=())
