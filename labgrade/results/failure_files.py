"""A log and a picture of each kind of failure, from the runs of a submission.

The files of a submission's process are untrusted. Logs are read without following links, and a picture's data are
copied into a page of the lab's own (labwatch.picture).
"""

from pathlib import Path

from labgrade.results.grades import Grade
from labgrade.worker.run_folder import RunFolder, opened
from labrun import HOME
from labwatch.picture import MAX_PAGE, ours

LOG = 200_000  # bytes of a log that are kept


def take_failure_files(folder: Path, g: Grade) -> dict[str, bytes]:
    """Read the files that a grade names in the `folder` of its trials. Give them short names, also in the grade."""
    files: dict[str, bytes] = {}
    for test in g.tests:
        for failure in test.failures:
            failure.log = _take(folder, failure.log, files)
            failure.picture = _take(folder, failure.picture, files, f"{g.name}, {test.test}")
    return files


def _take(folder: Path, name: str, files: dict[str, bytes], title: str = "") -> str:
    """Add a log, or a picture with a title, to `files`. Return its name there; "" if there is no such file."""
    if not name:
        return ""
    run, _, short_name = name.partition("/box/report/")
    try:
        with opened(folder, name) as file:  # this follows no link
            data = file.read(MAX_PAGE if title else LOG)
        if title:
            data = ours(data.decode(errors="replace"), title).encode()
    except OSError, ValueError:
        return ""
    plan = RunFolder(folder / run).plan()
    for own in (plan.copy if plan else "", f"{folder}/{run}/box/report", str(HOME)):  # they mean nothing to a student
        data = data.replace(f"{own}/".encode(), b"") if own else data
    files[short_name] = data
    return short_name
