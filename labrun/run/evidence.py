"""Turn a trial's error, places and warnings into parts of the Evidence that the detectors read (labwatch.findings)."""

import re
from collections.abc import Iterable, Iterator
from itertools import islice
from pathlib import PurePath
from typing import Any
from warnings import WarningMessage

from labrpc.harness.failures import describe_exception, servers_of
from labrun.record import cause_of, message_of
from labwatch.source import Complaint, Line, Raised, Source
from labwatch.source.lines import Span
from labwatch.stacks.threads import is_of_program

REMOTE_FRAME = re.compile(r'^  File "(.+)", line (\d{1,9}), in ([\w<>]{1,80})$', re.MULTILINE)
CAUSES_WITH_FACTS = ("lab", "died", "paper", "duty", "deadlock")


def has_facts(error: BaseException | None) -> bool:
    """Whether a recording can explain what a test raised. None stands for a trial that has passed."""
    if error is None:
        return True
    if isinstance(error, RecursionError) or isinstance(error.__cause__, RecursionError):
        return False  # the recording's hooks would need room on the full stack
    return cause_of(error) in CAUSES_WITH_FACTS


# --- the watchers' findings, with lines of the indexed source ---


def line_at(place: Any, source: Source) -> Line:
    """Return the line of a Place, or of the file, line number and function that an isolated server has sent."""
    if isinstance(place, tuple | list):
        return source.line(*place)
    return source.line(place.file, place.line, place.function)


def complaints_of_labgob(warnings: Iterable[WarningMessage], source: Source) -> list[Complaint]:
    complaints = []
    for warning in warnings:
        message = warning.message
        if type(message).__name__ != "LabgobWarning":  # each simulated world has its own copy of the class
            continue
        kind = getattr(message, "kind", "")
        cls = getattr(message, "cls", "")
        field = getattr(message, "field", "")
        complaints.append(Complaint(kind, cls, field, source.line(warning.filename, warning.lineno)))
    return complaints


# --- the error ---


def describe_error(failure: BaseException, source: Source) -> Raised:
    """Describe what a test raised. If a thread's exception has ended the trial, the lines are that exception's."""
    exception = failure
    if getattr(failure, "cause", "") == "died" and failure.__cause__ is not None:
        exception = failure.__cause__

    frames = tuple(_frames_of(exception, source))[::-1]
    remote_place = getattr(exception, "remote_place", "")
    return Raised(
        describe_exception(exception),
        frames[0][0] if frames else None,
        _remote_frames(str(exception), remote_place, source) if remote_place else frames,
        message_of(failure),
        servers_of(failure),
        _stack_of_endless_loop(failure, source),
        remote_place,
        is_broken_rule=cause_of(failure) == "paper",
    )


def _stack_of_endless_loop(failure: BaseException, source: Source) -> tuple[Line, ...]:
    """If the lab has stopped a thread that computed for seconds, return the solution's lines on its stack."""
    if cause_of(failure) != "spin":
        return ()
    lines = [source.line(*place) for place in getattr(failure, "stack", ())]
    return tuple(line for line in lines if source.has_file(line.file))


def _remote_frames(traceback: str, innermost: str, source: Source) -> tuple[tuple[Line, Span], ...]:
    """Read the lines in the text of an isolated server's traceback. A sandbox has the files in another folder."""
    frames: list[tuple[Line, Span]] = []
    place = ""
    for path, number, function in REMOTE_FRAME.findall(traceback.rpartition("Traceback (most recent call last)")[2]):
        place = f"{PurePath(path).name}:{number}"
        lines = (source.line(file, int(number), function) for file in source.paths)
        if line := next((line for line in lines if path.endswith(f"/{line.name}")), None):
            frames.insert(0, (line, (0, 0, 0, 0)))
    return tuple(frames) if innermost.endswith(place) else ()  # otherwise the text has lost its end


def _frames_of(exception: BaseException, source: Source) -> Iterator[tuple[Line, Span]]:
    """Yield the lines of a traceback without the lab's own, each with the expression that it was evaluating."""
    traceback = exception.__traceback__
    while traceback is not None:
        code = traceback.tb_frame.f_code
        if is_of_program(traceback.tb_frame):
            positions = islice(code.co_positions(), max(0, traceback.tb_lasti) // 2, None)
            first, last, column, end = next(positions, (0, 0, 0, 0))
            span = first or 0, column or 0, last or 0, end or 0
            yield source.line(code.co_filename, traceback.tb_lineno, code.co_name), span
        traceback = traceback.tb_next
