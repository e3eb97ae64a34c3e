"""The options of pytest itself that printed commands keep, because they can change the solution or the outcome."""

from __future__ import annotations

import os
import shlex
from collections.abc import Iterable
from pathlib import Path

import pytest

ALREADY_IMPORTED = "ignore:Module already imported:pytest.PytestAssertRewriteWarning"
"""The lab's own filter for a second session in one process, in which pytest cannot rewrite the asserts of plugins."""

PROJECT_OPTIONS = pytest.StashKey[dict[str, bool]]()
"""The options of the project's conftest.py files, and whether each takes a value."""


def setting_words(config: pytest.Config) -> list[str]:
    """Return the options for a printed command. Those in `addopts` apply to it anyway."""
    return [*project_words(config), *given_settings(config)]


def given_settings(config: pytest.Config) -> tuple[str, ...]:
    """Return the plugins, filters for warnings and options of the project that the user has given for this run."""
    return settings_in(config, _given_words(config))


def settings_in(config: pytest.Config, words: Iterable[str]) -> tuple[str, ...]:
    """Return the same for any words of a command line."""
    takes_value = {"-p": True, "-W": True, "--pythonwarnings": True, "--runxfail": False}
    takes_value |= config.stash.get(PROJECT_OPTIONS, {})
    settings: list[str] = []
    rest = iter(words)
    for word in rest:
        if word.startswith("--"):
            name, _, value = word.partition("=")
        else:
            name, value = word[:2], word[2:]
        if name not in takes_value:
            continue
        if takes_value[name] and word == name:
            value = next(rest, "")
        if value == ALREADY_IMPORTED or (name == "-p" and value.startswith(("no:", "labrun."))):
            continue
        if not takes_value[name]:
            settings.append(word)
        else:
            settings += [f"{name}={value}"] if name.startswith("--") else [name, value]
    return tuple(settings)


def _given_words(config: pytest.Config) -> list[str]:
    return [*shlex.split(os.environ.get("PYTEST_ADDOPTS", "")), *map(str, config.invocation_params.args)]


def project_words(config: pytest.Config) -> list[str]:
    """Name the ini file, its overrides and the rootdir, unless pytest finds them by itself from the current folder."""
    here, ini = config.invocation_params.dir, config.inipath
    words = []
    if ini and (config.option.inifilename or not here.is_relative_to(ini.parent)):
        words += ["-c", relative_path(ini, here)]
    usual_root = ini.parent if ini else here
    if config.option.rootdir and config.rootpath != usual_root:
        words += ["--rootdir", relative_path(config.rootpath, here)]
    given = _given_words(config)
    for override in dict.fromkeys(config.option.override_ini or ()):
        if any(word.endswith(override) for word in given):
            words += ["-o", override]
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
