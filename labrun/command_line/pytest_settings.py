"""The options of pytest itself that printed commands keep, because they can change the solution or the outcome."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

ALREADY_IMPORTED = "ignore:Module already imported:pytest.PytestAssertRewriteWarning"
"""The lab's own filter for a second session in one process, in which pytest cannot rewrite the asserts of plugins."""


def setting_words(config: pytest.Config) -> list[str]:
    """Return the options, each followed by its value. Those in `addopts` apply anyway, and are left out."""
    option = config.option
    given = " ".join([*map(str, config.invocation_params.args), os.environ.get("PYTEST_ADDOPTS", "")])
    values = {
        "-o": option.override_ini or [],
        "-p": [plugin for plugin in option.plugins if not plugin.startswith(("no:", "labrun."))],
        "-W": [warning for warning in option.pythonwarnings or [] if warning != ALREADY_IMPORTED],
    }
    words = _project_words(config)
    for name in values:
        for value in dict.fromkeys(values[name]):
            if value in given:
                words += [name, value]
    return words


def _project_words(config: pytest.Config) -> list[str]:
    """Name the ini file and the rootdir, unless pytest finds them by itself from the current folder."""
    here, ini = config.invocation_params.dir, config.inipath
    words = []
    if ini and (config.option.inifilename or not here.is_relative_to(ini.parent)):
        words += ["-c", relative_path(ini, here)]
    usual_root = ini.parent if ini else here
    if config.option.rootdir and config.rootpath != usual_root:
        words += ["--rootdir", relative_path(config.rootpath, here)]
    return words


def timeout_words(config: pytest.Config, *, is_virtual: bool) -> list[str]:
    """Return the limit of pytest-timeout if the command line or the environment has set one that applies."""
    if not config.pluginmanager.hasplugin("timeout"):
        return []
    limit = config.option.timeout
    if is_virtual and not limit:  # then the lab turns the limit off
        return []
    if limit is None:
        limit = os.environ.get("PYTEST_TIMEOUT") or None
    return [] if limit is None else ["--timeout", f"{float(limit):g}"]


def relative_path(file: Path, folder: Path) -> str:
    """The path from a folder to a file; on Windows there is none between two drives."""
    return os.path.relpath(file, folder) if file.drive.lower() == folder.drive.lower() else str(file)
