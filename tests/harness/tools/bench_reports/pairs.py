"""Plant a second, quiet mistake beside a failure's mistake, and count how often it displaces the true cause."""

import re
import tempfile
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import cache, partial
from itertools import islice
from multiprocessing.pool import Pool
from pathlib import Path
from random import Random

from labrun.report.trials_table import table
from screens import Failure, Hunk

from ..correct_rafts.variation import PLAIN
from .mutants import changed_function, hunk_of, repeat, run_briefly, score

RAFT = "plain_raft.py"
MAX_TRIES = 3  # runs with both mistakes, for one failure

MISTAKES = {
    "heartbeat-clears-vote": ("leader):\n", "leader):\n        self.votedFor = NOBODY\n"),
    "leader-ignores-term": ("self.observe(reply.Term)\n        return", "return reply.Term <= args.Term and"),
    "start-saves-nothing": ('self.persist()\n            self.note("start")', 'pass\n            self.note("start")'),
    "vote-not-saved": ("args.CandidateId\n            self.persist()", "args.CandidateId\n            pass"),
    "own-vote-not-saved": ("{self.me}\n        self.persist()", "{self.me}\n        pass"),
    "entries-not-saved": ("[position:])\n                self.persist()", "[position:])\n                pass"),
    "keeps-old-progress": ("LEADER\n        self.reset_progress()", "LEADER\n        pass"),
    "leader-clears-vote": ('self.note("leads")', 'self.votedFor = NOBODY\n        self.note("leads")'),
    "same-term-clears-vote": (
        "term > self.currentTerm:",
        "term > self.currentTerm or term == self.currentTerm and self.role == FOLLOWER:",
    ),
    "matches-when-sending": ("(previous + 1)\n", "(previous + 1)\n        self.matchIndex[peer] = self.last_index()\n"),
}
"""Old and new text in the plain Raft. The first five are traps (traps/lab2.py). Few others show in a passing test."""

MARK_FINDING = """
def pytest_runtest_logreport(report):
    if report.passed and hasattr(report, "lab") and report.lab.findings:
        pathlib.Path({file!r}).touch()
"""
"""A plugin that creates a file if a test passes with a wrong step or a warning."""


def with_plain_raft(failure: Failure) -> Failure:
    """Return a service's failure with a copy of the plain Raft in place of the reference solution."""
    if "--raft" in failure.command:
        return failure
    copy = Hunk(RAFT, tuple(f"+{line}" for line in PLAIN.splitlines()))
    return replace(failure, hunks=(*failure.hunks, copy), command=f"{failure.command} --raft {RAFT}")


def plant(failure: Failure, mistake: str) -> Failure | None:
    """Return a failure with one of the MISTAKES as its last hunk, or None if its Raft lacks the old text."""
    old, new = MISTAKES[mistake]
    source = failure.changed_files().get(RAFT, "")
    if source.count(old) != 1:
        return None
    return replace(failure, hunks=(*failure.hunks, hunk_of(RAFT, source, source.replace(old, new))))


def are_apart(pair: Failure) -> bool:
    """Whether the two mistakes lie in different functions, and the second leaves the first one's context intact."""
    first, *_, second = pair.hunks
    if first.file != second.file:
        return True
    source = pair.changed_files()[RAFT]
    return f"\n{first.without('-')}" in source and changed_function(first, source) != changed_function(second, source)


@cache
def is_quiet(failure: Failure) -> bool:
    """Whether a mistake passes its command, although --inspect reports a wrong step or a warning."""
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder, "found")
        inspected = replace(failure, command=f"{failure.command} --inspect")
        return not run_briefly(inspected, plugin=MARK_FINDING.format(file=str(file))).screen and file.exists()


def candidates(alone: Failure, rng: Random) -> Iterator[Failure]:
    """Yield a failure with each quiet mistake in another function, in a random order."""
    correct = replace(alone, hunks=alone.hunks[1:], screen="", kind="")
    for mistake in rng.sample(list(MISTAKES), len(MISTAKES)):
        pair = plant(alone, mistake)
        if pair and are_apart(pair) and is_quiet(plant(correct, mistake)):
            yield pair


def message_words(screen: str) -> list[str]:
    """Return the words of the failure's message, without its numbers."""
    return re.findall(r"[A-Za-z]+", screen.partition("\n---")[0])


def draw_pair(file: Path, seed: int) -> Failure | None:
    """Return a stored failure with a second mistake that keeps its message, or None if the tries find none."""
    alone = run_briefly(with_plain_raft(Failure.read(file)))
    if not alone.screen:
        return None
    pairs = map(run_briefly, islice(candidates(alone, Random(f"{seed} {file.stem}")), MAX_TRIES))
    return next((pair for pair in pairs if message_words(pair.screen) == message_words(alone.screen)), None)


def draw_pairs(files: Sequence[Path], folder: Path, seed: int, pool: Pool) -> None:
    pairs = pool.map(partial(draw_pair, seed=seed), files)
    folder.mkdir()  # only now, so that an interrupted run leaves no partial set
    for file, pair in zip(files, pairs, strict=True):
        if pair:
            pair.write(folder / file.name)


def replay_pair(file: Path, python: str | None) -> tuple[Failure, Failure]:
    """Run a stored pair without its second mistake, and with it."""
    pair = Failure.read(file)
    return run_briefly(replace(pair, hunks=pair.hunks[:-1]), python), repeat(file, python)


def print_losses(files: Sequence[Path], python: str | None, pool: Pool) -> None:
    """Print the counts for each piece, and the names of the pairs that lose their function."""
    counts, lost = defaultdict(list), []
    for file, runs in zip(files, pool.imap(partial(replay_pair, python=python), files), strict=True):
        if not all(run.screen for run in runs):
            print(f"{file.stem} is left out: its test must fail in time, with and without the second mistake")
            continue
        alone, both = (score(run).names_function for run in runs)
        counts[file.stem.partition("-")[0]].append((1, alone, both, alone and not both))
        if alone and not both:
            lost.append(file.stem)
    counts["all"] = [each for piece in counts.values() for each in piece] or [(0, 0, 0, 0)]
    rows = ([piece, *(str(sum(column)) for column in zip(*each, strict=True))] for piece, each in counts.items())
    print(*table([["", "pairs", "named alone", "named with both", "lost"], *rows]), sep="\n")
    print("lost their function:", " ".join(lost) or "none")
