"""The command line of `labgrade`: its commands, options and help texts."""

import argparse
import contextlib
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, get_args

from labgrade.base import policy
from labgrade.base.container import MAX_SECONDS, Container
from labgrade.base.paths import BUILT_IN_POLICIES
from labgrade.base.policy import Grading, Kind
from labrun.installation.cores import usable_cores
from labrun.installation.labs import DEFAULT_LAB
from labrun.installation.own_lab import FILE_NAME
from labrun.installation.version import RELEASE
from labrun.record import PaperRules
from labrun.report import scoring

type Commands = argparse._SubParsersAction[argparse.ArgumentParser]

DEFAULTS = Grading()
POLICY = "policy file keys, with example values (docs/grading.md lists the defaults):\n\n"
POLICY += (policy.__doc__ or "").partition("\n\n")[2].partition("\n\n")[0]

POLICY_FILE = (
    f"the grading policy: a TOML file with the keys below, or a built-in policy: {', '.join(BUILT_IN_POLICIES)}"
)
OWN_LAB = (
    "the folder of your own lab; overrides the policy's `lab` key. If neither is set, the grader looks "
    f"for {FILE_NAME} in or above the policy's folder. Without a policy, it starts from the current folder"
)
ROSTER = (
    "the class list: Moodle's grading worksheet, Canvas's gradebook, or a CSV file with names and IDs (saved for "
    "later commands)"
)
GROUPS = "a CSV file that lists each student's group, such as a Canvas group set export (saved for later commands)"
CLUSTER = "run the trials on a Dask cluster, given its scheduler's address or scheduler file (see docs/platforms.md)"
ADD_PARTS = "confirm that lab parts added to the grades folder may change grades that you have already uploaded"
OUT = "the grades folder, as passed to `grade --out`"
NAME = "a submission's name, or its student's name, ID or e-mail address, or a unique prefix of one of these"
HUNTS = 10  # for each bug of the gallery


def parse_options(arguments: Sequence[str]) -> argparse.Namespace:
    """Parse a command line. The result's `command` is the name of its command."""
    return make_parser().parse_args(arguments)


def make_parser() -> argparse.ArgumentParser:
    does = "Grade submissions, explain grades, test the harness on broken solutions, and hand out the lab."
    parser = argparse.ArgumentParser(prog="labgrade", description=does)
    parser.add_argument("--version", action="version", version=f"labgrade {RELEASE}")
    commands = parser.add_subparsers(dest="command", required=True, metavar="COMMAND")
    _add_grade_command(commands)
    _add_commands_for_corrections(commands)
    _add_commands_for_results(commands)
    _add_commands_for_instructors(commands)
    return parser


def _add_command(commands: Commands, name: str, does: str, policy: bool = False) -> Callable[..., Any]:
    """Add a command, and return the method that adds its options."""
    description = f"{does[0].upper()}{does[1:]}."
    added = commands.add_parser(name, help=does, description=description)
    if policy:
        added.epilog, added.formatter_class = POLICY, argparse.RawDescriptionHelpFormatter
        added.add_argument("--policy", type=_policy_file, metavar="FILE", help=POLICY_FILE)
        added.add_argument("--lab", metavar="FOLDER", help=OWN_LAB)
        added.add_argument(
            "--with",
            dest="tests",
            **_repeatable("FILE"),
            help="add a file with your own lab tests, named test_*.py (repeatable)",
        )
    return added.add_argument


