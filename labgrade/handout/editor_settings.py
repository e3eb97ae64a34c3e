"""The settings with which an editor, ripgrep and GitHub show a student her own files, and not the lab's tools."""

from __future__ import annotations

import json
from collections.abc import Sequence
from pathlib import Path

from labrun.lab_files import MANIFEST, TOOLS

TOOL_FOLDERS = ("labrun", "labsim", "labwatch", "*/_harness")  # patterns for a handout of this project's labs
GENERATED = ("**/__pycache__", "**/*.egg-info", ".pytest_cache", MANIFEST)


def write_editor_settings(handout: Path, parts: Sequence[str], *, is_own_lab: bool) -> None:
    """Write the settings, unless the handout has such a file already. Raises OSError."""
    tools = (TOOLS,) if is_own_lab else TOOL_FOLDERS
    files = {
        ".vscode/settings.json": _to_json(_vscode_settings(tools)),
        ".vscode/launch.json": _to_json(_vscode_launch(tools, parts)),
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


def _vscode_settings(tools: Sequence[str]) -> dict[str, object]:
    return {
        "python.testing.pytestEnabled": True,
        "python.testing.pytestArgs": ["--sim"],
        "files.exclude": dict.fromkeys([*tools, *GENERATED], True),  # searches inherit this setting
    }


def _vscode_launch(tools: Sequence[str], parts: Sequence[str]) -> dict[str, object]:
    shared = {
        "type": "debugpy",
        "request": "launch",
        "module": "pytest",
        "cwd": "${workspaceFolder}",
        "console": "integratedTerminal",
        # Stepping passes over the simulated locks and the clock, as it does over Python's own.
        "rules": [{"path": f"**/{folder.removeprefix('*/')}/**", "include": False} for folder in tools],
    }
    of_parts = [{"name": f"Part {part}", **shared, "args": ["-m", part, "--sim", "--seed", "1"]} for part in parts]
    return {
        "version": "0.2.0",
        "configurations": [*of_parts, {"name": "Repeat a failure", **shared, "args": "${input:options}"}],
        "inputs": [
            {
                "id": "options",
                "type": "promptString",
                "description": 'The command under "repeat with", without the word pytest',
                "default": f"-m {parts[0]} --sim --seed 1",
            }
        ],
    }


def _to_json(settings: dict[str, object]) -> str:
    return json.dumps(settings, indent=2) + "\n"
