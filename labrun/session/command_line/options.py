"""The lab's command line options.

The plugin is loaded in every project of its environment. So the options are added after those of all other plugins and
conftest.py files, and a name that is taken already is left to its owner.
"""

import argparse
import math
from typing import Any, get_args

import pytest

from labrun.hunt.amount import Amount
from labrun.installation import own_lab, pytest_internals
from labrun.installation.lab_files import has_references
from labrun.installation.labs import LABS, PIECES
from labrun.record import PaperRules
from labrun.session.command_line.handout import default_paper, later_labs

RACE_SHARE = 0.02  # finds nearly all races within twenty seeds, and costs little time


def parse_count(text: str) -> int:
    if not text.isascii() or not text.isdigit() or int(text) < 1:
        raise pytest.UsageError(f"--trials takes a whole number of at least 1, not {text!r}")
    return int(text)


def _parse_seed(text: str) -> int | str:
    if text in ("last", "failed"):
        return text
    if not (text.isascii() and text.isdigit()):
        raise pytest.UsageError(f"--seed takes a whole number, 'last' or 'failed', not {text!r}")
    return int(text)


def _parse_share(text: str) -> float:
    try:
        share = float(text)
    except ValueError:
        share = -1
    if not 0 <= share <= 1:
        raise pytest.UsageError(f"--race-share takes a number from 0 to 1, not {text!r}")
    return share


def parse_fields(text: str) -> tuple[str, ...]:
    """Read the value of --watch: names of fields, with or without `self.`, separated by commas."""
    names = tuple(name.strip().removeprefix("self.") for name in text.strip(", ").split(","))
    for name in names:
        if not all(step.isidentifier() for step in name.split(".")):
            raise pytest.UsageError(
                f"--watch takes names of fields without indices, such as votedFor,log.entries, not {name!r}"
            )
    return names


DEFAULT_AMOUNT = "30"
MAX_CHECK = 600  # s, if --check has no value
MAX_CHECK_WITH_MISTAKES = 120  # s, once such a check has found a mistake
DEFAULTS_IF_ALONE = {"--hunt": DEFAULT_AMOUNT, "--check": ""}
"""The options whose value may be omitted."""


def _parse_seconds(text: str) -> float:
    """Read the value of --check. Without one, the user sets no limit."""
    if not text:
        return math.inf
    amount = Amount.parse(text)
    if amount is None or amount.seconds is None:
        raise pytest.UsageError(f"--check takes a number of seconds, as in --check 300, not {text!r}")
    return amount.seconds


def parse_amount(text: str) -> Amount:
    amount = Amount.parse(text)
    if amount is None:
        raise pytest.UsageError(f"--hunt takes seconds (60) or a number of walks (500x), not {text!r}")
    return amount


TRIALS_HELP = "run each lab test N times, each time with a different seed"
PAPER_HELP = "fail a test if the solution's messages break a rule of the Raft paper, such as one vote per term"
PAPER_RULES_HELP = (
    "how to treat a violation of the Raft paper's rules in a trial that otherwise passes: 'off' ignores it, 'warn' "
    "prints a warning, 'safety' also fails the trial if it does harm, and 'fail' always does, like --paper"
)
FLAG: dict[str, Any] = {"action": "store_true"}

OPTIONS: dict[str, dict[str, Any]] = {
    **{piece.option: {"metavar": "PATH", "help": piece.help} for piece in PIECES},
    own_lab.OPTION: {"metavar": "PATH", "help": own_lab.HELP},
    "--check": {
        "metavar": "SECONDS",
        "nargs": "?",
        "const": "",
        "type": _parse_seconds,
        "help": "check whether your solution is done: run the scenarios and the tests in every mode, on all cores, and "
        "print each mistake when it is found. With -x, stop at the first one. SECONDS sets a time limit (default: "
        f"{MAX_CHECK}), and any time that is left goes to further trials",
    },
    "--trials": {"metavar": "N", "type": parse_count, "help": f"{TRIALS_HELP} (default: the 'trials' ini setting)"},
    "--seed": {
        "metavar": "S",
        "type": _parse_seed,
        "help": "use seed S for the first trial, S+1 for the second, and so on. 'last' reuses the previous run's "
        "seed, and 'failed' reruns the trials that failed in the previous run (default: a random seed)",
    },
    "--sim": {**FLAG, "help": "run lab tests in virtual time: fast, and repeatable with the same seed"},
    "--sim-check": {
        **FLAG,
        "help": "check that runs are deterministic: run each lab test twice in virtual time, in separate processes, "
        "and fail if any event differs",
    },
    "--isolate": {**FLAG, "help": "run each server in its own process, as the grader does; can be combined with --sim"},
    "--race": {**FLAG, "help": "run lab tests in virtual time, and fail if the solution has a data race"},
    "--race-share": {
        "metavar": "P",
        "type": _parse_share,
        "help": f"with --race: the probability of a thread switch at each variable access (default: {RACE_SHARE})",
    },
    "--schedule": {
        "choices": ("random", "pct"),
        "help": "how to choose the next thread in virtual time: 'random' chooses uniformly; 'pct' uses priorities "
        "that rarely change, which finds some rare bugs sooner (default: random)",
    },
    "--paper": {
        **FLAG,
        "help": f"{PAPER_HELP}. By default, only harm fails a test, as when two servers say that they lead one term",
    },
    "--paper-rules": {
        "choices": get_args(PaperRules),
        "help": f"{PAPER_RULES_HELP} (default: the setting in a handout's policy, or safety)",
    },
    "--inspect": {
        **FLAG,
        "help": "record the servers' fields in virtual time, and report each change that violates the protocol (a "
        "'wrong step') with its source line. Works with lab tests and with --hunt, and does not affect "
        "whether a test passes",
    },
    "--columns": {**FLAG, "help": "for a failed test, show messages, roles and output with one column per server"},
    "--watch": {
        "metavar": "FIELD,...",
        "help": "with --sim: print each change to these fields of your servers, with its source line. The "
        "changes also appear in --columns. Use dots for nested fields, as in log.entries",
    },
    "--which-half": {
        **FLAG,
        "help": "for labs 3 and 4: find out whether your Raft or your service causes a failure. Reruns a failed "
        "test with one of your components at a time, and reference solutions for the rest",
    },
    "--hunt": {
        "metavar": "LIMIT",
        "nargs": "?",
        "const": DEFAULT_AMOUNT,
        "help": "instead of the lab's tests, run the checklist of written scenarios and then random walks, in virtual "
        "time. '--hunt 500' runs for 500 seconds; '--hunt 500x' runs the whole checklist and 500 walks (default: "
        f"{DEFAULT_AMOUNT} seconds). -k selects scenarios by their names. Implies --paper",
    },
    "--ignore-rules": {
        "metavar": "RULES",
        "help": "let a run continue past these broken rules of the paper, to show a later mistake. --check prints "
        "this option where a command needs it, as in '--ignore-rules two-votes,older-term'",
    },
    "--picture": {
        **FLAG,
        "help": "open a timeline of the first failed test in the browser. If all tests pass, show the first test",
    },
    "--report": {
        "metavar": "DIR",
        "help": "create the folder DIR, and write results.json and the logs and pictures of failures to it (see "
        "python -m pydoc labrun.report)",
    },
}