def _add_grade_command(commands: Commands) -> None:
    add = _add_command(commands, "grade", "grade submissions", policy=True)
    add(
        "submissions",
        nargs="*",
        metavar="SUBMISSION",
        help="a Python file, a folder, or a zip or tar archive (default: those that the grades folder keeps)",
    )
    add("--out", type=Path, required=True, metavar="DIR", help="the grades folder; reuse it to resume or update")
    _add_common(
        add, default_seed="the policy's seed; if that is unset or 0, a random seed that is saved in the grades folder"
    )
    add("--cluster", metavar="ADDRESS", help=CLUSTER)
    _add_class_list(add)
    add("--only", **_repeatable("NAME"), help="grade only this submission (repeatable)")
    add("--add-parts", action="store_true", help=ADD_PARTS)
    _add_sandbox(add)
    add(
        "--timeout",
        type=float,
        metavar="S",
        help=f"time limit per trial, in seconds of CPU time (default: {policy.TIMEOUTS['sim']:g}); with --real, in "
        f"seconds of real time (default: {policy.TIMEOUTS['real']:g})",
    )
    add("--memory", type=int, metavar="MB", help=f"memory limit per server (default: {DEFAULTS.memory})")
    add(
        "--rule",
        choices=get_args(scoring.Rule),
        help="how to score a test: `all` awards its points only if every trial passes, and `share` awards them in "
        f"proportion to the trials that pass (default: {DEFAULTS.rule})",
    )
    add(
        "--points",
        action="append",
        type=_points,
        metavar="TEST=P",
        help=f"make TEST worth P points (repeatable; default: {scoring.POINTS:g})",
    )
    add(
        "--paper",
        choices=get_args(PaperRules),
        help="what to do if a trial breaks a rule of the protocol's paper: `off` skips the check, `warn` reports "
        "it, `safety` also fails the trial if it does harm, and `fail` always does "
        f"(default: {DEFAULTS.paper})",
    )
    add(
        "--give-up",
        type=int,
        metavar="K",
        help="if K consecutive trials of a test exceed a time or memory limit, or loop without waiting, skip the "
        f"remaining trials and count them as failed; 0 disables this (default: {DEFAULTS.give_up})",
    )
    add(
        "--hunt",
        type=int,
        metavar="N",
        help="also hunt in each part in which a test passed, as `pytest --hunt Nx` does. Here `--hunt 500` means 500 "
        f"walks, whereas in pytest it means 500 seconds (default: {DEFAULTS.hunt})",
    )


def _add_commands_for_corrections(commands: Commands) -> None:
    add = _add_command(commands, "regrade", "rerun all trials of a submission, and update the class results")
    add("out", type=Path, metavar="OUT", help=OUT)
    add("names", nargs="+", metavar="NAME", help=NAME)
    add(
        "--file",
        metavar="FILE",
        help="grade FILE from now on. FILE is either one of several solutions inside the submission, or a file or "
        "folder that replaces the submission",
    )
    _add_processes(add)
    add("--cluster", metavar="ADDRESS", help=CLUSTER)

    add = _add_command(
        commands, "remove", "remove a submission from the results, until its solution changes or you `regrade` it"
    )
    add("out", type=Path, metavar="OUT", help=OUT)
    add("names", nargs="+", metavar="NAME", help=NAME)

    add = _add_command(commands, "assign", "assign a submission to a student")
    add("out", type=Path, metavar="OUT", help=OUT)
    add("name", metavar="NAME", help=NAME)
    add("student", metavar="STUDENT", help="the student's ID, e-mail address or name, or a Canvas user ID")
    add(
        "--for",
        dest="submitter",
        metavar="MEMBER",
        default="",
        help="match this member of a Gradescope group to STUDENT; to omit the member, pass `nobody` as STUDENT",
    )

    add = _add_command(
        commands,
        "accept",
        "answer a question with yes: confirm the graded files, count a Moodle draft, or overwrite a conflicting grade",
    )
    add("out", type=Path, metavar="OUT", help=OUT)
    add("names", nargs="*", metavar="NAME", help=NAME)
    add(
        "--lateness",
        action="store_true",
        help="answer the open questions about the lateness of the whole class with yes",
    )
    add(
        "--listed",
        action="store_true",
        help="overwrite all conflicting grades with the lab's scores, except grades that you preserved with "
        "`keep` or that were deleted from the gradebook; also accept scores that are lower than the last upload",
    )

    add = _add_command(commands, "keep", "keep the gradebook's grade where it conflicts with the lab's score")
    add("out", type=Path, metavar="OUT", help=OUT)
    add("names", nargs="*", metavar="NAME", help=NAME)
    add(
        "--listed",
        action="store_true",
        help="keep all conflicting grades. This skips deleted grades, and grades that conflict again after an "
        "earlier `keep`; pass those students as NAME",
    )

    add = _add_command(commands, "extend", "grant an extension to a student, or to all students in a file")
    add("out", type=Path, metavar="OUT", help=OUT)
    add("name", nargs="?", metavar="STUDENT", help="the student's full name, ID or e-mail address, or a submission")
    add("date", nargs="*", metavar="DATE", help="the new deadline, such as 2026-12-07 23:59")
    add("--file", type=Path, metavar="FILE", help="a CSV file with names, IDs or addresses, and a column Extension")

    add = _add_command(commands, "undo", "take back a download, a class list, or an upload that you have not imported")
    add("out", type=Path, metavar="OUT", help=OUT)
    add("ids", nargs="+", metavar="ID", help="as `status` lists it")


