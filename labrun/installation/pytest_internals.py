"""All uses of the private modules of pytest and its plugins, and of their names that begin with `_`."""

import ast
import functools
import sys
from collections.abc import Callable, Iterable, Sequence
from types import CodeType
from typing import Any

import pytest
from _pytest.assertion.rewrite import rewrite_asserts
from _pytest.capture import CaptureIO, EncodedFile
from _pytest.compat import getfuncargnames
from _pytest.junitxml import xml_key
from _pytest.mark import expression
from _pytest.skipping import evaluate_skip_marks, evaluate_xfail_marks

# --- options -------------------------------------------------------------------------------------------------------


def option_names(parser: pytest.Parser) -> dict[str, Any]:
    """The options that have been added so far, such as "--seed", each with its `nargs` for argparse."""
    names: dict[str, Any] = {}
    for group in (parser._anonymous, *parser._groups):
        for option in group.options:
            names |= dict.fromkeys(option._action.option_strings, option._action.nargs)
    return names


def options_of(config: pytest.Config) -> dict[str, Any]:
    return option_names(config._parser)


def first_group(parser: pytest.Parser, name: str, title: str) -> pytest.OptionGroup:
    """Add a group of options that --help shows before pytest's own."""
    group = parser.getgroup(name, title)
    parser._groups.remove(group)
    parser._groups.insert(0, group)
    shown = parser.optparser._action_groups
    shown.remove(group._arggroup)
    shown.insert(0, group._arggroup)
    return group


def has_ini_setting(parser: pytest.Parser, name: str) -> bool:
    return name in parser._inidict


def is_integer_setting(config: pytest.Config, name: str) -> bool:
    """Whether a setting is a number in [tool.pytest] or pytest.toml. Its declared type must match."""
    return type(getattr(config._inicfg.get(name), "value", None)) is int


def release_option(config: pytest.Config, name: str, dest: str) -> None:
    """Allow the option `name` to be added again, if it is the one that is stored as `dest`."""
    actions = config._parser.optparser._option_string_actions
    if name in actions and actions[name].dest == dest:
        del actions[name]


def selected_markers(markexpr: str, names: Iterable[str]) -> list[str]:
    """The names for which `-m markexpr` selects a test that has only this marker. Raises SyntaxError."""
    compiled = expression.Expression.compile(markexpr)
    return [name for name in names if compiled.evaluate(lambda marker, /, name=name, **_: marker == name)]


# --- tests and fixtures --------------------------------------------------------------------------------------------


def collect_function(collector: pytest.Module | pytest.Class, name: str, function: object) -> list[pytest.Item]:
    """The items of a test function, one for each set of parameters."""
    return list(collector._genfunctions(name, function))


def requested_fixtures(function: Callable[..., object]) -> Sequence[str]:
    """The names of the fixtures that a function's parameters request."""
    return getfuncargnames(function)


def fixture_arguments(item: pytest.Function) -> dict[str, Any]:
    """The arguments with which pytest would call a test function."""
    return {name: item.funcargs[name] for name in item._fixtureinfo.argnames}


def reason_to_skip(item: pytest.Item) -> str | None:
    """The reason of the marker `skip` or `skipif` that applies to a test, or None."""
    skip = evaluate_skip_marks(item)
    return skip.reason if skip else None


def expects_failure(item: pytest.Item) -> bool:
    """Whether a marker `xfail` applies to a test."""
    return evaluate_xfail_marks(item) is not None


def fixture_module(user: pytest.Collector | pytest.Metafunc | pytest.Function, name: str) -> str | None:
    """The name of the module that defines the fixture `name` for a collector or test; None if there is no fixture."""
    if isinstance(user, pytest.Metafunc):
        definitions = user._arg2fixturedefs.get(name)
    elif isinstance(user, pytest.Function):
        definitions = user._fixtureinfo.name2fixturedefs.get(name)
    else:
        definitions = user.session._fixturemanager.getfixturedefs(name, user)
    return definitions[-1].func.__module__ if definitions else None


