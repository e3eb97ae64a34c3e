"""Play or repeat terms with the grader in the current folder, and write their outcomes to a file.

The outcomes are pickles that only this tool writes and reads.
"""

import contextlib
import pickle
import random
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path

import pytest

from support.course.attempts_term import Term
from support.course.recorded_course import RecordedCourse, speed_up_grader

from .outcomes import Outcome


def play(seeds: Sequence[int], events: Sequence[str], file: str) -> None:
    outcomes = []
    for seed in seeds:
        with _new_course(random.Random(seed)) as course:
            term = Term(course, seed, events)
            mistakes = term.play()
            outcomes.append(Outcome(course.steps, course.results, course.transcript, term.setting, mistakes))
    Path(file).write_bytes(pickle.dumps(outcomes))


def repeat(played: str, file: str) -> None:
    """The files get their true modification times, on which no outcome may depend."""
    outcomes = []
    for outcome in pickle.loads(Path(played).read_bytes()):
        with _new_course() as course:
            course.repeat(outcome.steps)
            outcomes.append(Outcome(course.steps, course.results, course.transcript))
    Path(file).write_bytes(pickle.dumps(outcomes))


@contextlib.contextmanager
def _new_course(times: random.Random | None = None) -> Iterator[RecordedCourse]:
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder), pytest.MonkeyPatch.context() as patch:
        speed_up_grader(patch)
        yield RecordedCourse(patch, times)