def _add_commands_for_results(commands: Commands) -> None:
    add = _add_command(
        commands, "status", "show the grading progress, the inputs, the decisions and the open questions"
    )
    add("out", type=Path, metavar="OUT", help=OUT)

    add = _add_command(
        commands, "explain", "explain a submission's grade; unless it has hidden tests, you can share the output"
    )
    add("out", type=Path, metavar="OUT", help=OUT)
    add("name", metavar="NAME", help=NAME)
    add("test", nargs="?", type=_test, default="", metavar="TEST", help="show only this test, with its log")
    add(
        "--which-half",
        action="store_true",
        help=f"find out whether the student's {DEFAULT_LAB.subject.name} or service causes a failure. Reruns the "
        "failed tests with one of the student's components at a time, and the course's solutions for the rest",
    )

    add = _add_command(commands, "repeat", "rerun a submission's first failed trial in the sandbox")
    add("out", type=Path, metavar="OUT", help=OUT)
    add("name", metavar="NAME", help=NAME)
    add(
        "test",
        nargs="?",
        type=_test,
        default="",
        metavar="TEST",
        help="rerun this test's first failed trial, or its first trial if none failed",
    )
    views = {
        "--columns": "show a timeline with a column for each server",
        "--picture": "draw the trial as an HTML page",
        "--race": "report data races",
    }
    for option, text in views.items():
        add(option, dest="more", action="append_const", const=option, help=text)

    add = _add_command(commands, "return", "write the next upload, without running any trials")
    add("out", type=Path, metavar="OUT", help=OUT)
    add("--policy", type=_policy_file, metavar="FILE", help="apply a changed policy, such as a new deadline")
    _add_class_list(add)


def _add_commands_for_instructors(commands: Commands) -> None:
    add = _add_command(
        commands, "verify", "check that your solution gets full points and the skeleton does not", policy=True
    )
    _add_common(add, default_seed="the policy's seed; if that is unset or 0, a random seed")
    _add_sandbox(add)

    add = _add_command(commands, "gallery", "show which broken solutions the lab's tests catch, and how often")
    add(
        "--policy",
        type=_policy_file,
        metavar="FILE",
        help="use this policy's tests, and the solutions in the folder set by its `broken` key",
    )
    _add_common(add, default_seed=f"1 with --hunt; otherwise the policy's seed, or {DEFAULTS.seed}")
    add("--only", **_repeatable("NAME"), help="run only this broken solution, from any part (repeatable)")
    add(
        "--hunt",
        action="store_true",
        help="run hunts instead of the tests, and show how quickly each bug is found; --trials sets the number of "
        f"hunts per bug (default: {HUNTS})",
    )

    add = _add_command(
        commands, "handout", "create or update the students' copy of the lab, without solutions", policy=True
    )
    add("folder", type=Path, metavar="DIR", help="the folder to create, or with --update an existing handout")
    add(
        "--part",
        help=f"the last part to include (default: {DEFAULT_LAB.parts[-1].name}). A built-in policy changes the "
        "default to its own last part. Without a built-in policy, --update keeps the handout's current parts",
    )
    add("--without-harness-tests", dest="harness", action="store_false", help="omit the harness's own tests")
    add("--update", action="store_true", help="update a handout to the installed version, keeping the student's files")
    _add_container(add)
    add(
        "--without-gradescope", dest="gradescope", action="store_false", help="omit Gradescope's limits from the README"
    )

    add = _add_command(
        commands, "gradescope", "build an autograder for Gradescope (see docs/platforms.md)", policy=True
    )
    add("file", type=Path, metavar="FILE.zip", help="the file to write")
    _add_container(add)

    add = _add_command(commands, "classroom", "create a GitHub template repository that scores each push", policy=True)
    add("folder", type=Path, metavar="DIR", help="the folder to create")


