"""The handout in which pytest runs: its folder, its files, and the grading policy that it tells its students."""

import functools
import json
from dataclasses import replace
from pathlib import Path

import msgspec
import pytest

from labrun.installation.description import Lab
from labrun.installation.lab_files import HOME, MANIFEST
from labrun.installation.labs import LABS, with_parts
from labrun.record import PaperRules
lazy from labrun.installation.version import digest_of_text
lazy from labrun.report.scoring import DEFAULT_PAPER, Policy
lazy from labrun.solution.in_folder import Folder, TooMuchSource
lazy from labrun.solution.parsed_file import ParsedFile


def handout_folder(config: pytest.Config) -> Path | None:
    """Return the folder of the project that pytest runs in, if that project is a handout or contains one."""
    folder = config.rootpath.resolve()  # an editor may name it through a link
    return folder if HOME.is_relative_to(folder) and (HOME / MANIFEST).exists() else None


def later_labs() -> list[Lab]:
    """Return the labs after the first one whose tests this copy has."""
    return [lab for lab in LABS[1:] if (lab.tests / lab.parts[0].file).exists()]


@functools.cache
def is_begun(lab: Lab) -> bool:
    """Whether the student has changed the code of a later lab's skeleton in this handout."""
    main = HOME / lab.subject.main_file
    try:
        return not Folder.on_disk(main.parent).is_unchanged(lab.subject, main.name)
    except TooMuchSource, OSError:  # its trials report this
        return True


def read_policy() -> Policy | None:
    """Return the policy of this handout; None if there is no handout, or if it was made without a policy."""
    try:
        policy = msgspec.convert(json.loads((HOME / MANIFEST).read_bytes())["grading"]["policy"], Policy)
    except OSError, ValueError, KeyError, TypeError:
        return None
    return replace(policy, parts=with_parts(policy.points, policy.parts))


def default_paper() -> PaperRules:
    """Return the setting for the paper's rules if no option chooses one. A handout judges as its course does."""
    policy = read_policy()
    return policy.paper if policy else DEFAULT_PAPER


def digests_of_apis(packages: Path) -> dict[str, str]:
    """Return a digest of the code of each lab's api.py in a folder."""
    names = [f"{lab.package}/api.py" for lab in LABS]
    return {name: _code_digest(packages / name) for name in names if (packages / name).is_file()}


def refuse_changed_api() -> None:
    """Raise pytest.UsageError if the code of an api.py has changed, because the grader would ignore the change."""
    try:
        manifest = json.loads((HOME / MANIFEST).read_bytes())
        edited = [name for name in manifest["apis"] if digest_of_text(HOME / name) != manifest["files"][name]]
    except OSError, ValueError, KeyError, TypeError:
        return
    for name in edited:
        if _code_digest(HOME / name) != manifest["apis"][name]:
            raise pytest.UsageError(
                f"the code of {name} has been changed, but the grader uses the lab's own copy: undo the change, or "
                "download the file from your course again. To add a field to one of its classes, write a subclass in "
                "your own file (see docs/from-go.md)"
            )


def _code_digest(file: Path) -> str:
    return ParsedFile.of(file.read_bytes()).code_digest


def is_optional(test: str, lab: Lab, policy: Policy | None) -> bool:
    """Whether a test is a challenge to which the policy gives no points."""
    return test in lab.optional_tests and not (policy and test in policy.points)
