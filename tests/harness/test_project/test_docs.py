"""Tests of README.md and docs/: commands run, names exist, and numbers agree with the code."""

import importlib
import inspect
import io
import pkgutil
import re
import runpy
import shlex
import sys
from pathlib import Path
from typing import Any

import pytest

import labgob
from conftest import REPOSITORY, needs_fork
from labgrade.base import policy
from labgrade.base.paths import GALLERY
from labgrade.base.policy import Grading
from labgrade.commands.gallery import bugs
from labgrade.commands.options import make_parser
from labrpc.harness.config import KILL_PATIENCE
from labrun import PACKAGES, TESTS
from labrun.installation.lab_files import SOLUTIONS
from labrun.report.scoring import POINTS
from labrun.session.command_line import options
from raft.persister import Persister
from raft.raft import LogEntry
from support.changes import REFERENCE, changed, write_raft, write_service
from support.course.own_lab_example import write_example
from support.fork_server import run_module
from tools import options_page, scenarios_page
from tools.retake_pictures import run_tutorial

PAGES = {
    page.name: page.read_text() for page in (REPOSITORY / "README.md", *sorted((REPOSITORY / "docs").glob("*.md")))
}
ALL = "\n".join(PAGES.values())
FLAT = " ".join(ALL.split())
TUTORIAL = "grading-tutorial.md"
EXAMPLE_TEST = re.compile(r"def \w+\(make_config\):")

WRONG, RIGHT = re.search(r"```diff\n-(.*)\n\+(.*)", PAGES["students.md"]).groups()
ONE_WRONG_LINE = changed(REFERENCE, {RIGHT: WRONG})
RACY = """
import raft.raft as base
from raft.raft import LEADER

class Raft(base.Raft):
    def GetState(self):
        return self.currentTerm, self.role == LEADER

def Make(peers, me, persister, applyCh):
    rf = Raft(peers, me, persister, applyCh)
    rf.boot()
    return rf
"""


def blocks(page: str, language: str) -> list[str]:
    return re.findall(rf"^```{language}\n(.*?)^```", PAGES[page], re.MULTILINE | re.DOTALL)


def plain(text: str) -> str:
    """Remove line numbers, and the line breaks that only a terminal gets."""
    return " ".join(re.sub(r"(?<=\.py:)\d+|\d+(?= \| )", "N", text).split())


def examples() -> list[Any]:
    """Return each `$ command` of the pages with the output shown below it. `...` stands for omitted lines."""
    return [
        pytest.param(page, number, *example.partition("\n")[::2], id=f"{page}-{number}")
        for page in PAGES
        if page != TUTORIAL  # its commands depend on each other
        for number, example in enumerate(blocks(page, "console"))
    ]


