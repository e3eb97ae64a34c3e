"""The detectors and heuristics that can be switched off, and a plugin that explains a failure without each in turn."""

import ast
import contextlib
import importlib
import json
import pkgutil
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from types import CodeType, FunctionType
from typing import Any, NamedTuple
from unittest import mock

import labrun.explain
from labrun import HOME
from labrun.record import Record, message_of
from labrun.report.sections import fit_failure, rows_of

HEIGHT = 21  # rows that a failure has in a terminal of 24
FOLDERS = ("labwatch/findings/**/*.py", "labwatch/detectors/*.py", "labrun/labs/*/diagnoses/*.py")


class Switch(NamedTuple):
    name: str  # for pkgutil.resolve_name
    nothing: str  # the expression that stands for finding nothing
    screen: str  # that a heuristic's docstring names; "" for a detector

    @property
    def function(self) -> FunctionType:
        found = pkgutil.resolve_name(self.name)
        return getattr(found, "find", found)

    def off(self) -> contextlib.AbstractContextManager[object]:
        return _with_code(self.function, eval(f"lambda *args, **kwargs: {self.nothing}").__code__)


@contextlib.contextmanager
def _with_code(function: FunctionType, code: CodeType) -> Iterator[None]:
    function.__code__, own = code, function.__code__
    try:
        yield
    finally:
        function.__code__ = own


def switches() -> Iterator[Switch]:
    """Yield each detector, and each function whose docstring names a screen."""
    for file in sorted(file for folder in FOLDERS for file in HOME.glob(folder)):
        module = ".".join(file.relative_to(HOME).with_suffix("").parts).removesuffix(".__init__")
        tree = ast.parse(file.read_text("utf-8"))
        scopes = {"": tree} | {f"{node.name}.": node for node in tree.body if isinstance(node, ast.ClassDef)}
        for prefix, scope in scopes.items():
            for function in (node for node in scope.body if isinstance(node, ast.FunctionDef)):
                name = f"{module}:{prefix}{function.name}"
                decorators = [ast.unparse(decorator) for decorator in function.decorator_list]
                if any(decorator.startswith(("detects(", "diagnosis(")) for decorator in decorators):
                    yield Switch(name, "iter(())", "")
                elif screen := re.search(r"Screen: (\S+)\.$", ast.get_docstring(function) or ""):
                    yield Switch(name, _nothing_for(function), screen[1])


def _nothing_for(function: ast.FunctionDef) -> str:
    result = ast.unparse(function.returns)
    if result.startswith("Iterator"):
        return "iter(())"
    first = function.args.args[0].annotation if function.args.args else None
    if result[0].isupper() and first and ast.unparse(first) == result:  # it adds something to its argument
        return "args[0]"
    return "None" if result.endswith("None") else f"{result.partition('[')[0]}()"


# --- the plugin ---


def explain_without_each(output: Path) -> None:
    """From now on, write the screens of the first explained failure to a file, by the switch that was off."""
    explain = labrun.explain.explain

    def explain_again(result: Any, test: Any = None, **options: Any) -> Any:
        all_switches = list(switches())
        with _noting_results(all_switches) as have_found:
            explanation = explain(result, test, **options)
        result = explanation.result
        if result.error is not None and result.journal is not None and not output.exists():
            screens = {"": _screen_of(explanation)}
            for switch in (each for each in all_switches if each.function.__code__ in have_found):
                result.model.named_servers.clear()
                with switch.off():
                    screens[switch.name] = _screen_of(explain(result))
            output.write_text(json.dumps(screens))
        return explanation

    for module in ("items.explaining", "hunts.hunt_runner"):
        mock.patch.object(importlib.import_module(f"labrun.session.{module}"), "explain", explain_again).start()


@contextlib.contextmanager
def _noting_results(all_switches: list[Switch]) -> Iterator[set[CodeType]]:
    """Collect the code of the functions that return or yield something."""
    monitoring, found = sys.monitoring, set()
    tool = monitoring.PROFILER_ID
    monitoring.use_tool_id(tool, "switches")
    for event in (monitoring.events.PY_RETURN, monitoring.events.PY_YIELD):
        monitoring.register_callback(tool, event, lambda code, _, value: found.add(code) if value else None)
    for switch in all_switches:
        monitoring.set_local_events(
            tool, switch.function.__code__, monitoring.events.PY_RETURN | monitoring.events.PY_YIELD
        )
    try:
        yield found
    finally:
        monitoring.free_tool_id(tool)


def _screen_of(explanation: labrun.explain.Explanation) -> str:
    error = explanation.result.error
    record = Record(nodeid="", test="", trial=0, seed=0, mode="virtual", outcome="failed", message=message_of(error))
    screen = fit_failure(record.changed(repeat="pytest").with_findings(explanation.findings), str(error), 80, HEIGHT)
    return "\n".join([*screen.message, *rows_of(screen.sections, 80)])