EVERYDAY_OPTIONS = ("--check", "--sim", "--seed", "--picture", "--hunt")
"""The options that students need. `pytest --help` shows them first, in this order."""

TAKEN_NAMES = pytest.StashKey[list[str]]()
"""The options that belong to another plugin or a conftest.py."""


def add_options(config: pytest.Config, parser: pytest.Parser) -> None:
    """Add the options whose names are free, after all other plugins and conftest.py files have added theirs."""
    taken = pytest_internals.option_names(parser)
    everyday = pytest_internals.first_group(parser, "everyday lab", "the lab: everyday options; -m PART selects a part")
    others = parser.getgroup("lab", "the lab: more options")
    helps = _helps_in_this_copy() if config.known_args_namespace.help else {}
    for name in dict.fromkeys([*EVERYDAY_OPTIONS, *OPTIONS]):
        if name not in taken:
            attributes = OPTIONS[name] | {"help": helps[name]} if name in helps else OPTIONS[name]
            (everyday if name in EVERYDAY_OPTIONS else others).addoption(name, dest=_dest(name), **attributes)
    config.stash[TAKEN_NAMES] = [name for name in OPTIONS if name in taken]
    if pytest_internals.is_integer_setting(config, "trials") and not pytest_internals.has_ini_setting(parser, "trials"):
        parser.addini("trials", TRIALS_HELP, type="int")
    pieces = [(p.setting, f"default for {p.option}, relative to the ini file", "") for p in PIECES if p.setting]
    for ini, about, default in (*pieces, ("trials", TRIALS_HELP, "1")):
        if not pytest_internals.has_ini_setting(parser, ini):
            parser.addini(ini, about, default=default)
    is_in_lab = (config.rootpath / "labrun").is_dir()  # the lab's own ini file contains `timeout`
    if is_in_lab and not pytest_internals.has_ini_setting(parser, "timeout"):
        parser.addini("timeout", "has no effect, because pytest-timeout is not loaded", default="")


def _helps_in_this_copy() -> dict[str, str]:
    """Return the help texts that differ in a handout. It hides the options that need a missing lab or a reference."""
    helps = {lab.subject.option: argparse.SUPPRESS for lab in LABS[1:] if lab not in later_labs()}
    if has_references():
        return helps
    for piece in PIECES:
        helps.setdefault(piece.option, f"test another {piece.name} than the one in {piece.default}")
    helps["--paper"] = f"{PAPER_HELP}; the same as --paper-rules fail"
    helps["--paper-rules"] = f"{PAPER_RULES_HELP} (default in your course: {default_paper()})"
    return helps | {"--which-half": argparse.SUPPRESS}


def release_names(config: pytest.Config) -> None:
    """Allow a conftest.py in a subfolder, which is found after the command line was read, to add the same options."""
    for name in OPTIONS:
        pytest_internals.release_option(config, name, _dest(name))


def _dest(option: str) -> str:
    return "lab_" + option.strip("-").replace("-", "_")


def get_option(config: pytest.Config, option: str) -> Any:
    """The value of one of the lab's options. None if it is missing, or if its name belongs to another plugin."""
    value = getattr(config.option, _dest(option), None)
    return None if value is False else value


def set_option(config: pytest.Config, option: str, value: object) -> None:
    """Act as if the command line had one of the lab's options."""
    setattr(config.option, _dest(option), value)


def words_of(config: pytest.Config, option: str) -> list[str]:
    """The words of one of the lab's options on the command line; empty if it is missing."""
    value = get_option(config, option)
    if value is None:
        return []
    if value is True:  # a flag
        return [option]
    return [option, str(value)]


def has_lab_options(config: pytest.Config) -> bool:
    """Whether the command line contains an option of the lab."""
    return any(get_option(config, option) is not None for option in OPTIONS)
