"""Notice that the results of a submission are outdated, because its files or the installed packages have changed."""

from __future__ import annotations

from labgrade.export_names import parse_name
from labgrade.graded import Graded
from labgrade.installed_packages import packages_of
from labgrade.last_attempt import last_attempt
from labgrade.safe_copy import Copy, Refused, listed
from labgrade.scratch import scratch_folder
from labgrade.submission_copy import copy_submission

CHANGED = "its files have changed"


def why_outdated(graded: Graded) -> str:
    """Compare a stored submission with the disk. Return what has changed; "" if nothing has, or its files are gone."""
    s = graded.submission
    files = s.files_on_disk()
    if s.reason or not files:
        return ""
    if parse_name(files[-1].name).late != parse_name(s.path.name).late:
        return CHANGED
    with scratch_folder() as scratch:
        copy = Copy(scratch)
        try:
            copy_submission(last_attempt(files, s.rejected).files, copy)
        except Refused:
            return CHANGED
        if copy.digest() != s.digest and [digest.hex() for digest in copy.files.values()] != [s.only_file]:
            return CHANGED
        return changed_packages(graded, s.packages, packages_of(scratch))


def changed_packages(graded: Graded, before: tuple[str, ...] | None, now: tuple[str, ...] | None) -> str:
    """Describe how the packages of a submission have changed since its trials ran; "" if they have not.

    Earlier releases did not store the packages. Their results stay, unless the solution could not be imported.
    """
    if before is None:
        failed_to_import = now and any(record.cause == "import" for record in graded.records()["trials"].values())
        before = () if failed_to_import else now
    installed, gone = (sorted(set(a or ()) - set(b or ())) for a, b in ((now, before), (before, now)))
    if installed:
        return f"{listed(installed)} has been installed"
    return f"{listed(gone)} has been uninstalled" if gone else ""
