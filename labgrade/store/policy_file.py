"""Notice that the file of a folder's policy has an edit which no command has applied."""

import json
import os
import shlex
from collections.abc import Mapping
from pathlib import Path

from labgrade.base import policy
from labgrade.base.errors import GradingError
from labgrade.base.paths import BUILT_IN_POLICIES
from labgrade.base.program import PROGRAM
from labgrade.store.grades_folder import FolderSettings, PolicyFile
from labwatch.wording import listed, shown_path, whole_path

FIXED_KEYS = {"seed", "mode", "timeout", "memory", "give_up", "paper"}  # Grading.fixed_settings
ADDED_UP = {"points", "tests"}  # keys whose options add to the policy's value


def describe_source(
    file: Path | None, options: Mapping[str, list[str]], before: PolicyFile | None
) -> PolicyFile | None:
    """Describe the policy and the options of `grade`. As in the settings, a file drops the earlier options."""
    if file:
        can_change = file.is_file() and file not in BUILT_IN_POLICIES.values()  # a pipe cannot be read again
        return PolicyFile(os.path.abspath(file), _values(file), dict(options)) if can_change else None
    if before is None:
        return None
    merged = {**before.options, **options}
    for key in before.options.keys() & options.keys() & ADDED_UP:
        merged[key] = list(dict.fromkeys([*before.options[key], *options[key]]))
    return PolicyFile(before.path, before.values, merged)


def note_on_edited_policy(settings: FolderSettings, out: Path) -> str:
    """Return "" if the file is gone, or has the applied values."""
    source = settings.policy_file
    if source is None or not os.path.isfile(source.path):
        return ""
    file = Path(source.path)
    try:
        now = _values(file)
    except GradingError as e:
        return f"the scores are based on an earlier version of the policy. {e}"
    changed = {key for key in now | source.values if now.get(key) != source.values.get(key)}
    changed -= source.options.keys() - ADDED_UP
    if not changed:
        return ""
    folder = ["--out", shown_path(out)] if changed.isdisjoint(FIXED_KEYS) else ["SUBMISSIONS", "--out", "NEW_FOLDER"]
    options = [argument for of_key in source.options.values() for argument in of_key]
    command = shlex.join(["grade", *folder, "--policy", shown_path(file), *options])
    return (
        f"{whole_path(shown_path(file))} has changed ({listed(sorted(changed))}), and the scores are still based on "
        f"its earlier version. To apply the change: `{PROGRAM} {command}`"
    )


def _values(file: Path) -> dict[str, str]:
    """Comments and layout do not count. Raises GradingError."""
    return {key: json.dumps(value, sort_keys=True, default=str) for key, value in policy.read_table(file).items()}
