"""The settings with which an editor, ripgrep and GitHub show a student her own files, and not the lab's tools."""

import json
import re
from collections.abc import Sequence
from pathlib import Path

from labgrade.base.scratch import replace_file
from labrun.installation.lab_files import MANIFEST, TOOLS

TOOL_FOLDERS = ("labrun", "labsim", "labwatch", "*/_harness")  # patterns for a handout of this project's labs
GENERATED = ("**/__pycache__", "**/*.egg-info", ".pytest_cache", MANIFEST)
LAUNCH = ".vscode/launch.json"
DEBUG_TEST = "debug-test"  # VS Code's name for the purpose of the configuration that "Debug Test" uses


def write_editor_settings(handout: Path, parts: Sequence[str], *, is_own_lab: bool) -> None:
    """Write the settings, unless the handout has such a file already. Raises OSError."""
    tools = (TOOLS,) if is_own_lab else TOOL_FOLDERS
    files = {
        ".vscode/settings.json": _to_json(_vscode_settings(tools)),
        LAUNCH: _to_json(_vscode_launch(tools, parts)),
        ".ignore": "# ripgrep skips the lab's tools. To search them too, pass --no-ignore-dot.\n"
        + "".join(f"/{folder}/\n" for folder in tools),
        ".gitattributes": "# GitHub folds the lab's tools in diffs.\n"
        + "".join(f"/{folder}/** linguist-generated\n" for folder in tools),
    }
    for name, text in files.items():
        file = handout / name
        if not file.exists():
            file.parent.mkdir(exist_ok=True)
            file.write_text(text, encoding="utf-8")


def add_debug_test(handout: Path, *, is_own_lab: bool) -> list[str]:
    """Add the configuration for "Debug Test" to a launch.json of the student's own, and say so. Raises OSError.

    The file may have comments, so this function edits its text.
    """
    file = handout / LAUNCH
    if file.is_symlink() or file.parent.is_symlink() or not file.is_file():
        return []
    text = file.read_bytes()
    start = re.search(rb'^[^/\n]*"configurations"\s*:\s*\[', text, re.MULTILINE)
    if start is None or DEBUG_TEST.encode() in text:
        return []
    before, after = text[: start.end()], text[start.end() :]
    configuration = json.dumps(_debug_test((TOOLS,) if is_own_lab else TOOL_FOLDERS))
    comma = "" if after.lstrip().startswith(b"]") else ","
    replace_file(file, before + f"\n    {configuration}{comma}".encode() + after)
    return [f'added the configuration for "Debug Test" to {LAUNCH}']


def _vscode_settings(tools: Sequence[str]) -> dict[str, object]:
    return {
        "python.testing.pytestEnabled": True,
        "python.testing.pytestArgs": ["--sim"],
        "files.exclude": dict.fromkeys([*tools, *GENERATED], True),  # searches inherit this setting
    }


def _vscode_launch(tools: Sequence[str], parts: Sequence[str]) -> dict[str, object]:
    shared = {**_debugger(tools), "module": "pytest"}
    of_parts = [{"name": f"Part {part}", **shared, "args": ["-m", part, "--sim", "--seed", "1"]} for part in parts]
    repeat = {"name": "Repeat a failure", **shared, "args": "${input:options}"}
    return {
        "version": "0.2.0",
        "configurations": [*of_parts, repeat, _debug_test(tools)],
        "inputs": [
            {
                "id": "options",
                "type": "promptString",
                "description": 'The command under "repeat with", without the word pytest',
                "default": f"-m {parts[0]} --sim --seed 1",
            }
        ],
    }


def _debug_test(tools: Sequence[str]) -> dict[str, object]:
    """VS Code adds the program and its arguments. F5 cannot start this configuration, so its menu hides it."""
    return {"name": "Debug Test", **_debugger(tools), "purpose": [DEBUG_TEST], "presentation": {"hidden": True}}


def _debugger(tools: Sequence[str]) -> dict[str, object]:
    return {
        "type": "debugpy",
        "request": "launch",
        "cwd": "${workspaceFolder}",
        "console": "integratedTerminal",
        # Stepping passes over the simulated locks and the clock, as it does over Python's own.
        "rules": [{"path": f"**/{folder.removeprefix('*/')}/**", "include": False} for folder in tools],
    }


def _to_json(settings: dict[str, object]) -> str:
    return json.dumps(settings, indent=2) + "\n"