# --- asserts -------------------------------------------------------------------------------------------------------


def stop_rewriting(config: pytest.Config, packages: Iterable[str]) -> None:
    """Leave the asserts of packages as they are. By itself, pytest rewrites all packages of a plugin's wheel."""
    hook: Any = config.pluginmanager.rewrite_hook
    if hasattr(hook, "_must_rewrite"):  # not with --assert=plain
        hook._must_rewrite.difference_update(packages)
        hook._marked_for_rewrite_cache.clear()


_rewritten: set[str] = set()  # a later session does not import these modules again


def rewritten_files(config: pytest.Config) -> frozenset[str]:
    """The paths of the modules whose asserts pytest has rewritten, also in an earlier session of this process."""
    _rewritten.update(map(str, getattr(config.pluginmanager.rewrite_hook, "_rewritten_names", {}).values()))
    return frozenset(_rewritten)


def compile_with_rewritten_asserts(source: bytes, path: str) -> CodeType:
    """Compile a module, so that a failed assert shows its values."""
    tree = ast.parse(source, path)
    rewrite_asserts(tree, source, path)
    return compile(tree, path, "exec", dont_inherit=True)


# --- output --------------------------------------------------------------------------------------------------------


def hide_frames(item: pytest.Item, is_hidden: Callable[[str], bool]) -> None:
    """Remove frames from the item's tracebacks by the paths of their files, unless no frame would remain."""
    pytest_filter = item._traceback_filter

    def traceback_filter(excinfo: pytest.ExceptionInfo[BaseException]) -> Any:
        traceback = pytest_filter(excinfo)
        return traceback.filter(lambda entry: not is_hidden(str(entry.path))) or traceback

    item._traceback_filter = traceback_filter  # type: ignore[method-assign]


def shorten_tracebacks(item: pytest.Item) -> None:
    """Show one line of each frame, and not its whole function, unless --tb asks for a style."""
    if item.config.getoption("tbstyle", "auto") == "auto":
        item.repr_failure = functools.partial(item._repr_failure_py, style="short")  # type: ignore[method-assign]


def captured_so_far(item: pytest.Item) -> list[tuple[str, str]]:
    """The output and the log of a running test, as the sections that its report will have."""
    plugins = item.config.pluginmanager
    texts = {}
    if capture := plugins.getplugin("capturemanager"):
        texts["stdout"], texts["stderr"] = capture.read_global_capture()
        for name, text in texts.items():
            item.add_report_section("call", name, text)  # reading has removed it from the capture
    if logging := plugins.getplugin("logging-plugin"):
        texts["log"] = logging.report_handler.stream.getvalue().strip()
    return [(f"Captured {name} call", text) for name, text in texts.items() if text]


def is_capture_file(stream: object) -> bool:
    return isinstance(stream, (EncodedFile, CaptureIO))


def collecting_log_handlers(config: pytest.Config) -> list[Any]:
    """The handlers that keep each record of `logging`, for the report and for `caplog`."""
    logging = config.pluginmanager.getplugin("logging-plugin")
    return [logging.report_handler, logging.caplog_handler] if logging else []


def hide_percentage(reporter: pytest.TerminalReporter) -> None:
    """Print no progress, such as `[ 50%]`, at the ends of lines."""
    reporter._show_progress_info = False


def replace_last_line(reporter: pytest.TerminalReporter, show: Callable[[], None]) -> None:
    """Call `show` in place of printing the line that counts passed and failed tests."""
    reporter.summary_stats = show  # type: ignore[method-assign]


def count_in_last_line(reporter: pytest.TerminalReporter, words: str, things: Sequence[object]) -> None:
    """Add the number of these things to pytest's last line, as in "5 passed, 2 with a lab warning"."""
    reporter._add_stats(words, things)


def add_to_junit(config: pytest.Config, reports: Iterable[pytest.TestReport]) -> None:
    """Add reports to the file of --junitxml, and to no other output."""
    if junit := config.stash.get(xml_key, None):
        for report in reports:
            junit.pytest_runtest_logreport(report)


