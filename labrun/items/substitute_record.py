"""The record of a trial that cannot make its own, because its process has ended or a fixture has failed."""

from __future__ import annotations

import pytest

from labrun.command_line.repeat_command import repeat_command
from labrun.command_line.settings import get_settings
from labrun.record import NodeId, Record


def substitute_record(config: pytest.Config, nodeid: str, node: NodeId, failed_setup: str | None = None) -> Record:
    """Return the record for a fixture's failure with the text `failed_setup`, or else for an ended process."""
    s = get_settings(config)
    return Record(
        nodeid=nodeid,
        test=node.test,
        trial=node.trial,
        seed=s.seeds.of(node.trial),
        mode=s.mode,
        outcome="failed",
        cause="exit" if failed_setup is None else "harness",
        message="the process ended while the test ran" if failed_setup is None else _last_line(failed_setup),
        repeat=repeat_command(config, s, node, config.rootpath / nodeid.partition("::")[0]),
    )


def _last_line(text: str) -> str:
    from labrpc.harness.wording import shown  # not above: every project loads this module

    return shown(text.strip().rpartition("\n")[2])
