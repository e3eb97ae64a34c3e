"""Run one of the lab's tests on an ideal cluster, in one thread and without waiting, and note each of its calls.

The caller can replace any answer of the cluster, and so put a value on either side of one of the test's limits.
"""

import contextlib
import re
import runpy
import zlib
from collections import Counter
from types import SimpleNamespace
from unittest.mock import patch

import kvraft._harness.workers
import kvraft.workload
import shardkv.workload
from labrun.installation.labs import LABS
from test_lab import ideal_clusters

TESTS = {
    name: (lab, function)
    for lab in LABS
    for part in lab.parts
    for name, function in runpy.run_path(str(lab.tests / part.file)).items()
    if name.startswith("Test")
}
ROUNDS = 20  # that a thread of a test works before its Event tells it to stop


class DryRun:
    """One run of a test. Raises LabFailure if the test fails.

    `answers` replaces the results of a method: "Start" all of them, and "Start 2" the second one. A function in
    `answers` gets the ideal result.
    """

    def __init__(self, test, answers=None):
        self.calls = []
        self.counts = Counter()
        self._answers = answers or {}
        lab, function = TESTS[test]

        def make_config(n, **options):
            self.config = _describe("make_config", [n], options)
            return contextlib.nullcontext(self.watch(ideal_clusters.BY_PACKAGE[lab.package](self, n)))

        modules = kvraft.workload, kvraft._harness.workers, shardkv.workload
        with contextlib.ExitStack() as patches:
            for names in (function.__globals__, *map(vars, modules)):
                patches.enter_context(patch.dict(names, threading=self._threading(), time=self.watch(None)))
            function(make_config)

    def __str__(self):
        """The cluster, how often the test calls each method, and a checksum of all calls with their arguments."""
        counts = ", ".join(f"{count} {name}" for name, count in sorted(self.counts.items()))
        return f"{self.config}, {counts}; {zlib.crc32(repr(self.calls).encode()):08x}"

    def watch(self, model, name=""):
        return _Watched(self, model, name)

    def call(self, owner, name, method, args, kwargs):
        self.counts[name] += 1
        self.calls.append(_describe(f"{owner}.{name}", args, kwargs))
        answer = self._answers.get(f"{name} {self.counts[name]}", self._answers.get(name, lambda ideal: ideal))
        return answer(method(*args, **kwargs)) if callable(answer) else answer

    def _threading(self):
        """A thread runs to its end when it starts. Half of the ten Gets of `Keys.count_answers` are answered."""

        def watched(**methods):
            return self.watch(SimpleNamespace(**methods))

        return SimpleNamespace(
            Thread=lambda target, args, daemon: watched(start=lambda: target(*args)),
            Event=lambda: watched(is_set=lambda: self.counts["is_set"] % (ROUNDS + 1) == 0),
            Semaphore=lambda value: watched(acquire=lambda timeout: self.counts["acquire"] <= 5),
        )


class _Watched:
    """Passes the calls of a model's methods through a DryRun. A method that the model lacks does nothing."""

    def __init__(self, run, model, name):
        self._run, self._model, self._name = run, model, name

    def __getattr__(self, name):
        value = getattr(self._model, name, lambda *args, **kwargs: None)
        if not callable(value):
            return value
        return lambda *args, **kwargs: self._run.call(self._name, name, value, args, kwargs)


def _describe(name, args, kwargs):
    arguments = [*map(repr, args), *(f"{key}={value!r}" for key, value in kwargs.items())]
    return f"{name}({', '.join(re.sub('^<.*', '...', argument) for argument in arguments)})"  # without addresses
