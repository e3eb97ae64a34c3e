"""Make an editor's list of tests as true as the terminal.

Such a list shows only red or green, and a student cannot add options to a click. So a run from an editor collects every
part of a handout (collection), keeps the seeds of failures (seeds), and fails the trials that the course would fail.
The lab recognises the editor by its plugin, so that none of this depends on a settings file that a student may replace.
"""

import pytest

from labrun.session.command_line.handout import handout_folder, read_policy
from labrun.session.command_line.options import get_option, set_option

EDITOR_PLUGINS = ("vscode_pytest", "teamcity.")
"""The plugins with which VS Code and PyCharm follow a run. Only the editor can load them."""


def is_in_editor(config: pytest.Config) -> bool:
    return any(plugin.startswith(EDITOR_PLUGINS) for plugin in config.option.plugins)


def is_listing_tests(config: pytest.Config) -> bool:
    """Whether an editor collects the tests for its list. That list also has the written scenarios of the hunts."""
    return is_in_editor(config) and bool(config.option.collectonly)


def follow_policy(config: pytest.Config) -> None:
    """In an editor, add --race to --sim if the handout's policy grades with the race detector."""
    policy = read_policy() if is_in_editor(config) and get_option(config, "--sim") and handout_folder(config) else None
    if policy and policy.mode == "race":
        set_option(config, "--race", True)
