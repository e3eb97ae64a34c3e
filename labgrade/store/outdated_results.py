"""Notice that the results of a submission are outdated, because its packages or the course's tests have changed."""

import ast
import contextlib
import hashlib
from dataclasses import dataclass
from pathlib import Path

import msgspec

from labgrade.base.policy import Grading
from labgrade.base.scratch import update_file
from labgrade.submissions.submission import DOCUMENTS
from labrun.installation.own_lab import FILE_NAME
from labwatch.wording import listed

CONDITIONS = "conditions.json"


@dataclass(frozen=True)
class Conditions:
    """The things outside a submission on which its trials depend. Without any, there is no file."""

    own_tests: tuple[str, ...] = ()  # from `describe_own_tests`
    packages: tuple[str, ...] = ()  # the installed ones that it imports

    @classmethod
    def read(cls, folder: Path) -> Conditions:
        """Return the conditions under which the trials in a folder ran. Raises OSError."""
        try:
            return msgspec.json.decode((folder / CONDITIONS).read_bytes(), type=cls)
        except FileNotFoundError, msgspec.MsgspecError:
            return cls()

    def write(self, folder: Path) -> None:
        """Raises OSError."""
        if self != Conditions.read(folder):
            update_file(folder / CONDITIONS, msgspec.json.encode(self))

    def describe_change(self, now: Conditions) -> str:
        """Return "" if the results still hold. A new file of tests only adds trials."""
        old, new = (dict(file.rsplit(" ", 1) for file in each.own_tests) for each in (self, now))
        if changed := [name for name, digest in new.items() if old.get(name, digest) != digest]:
            return f"{listed(changed)} has changed"
        if installed := sorted(set(now.packages) - set(self.packages)):
            return f"{listed(installed)} has been installed"
        gone = sorted(set(self.packages) - set(now.packages))
        return f"{listed(gone)} has been uninstalled" if gone else ""


def describe_own_tests(grading: Grading) -> tuple[str, ...]:
    """The name and a digest of each file that the course's tests may need. Comments and layout of code do not count."""
    unread = FILE_NAME, grading.syllabus.piece.files[0].skeleton
    found = []
    for name, file in grading.course_files().items():
        if name in unread or file.suffix in DOCUMENTS:
            continue
        with contextlib.suppress(OSError, SyntaxError):
            content = ast.unparse(ast.parse(file.read_bytes())).encode() if file.suffix == ".py" else file.read_bytes()
            found.append(f"{name} {hashlib.sha256(content).hexdigest()}")
    return tuple(found)
