"""Update a student's handout to a newer lab.

The manifest stores the lab's version, the rules of grading and a digest of each file. An update uses it to recognise
files that the student has not changed. It replaces these, or removes them if the new lab lacks them. The student's own
files stay, and the new version of a changed file is written beside it as `NAME.new`. The files of the solution always
belong to the student.

The student controls the folder and its manifest, and the staff may run the update. So an update follows no link and no
path of the manifest to change something outside the folder.

An update replaces a link to a file, and not the link's target. If it would have to write into a linked folder
elsewhere, it stops before the first change.
"""

import hashlib
import json
import os
import shutil
from collections.abc import Collection
from pathlib import Path
from typing import Any

from labgrade.base.errors import GradingError
from labgrade.base.scratch import replace_file
from labgrade.handout.lab_copy import TEMPLATES
from labrun.installation.lab_files import install_command
from labrun.installation.version import OLDEST_PYTHON, lab_version
from labwatch.wording import listed


def read_manifest(folder: Path, name: str) -> dict[str, Any]:
    """Read the manifest of a student's folder. Version 1.0 wrote none, so templates/ has one for it."""
    manifest, labgrade = folder / name, folder / "labgrade"
    if not manifest.exists() and (labgrade / "plugin.py").exists() and not (labgrade / "__main__.py").exists():
        manifest = TEMPLATES / "first_release.json"
    if not manifest.is_file():
        advice = "--update needs a folder made by handout; for a lab of your own, add --lab"
        raise GradingError(f"there is no file {manifest}: {advice}")
    return dict(json.loads(manifest.read_text()))


def merge(new: Path, old: Path, manifest: str, stored: dict[str, Any], protected: Collection[str]) -> list[str]:
    """Update the folder `old` with the files of `new`. `manifest` is the path of the manifest in both.

    `stored` is the manifest of `old`. Existing `protected` files are neither replaced nor removed.

    Raises OSError, and GradingError before any change if a file would be written outside `old`.
    """
    before, version = dict(stored["files"]), str(stored["lab"])
    files = [str(path.relative_to(new)) for path in sorted(new.rglob("*")) if path.is_file()]
    new_manifest = read_manifest(new, manifest)
    untouched = {manifest, *(name for name in protected if os.path.lexists(old / name))}
    outdated = [name for name in files if name not in untouched and not _has_digest(old / name, digest_of(new / name))]
    for name in (*outdated, manifest):
        if not _lies_in(old, name):
            raise GradingError(
                f"{(old / name).parent} links to a location outside {old}, so nothing was updated: replace the link "
                "with a copy of its folder"
            )
    updated, removed, kept = [], [], []
    for name in outdated:
        if not (old / name).exists() or is_unchanged(old, name, before):
            (old / name).parent.mkdir(parents=True, exist_ok=True)
            replace_file(old / name, (new / name).read_bytes())
            updated.append(name)
        else:
            beside, ours = f"{name}.new", (before.get(name), digest_of(new / name))
            while (old / beside).exists() and not _has_digest(old / beside, *ours):  # the student has changed it, too
                beside += ".new"
            replace_file(old / beside, (new / name).read_bytes())
            kept.append(beside)
    for name in sorted(before.keys() - set(files)):
        if not _lies_in(old, name):
            continue
        if name in protected:
            new_manifest["files"][name] = before[name]
        elif is_unchanged(old, name, before):
            (old / name).unlink()
            removed.append(name)
            _remove_empty_folders((old / name).parent.resolve(), old.resolve())
        elif name.startswith("tests/test_") and (old / name).is_file():  # the next update must keep its helpers, too
            new_manifest["files"][name] = before[name]
    # Last, because the old one is needed to repeat an interrupted update
    replace_file(old / manifest, json.dumps(new_manifest, indent=1).encode())
    changes = {"updated": updated, "removed": removed, "changed by the student, so the new version is in": kept}
    lines = [f"{what}: {listed(names)}" for what, names in changes.items() if names]
    if "pyproject.toml" in updated:
        lines.append(f"install it again, in its folder, with Python {OLDEST_PYTHON} or newer: {install_command()}")
    change = f"still lab {version}" if version == lab_version() else f"from lab {version} to {lab_version()}"
    return [f"{old}: {change}", *(lines or ["nothing has changed"])]


def _lies_in(folder: Path, name: str) -> bool:
    """Whether a path stays in a folder. Its last part may be any link, because an update changes only the link."""
    parent = Path(os.path.realpath((folder / name).parent))
    return parent.is_relative_to(folder.resolve())


def _has_digest(file: Path, *digests: str | None) -> bool:
    return file.is_file() and digest_of(file) in digests


def _remove_empty_folders(folder: Path, top: Path) -> None:
    """Remove a folder that has nothing but Python's cache, and then the folders below `top` that become empty."""
    while top in folder.parents and all(path.name == "__pycache__" for path in folder.iterdir()):
        shutil.rmtree(folder)
        folder = folder.parent


def is_unchanged(folder: Path, name: str, before: dict[str, str]) -> bool:
    """Whether a student's folder has the file `name` as it was handed out."""
    file = folder / name
    # Earlier releases stored the digest of a file with the line ends of Windows as it was
    return file.is_file() and before.get(name) in (digest_of(file), hashlib.sha256(file.read_bytes()).hexdigest())


def digest_of(file: Path) -> str:
    """A digest of a file's content. Git may have given a text the line ends of Windows, which is no change."""
    content = file.read_bytes()
    is_text = b"\0" not in content
    return hashlib.sha256(content.replace(b"\r\n", b"\n") if is_text else content).hexdigest()
