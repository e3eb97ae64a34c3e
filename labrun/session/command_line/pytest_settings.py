"""The options of pytest itself that printed commands keep, because they can change the solution or the outcome."""

import argparse
import os
import shlex
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import pytest

from labrun.installation import pytest_internals
from labrun.session.command_line.editor import EDITOR_PLUGINS

ALREADY_IMPORTED = "ignore:Module already imported:pytest.PytestAssertRewriteWarning"
"""The lab's own filter for a second session in one process, in which pytest cannot rewrite the asserts of plugins."""

PROJECT_OPTIONS = pytest.StashKey[set[str]]()
"""The options of the project's conftest.py files."""


def setting_words(config: pytest.Config) -> list[str]:
    """Return the options for a printed command. Those in `addopts` apply to it anyway."""
    return [*project_words(config), *given_settings(config)]


def given_settings(config: pytest.Config) -> tuple[str, ...]:
    """Return the plugins, filters for warnings and options of the project that the user has given for this run."""
    return settings_in(config, _given_words(config))


def settings_in(config: pytest.Config, words: Iterable[str]) -> tuple[str, ...]:
    """Return the same for any words of a command line."""
    kept = {"-p", "-W", "--pythonwarnings", "--runxfail", *config.stash.get(PROJECT_OPTIONS, ())}
    parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
    for name, nargs in pytest_internals.options_of(config).items():
        if name in kept or not name.startswith("--"):  # short options can share a word, as in -qW
            parser.add_argument(name, nargs=nargs, action=_KeepWords, dest="given")
    parsed, _ = parser.parse_known_args(list(words), argparse.Namespace(given=[]))
    settings: list[str] = []
    for name, value in parsed.given:
        if name not in kept or value == ALREADY_IMPORTED:
            continue
        if name == "-p" and value.startswith(("no:", "labrun.", *EDITOR_PLUGINS)):
            continue
        if not isinstance(value, str):
            settings += [name, *(value or ())]
        elif name.startswith("--"):
            settings.append(f"{name}={value}")
        else:
            settings += [name, value]
    return tuple(settings)


def split_options(settings: Iterable[str]) -> list[list[str]]:
    """Split a result of `settings_in` into the words of each option."""
    options: list[list[str]] = []
    for word in settings:
        if word.startswith("-"):
            options.append([])
        options[-1].append(word)
    return options


class _KeepWords(argparse.Action):
    """Keeps an option as it was written. pytest has only the converted values, which may have no such form."""

    def __call__(self, parser: Any, namespace: Any, values: Any, option_string: str | None = None) -> None:
        namespace.given.append((option_string, values))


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