def show_in_summary_only(report: pytest.TestReport) -> None:
    """Print no full report of a failure, only its line in the short summary."""
    report._pdbshown = True  # type: ignore[attr-defined]


def open_debugger(item: pytest.Item, text: str, error: BaseException) -> None:
    """Do what --pdb does after a failure, for a test that has passed: print a text, and open the debugger."""

    def fail() -> None:
        raise error

    traceback = error.__traceback__
    call = pytest.CallInfo.from_call(fail, "call")
    call.excinfo = pytest.ExceptionInfo.from_exception(error.with_traceback(traceback))
    report = pytest.TestReport(item.nodeid, item.location, {}, "failed", text, "call")
    plugin: Any = item.config.pluginmanager.getplugin("pdbinvoke")
    plugin.pytest_exception_interact(item, call, report)


# --- pytest-timeout ------------------------------------------------------------------------------------------------


def fail_by_timeout(item: pytest.Item, settings: Any) -> None:
    """Print the stacks of all other threads and fail the test, unless a debugger is active."""
    __tracebackhide__ = True
    sys.modules["pytest_timeout"].timeout_sigalrm(item, settings)


def exit_by_timeout(item: pytest.Item, settings: Any) -> None:
    """Print the stacks of all other threads and end the process, unless a debugger is active."""
    sys.modules["pytest_timeout"].timeout_timer(item, settings)


# --- xdist ---------------------------------------------------------------------------------------------------------


def distribute_in_order(config: pytest.Config) -> None:
    """Let the workers take turns through the items. By itself, `--dist load` gives each one a long stretch."""
    scheduler: Any = getattr(config.pluginmanager.getplugin("dsession"), "sched", None)
    if hasattr(scheduler, "maxschedchunk") and scheduler.maxschedchunk is None:
        scheduler.maxschedchunk = 2  # with 1, a worker would wait for the controller after each item


def survive_crashed_workers(config: pytest.Config) -> None:
    """Let each mode of `--dist` go on with the next test after a worker has crashed."""
    scheduler = getattr(config.pluginmanager.getplugin("dsession"), "sched", None)
    if hasattr(scheduler, "assigned_work"):
        _never_repeat_crashed_tests(scheduler)
    elif hasattr(scheduler, "_removed2pending"):
        _wait_for_new_workers(scheduler)


def _never_repeat_crashed_tests(scheduler: Any) -> None:
    """By themselves, `loadfile`, `loadscope` and `loadgroup` give the same test to each new worker."""

    def remove_node(node: Any) -> str | None:
        units: dict[str, dict[str, bool]] = scheduler.assigned_work[node]  # by scope: whether each test has ended
        crashed = next((test for unit in units.values() for test, ended in unit.items() if not ended), None)
        for unit in units.values():
            if crashed in unit:
                unit[crashed] = True
        type(scheduler).remove_node(scheduler, node)
        return crashed

    scheduler.remove_node = remove_node


def _wait_for_new_workers(scheduler: Any) -> None:
    """By itself, `each` raises KeyError for a new worker that is still collecting, has nothing to do, or crashes."""

    def add_node_collection(node: Any, collection: list[str], *groups: Any) -> None:
        is_replacement = scheduler.collection_is_completed
        type(scheduler).add_node_collection(scheduler, node, collection, *groups)
        scheduler.node2collection[node] = list(collection)
        if is_replacement and not scheduler.node2pending[node]:
            scheduler.remove_node(node)
            node.shutdown()

    def schedule() -> None:
        if all(node in scheduler.node2collection for node in scheduler.nodes):
            type(scheduler).schedule(scheduler)

    scheduler.add_node_collection, scheduler.schedule = add_node_collection, schedule


def highlight(config: pytest.Config, code: str) -> str:
    """Colour a line of Python as pytest's tracebacks do, if the terminal has colours."""
    return config.get_terminal_writer()._highlight(code).replace("\n", "")


def forget_captured_output(item: pytest.Item) -> None:
    """Free the whole output of a finished item. Its reports have a shortened copy."""
    item._report_sections.clear()