@pytest.mark.parametrize(("page", "number", "command", "output"), examples())
def test_console_example_prints_the_documented_output(
    page: str, number: int, command: str, output: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    rafts = {
        "students.md": [(REPOSITORY / "raft/skeleton.py").read_text(), ONE_WRONG_LINE, REFERENCE],
        "virtual-time.md": [RACY],
    }
    (tmp_path / "myraft.py").write_text(rafts[page][number] if page in rafts else ONE_WRONG_LINE)
    if page == "own-lab.md":
        write_example(tmp_path)
    monkeypatch.setenv("COLUMNS", "80")
    run = run_module(*shlex.split(command.removeprefix("$ ").removeprefix("python -m ")), cwd=tmp_path)
    assert_output_matches(page, output, run.stdout + run.stderr)


def assert_output_matches(page: str, output: str, printed: str) -> None:
    rest = plain(printed)
    for part in filter(None, map(plain, re.split(r"\.\.\.$", output, flags=re.MULTILINE))):
        assert part in rest, f"{page} shows {part!r}, but the command printed:\n{printed}"
        rest = rest.partition(part)[2]


@pytest.mark.release
@pytest.mark.skipif(sys.platform != "linux", reason="the tutorial needs Linux")
def test_grading_tutorial_prints_the_documented_output(tmp_path: Path) -> None:
    commands = run_tutorial(tmp_path)
    assert commands
    for command in commands:
        assert_output_matches(TUTORIAL, command.documented_output, command.output)
    for name in re.findall(r"`(grades/[\w./]+)`", PAGES[TUTORIAL]):
        assert (tmp_path / "sample-course" / name).exists()


def test_page_of_options_is_up_to_date() -> None:
    assert PAGES["options.md"] == options_page.render(), f"run {options_page.COMMAND}"


@pytest.mark.parametrize(("name", "owner"), [("persister", Persister), ("labgob", labgob)])
def test_documented_functions_for_solutions_exist(name: str, owner: object) -> None:
    """test_docs_api.py and test_lab/test_documented_calls.py call the methods of `cfg`, each in its own lab."""
    documented = set(re.findall(rf"\b{name}\.(\w+)\(", PAGES["api.md"]))
    assert documented
    assert documented <= set(dir(owner))


def test_rows_of_a_scenarios_calls_are_up_to_date() -> None:
    assert PAGES["scenarios.md"] == scenarios_page.render(PAGES["scenarios.md"]), f"run {scenarios_page.COMMAND}"


def test_each_call_of_a_printed_scenario_is_in_the_manual_or_has_a_docstring() -> None:
    """The manual sends its readers to `help` for the calls that it does not list."""
    documented = set(re.findall(r"\.(\w+)\(", PAGES["scenarios.md"] + PAGES["api.md"]))
    for classes in scenarios_page.CLASSES.values():
        documented.update(name for cls in classes for name, member in inspect.getmembers(cls) if member.__doc__)
    assert {"wait_for_transfer", "count_held", "hide_commits", "check_majority"} <= scenarios_page.printed_calls()
    assert scenarios_page.printed_calls() - documented == set()


@pytest.mark.parametrize("vote", [None, -1, 0])
def test_examples_of_the_guide_can_be_pasted(tmp_path, vote):
    pasted = runpy.run_path(
        write_raft(tmp_path, "\n".join(blocks("students.md", "python") + blocks("api.md", "python")))
    )
    state = {"currentTerm": 3, "votedFor": vote, "log": [pasted["LogEntry"](), pasted["LogEntry"](3, "x")]}
    server = pasted["Raft"]()
    vars(server).update(state, persister=Persister())
    server.persist()
    restarted = pasted["Raft"]()
    restarted.readPersist(server.persister.ReadRaftState())
    assert vars(restarted) == state


def test_documented_names_and_options_exist() -> None:
    """These are the public interface. The changelog also names those that are gone."""
    text = "\n".join(text for page, text in PAGES.items() if page != "changelog.md")
    text += "\n".join((REPOSITORY / skeleton).read_text() for skeleton in SOLUTIONS.values())
    packages = "|".join([*PACKAGES, "labgrade"])
    names = set(re.findall(rf"(?<![\w/.-])((?:{packages})(?:\.\w+)+)", text))
    for module, imported in re.findall(rf"^from ((?:{packages})[\w.]*) import ([\w, ]+)", text, re.MULTILINE):
        names.update(f"{module}.{name.strip()}" for name in imported.split(","))
    assert {"labgob.encode", "raft.config.Trial", "labwatch.picture.page"} <= names
    for name in names:
        if not name.endswith((".py", ".go", ".md", ".pdf", ".txt", ".log", ".io")):
            pkgutil.resolve_name(name)

    known = {*options.OPTIONS, "--junitxml"}
    for_contributors = "tests/harness/tools/bench_reports/__main__.py", "tests/harness/conftest.py", ".ci/run"
    for file in ("labgrade/commands/options.py", *for_contributors):
        known.update(re.findall(r"--[a-z-]+", (REPOSITORY / file).read_text()))
    known.update(re.findall(r"--[a-z-]+", run_module("pytest", "--help", cwd=REPOSITORY).stdout))
    assert set(re.findall(r"`(?:pytest [^`]*)?(--[a-z-]+)", text)) <= known


def test_documented_labgrade_commands_are_valid() -> None:
    commands = re.findall(r"(?:^|`|\$ )labgrade ([^`\n#]+)", ALL.replace(PAGES["changelog.md"], ""), re.MULTILINE)
    assert {command.split()[0] for command in commands} >= {"grade", "explain", "handout", "gallery", "gradescope"}
    for command in commands:
        if "--help" not in command and len(command.split()) > 1:
            make_parser().parse_args(shlex.split(command.replace("[TEST]", "TEST")))


def test_links_between_pages_are_valid() -> None:
    for page, text in PAGES.items():
        folder = REPOSITORY if page == "README.md" else REPOSITORY / "docs"
        for target in re.findall(r"\]\(([^)#:]+)(?:#[^)]*)?\)", text):
            assert (folder / target).exists(), f"{page} links to {target}"
        for target, anchor in re.findall(r"\]\(([^)#:]*)#([^)]*)\)", text):
            headings = re.findall(r"^#+ (.*)", PAGES[Path(target or page).name], re.MULTILINE)
            assert anchor in [re.sub(r"[^\w -]", "", h).lower().replace(" ", "-") for h in headings], (page, anchor)


def test_documented_files_exist() -> None:
    for name in re.findall(r"`((?:lab\w+|raft|kvraft|shard\w+|tests)/[\w/.-]*)`", ALL):
        assert (REPOSITORY / name).exists(), name


def test_readme_lists_every_page() -> None:
    assert set(re.findall(r"\(docs/([\w-]+\.md)\)", PAGES["README.md"])) == PAGES.keys() - {"README.md"}


def test_documented_modules_have_a_docstring() -> None:
    modules = re.findall(r"python -m pydoc ([\w.]+)", ALL)
    assert modules
    for module in modules:
        assert importlib.import_module(module).__doc__


def test_documented_policy_is_valid_and_complete(tmp_path: Path) -> None:
    (example,) = blocks("grading.md", "toml")
    (tmp_path / "policy.toml").write_text(example)
    grading = policy.read(tmp_path / "policy.toml")
    assert (grading.trials, grading.mode) == (50, "sim")
    assert f"# {POINTS:g} for the others" in example
    section = PAGES["grading.md"].partition("## The policy")[2].partition("\n## ")[0]
    described = set(re.findall(r"^\| `(\w+)` \|", section, re.MULTILINE))
    undocumented = {"memory_in_all", "trusted", "solution_outlines", "hidden"}  # set by options, or by the grader
    assert described == set(Grading.__dataclass_fields__) - undocumented


def test_example_tests_pass_and_reach_their_situations(lab) -> None:
    """The examples run with the reference solutions. Those of own-lab.md need that page's lab, and run below."""
    pages = {page: text for page, text in PAGES.items() if page != "own-lab.md"}
    code = re.findall(r"^ *```python\n(.*?)^ *```", "\n".join(pages.values()), re.MULTILINE | re.DOTALL)
    files = {f"test_example_{number}": block for number, block in enumerate(code) if EXAMPLE_TEST.search(block)}
    lab.pytester.makepyfile(**files)
    unmarked = "-Wignore:TestFollowerReturns2B has no marker"  # contributing.md adds it to a file that has the marker
    result = lab.run_as_given(
        *(f"{name}.py" for name in files), "--sim", "--seed=1", "--strict-markers", "-s", unmarked
    )
    result.assert_outcomes(passed=sum(len(EXAMPLE_TEST.findall(text)) for text in pages.values()), warnings=0)
    result.stdout.no_re_match_line(".*this pass (shows|may show) nothing")


def test_example_tests_of_an_own_lab_pass(lab) -> None:
    write_example(lab.pytester.path)
    result = lab.run_as_given("--sim", "--seed=1")
    result.assert_outcomes(passed=len(EXAMPLE_TEST.findall(PAGES["own-lab.md"])), warnings=0)


@pytest.mark.release
def test_documented_hunt_scenario_fails(pytester: pytest.Pytester) -> None:
    (example,) = blocks("hunting.md", "python")
    pytester.makepyfile(test_scenario=example)
    half = GALLERY / "half_the_votes_are_enough.py"
    result = pytester.run(sys.executable, "-m", "pytest", "--raft", str(half), timeout=60)
    result.assert_outcomes(failed=1)


def test_documented_numbers_match_the_code() -> None:
    assert f"--hunt` | for {options.DEFAULT_AMOUNT} s" in ALL
    assert f"does not return fails the test after {KILL_PATIENCE:g} s" in FLAT
    tests = [re.findall(r"^def Test", file.read_text(), re.MULTILINE) for file in sorted(TESTS.glob("test_[234]?.py"))]
    assert re.findall(r"^\| [234][A-D] \|.*\| (\d+) \|$", PAGES["go.md"], re.MULTILINE) == [str(len(t)) for t in tests]


def test_documented_size_of_saved_log_is_correct() -> None:
    def size(entries: int) -> int:
        w = io.BytesIO()
        e = labgob.NewEncoder(w)
        values: list[Any] = [7, 1, [LogEntry(7, 2**62 + i) for i in range(entries)], 9, 7]
        for value in values:
            e.Encode(value)
        return len(w.getvalue())

    assert f"takes {size(0)} bytes plus {size(1) - size(0)} per entry" in FLAT


def test_mistakes_compared_with_go_are_in_the_gallery() -> None:
    named = re.findall(r"^\| `(\w+)` \| Test", PAGES["go.md"], re.MULTILINE)
    assert len(named) == 5
    assert set(named) <= {bug.name for bug in bugs()}


@pytest.mark.release
@pytest.mark.parametrize("options", [[], pytest.param(["--isolate"], marks=needs_fork)], ids=str)
def test_service_gets_the_documented_field_of_an_own_apply_msg(tmp_path: Path, options: list[str]) -> None:
    subclass = blocks("from-go.md", "python")[-1]
    edits = {"\ndef Make(": f"\n{subclass}\ndef Make(", "CommandValid=True,": "CommandValid=True, CommandTerm=7,"}
    write_raft(tmp_path, changed(REFERENCE, edits))
    write_service(tmp_path, "kvraft", {"self.execute(msg.Command)": "self.execute({7: msg.Command}[msg.CommandTerm])"})
    selection = "-m2B or 3A", "-kBasicAgree or OnePartition", "--raft=myraft.py", "--service=."
    assert " 2 passed" in run_module("pytest", *selection, "--sim", *options, cwd=tmp_path).stdout