def _add_common(add: Callable[..., Any], default_seed: str) -> None:
    add(
        "-m", dest="parts", metavar="PARTS", help=f"parts to run, as a pytest -m expression (default: {DEFAULTS.parts})"
    )
    add("--trials", type=_at_least_one, metavar="N", help=f"number of trials per test (default: {DEFAULTS.trials})")
    _add_processes(add)
    add("--seed", type=int, metavar="S", help=f"seed of the first trial (default: {default_seed})")
    add("--sim", action="store_const", dest="mode", const="sim", help="run in virtual time (the default)")
    add("--race", action="store_const", dest="mode", const="race", help="run in virtual time with the race detector")
    add("--real", action="store_const", dest="mode", const="real", help="run on real threads, in real time")


def _add_sandbox(add: Callable[..., Any]) -> None:
    add(
        "--sandbox",
        choices=get_args(Kind),
        help=f"the sandbox in which submissions run; see docs/grading.md (default: {DEFAULTS.sandbox})",
    )


def _add_processes(add: Callable[..., Any]) -> None:
    add(
        "-n",
        dest="processes",
        type=_at_least_one,
        default=usable_cores(),
        metavar="N",
        help="number of processes to run in parallel (default: the number of available cores)",
    )


def _add_container(add: Callable[..., Any]) -> None:
    seconds, memory = Container.seconds, Container.memory
    add(
        "--seconds",
        type=_gradescopes_seconds,
        default=seconds,
        metavar="S",
        help=f"the autograder's time limit on Gradescope, in seconds (default: {seconds}; at most {MAX_SECONDS})",
    )
    add(
        "--memory",
        type=_at_least_one,
        default=memory,
        metavar="MB",
        help=f"the autograder's memory limit on Gradescope (default: {memory})",
    )


def _add_class_list(add: Callable[..., Any]) -> None:
    add("--roster", type=Path, metavar="FILE", help=ROSTER)
    add("--groups", type=Path, metavar="FILE", help=GROUPS)
    add(
        "--column",
        **_repeatable("TITLE=MEANING"),
        help="map a column header in the class list to one that the grader knows, as in Tila=Status; see "
        "docs/class-lists.md (repeatable; saved for later commands)",
    )
    add(
        "--status",
        **_repeatable("TEXT=MEANING"),
        help="define what a status in Moodle's worksheet means, as in Palautettu=submitted (repeatable; saved for "
        "later commands)",
    )
    add(
        "--late",
        **_repeatable("NAME"),
        help="count the present files of a submission as late; NAME=HOURS also specifies how late it was (repeatable)",
    )
    add("--on-time", **_repeatable("NAME"), help="count the present files of a submission as on time (repeatable)")


def _repeatable(metavar: str) -> dict[str, Any]:
    return {"action": "append", "default": [], "metavar": metavar}


def _at_least_one(text: str) -> int:
    if not text.isascii() or not text.isdigit() or int(text) < 1:
        raise argparse.ArgumentTypeError(f"expected a whole number of at least 1, not {text!r}")
    return int(text)


def _gradescopes_seconds(text: str) -> int:
    if (seconds := _at_least_one(text)) > MAX_SECONDS:
        raise argparse.ArgumentTypeError(f"Gradescope allows at most {MAX_SECONDS} seconds, not {seconds}")
    return seconds


def _policy_file(text: str) -> Path:
    """Resolve the value of --policy. An existing file takes precedence over a built-in policy of the same name."""
    built_in = {name.lower(): file for name, file in BUILT_IN_POLICIES.items()}
    return Path(text) if Path(text).is_file() else built_in.get(text.lower(), Path(text))


def _test(text: str) -> str:
    """Return a test's full name. Tables show it without "Test", but with the "test" of a function or a file."""
    return text if not text or text.startswith(("Test", "test")) else f"Test{text}"


def _points(text: str) -> tuple[str, float]:
    test, _, points = text.rpartition("=")  # the id of a test's parameters may contain one, too
    with contextlib.suppress(ValueError):
        if test:
            return _test(test), float(points)
    raise argparse.ArgumentTypeError(f"expected TEST=P, with a test's name and its points, not {text!r}")
