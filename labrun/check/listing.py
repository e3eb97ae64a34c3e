"""The list of mistakes that --check prints: a report for each one, and an index with one line for each."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from labrpc.harness.wording import joined, shown
from labrun.check.checks import HUNT
from labrun.check.entries import Entry
from labrun.layout.sections import fit_failure, rows_of
from labrun.layout.wrapping import wrap
from labrun.trials_table import table

MAX_REPORT = 20  # rows
MAX_SUMMARY = 150  # characters of a message in the index
WAYS = {
    "tests": "in virtual time",
    "steps": "in virtual time",
    "race": "with the race detector",
    "isolated": "with isolated servers",
    "real": "on real threads",
}
NAMES_OF_KINDS = {"slow duty": "slow in a liveness check"}  # scripts read the stored kinds, which cannot change


@dataclass(frozen=True)
class Listing:
    """`groups` has the entries of each mistake, the best one first. Mistakes are numbered from 1."""

    groups: Sequence[Sequence[Entry]]

    def numbered(self) -> Iterator[tuple[int, Entry]]:
        return enumerate((best for best, *_ in self.groups), 1)

    def number_of(self, entry: Entry) -> int:
        """Return the number of the mistake to which an entry belongs."""
        return next(number for number, group in enumerate(self.groups, 1) if entry in group)

    def title(self, number: int) -> str:
        entry = self.groups[number - 1][0]
        part = f"{entry.part}, " if entry.part else ""
        where = "a hunt" if entry.check == HUNT.name else f"{entry.record.test} {WAYS[entry.check]}"
        line = f", at {entry.place}" if entry.finding.found_by == "python" and entry.place else ""  # it has no excerpt
        return f"{number}. {part}{entry.level} in {where}{line}"

    def report(self, number: int, width: int) -> list[str]:
        """Show a mistake as a run of the tests shows its first failure."""
        entry, *others = self.groups[number - 1]
        screen = fit_failure(entry.record, entry.finding.text, width, MAX_REPORT)
        return [*screen.message, *_other_failures(entry, others, width), *rows_of(screen.sections, width)]

    def index(self, width: int) -> list[str]:
        """Return one line for each mistake. If its last column does not fit, that column gets the next line."""
        rows = [[f"{number}.", entry.part, entry.level, *_first_place(entry)] for number, entry in self.numbered()]
        heads = table(rows, left=len(rows[0]))
        indent = max(map(len, heads)) + 2
        lines = []
        for head, (_, entry) in zip(heads, self.numbered(), strict=True):
            text = _in_few_words(entry)
            if len(aligned := head.ljust(indent) + text) <= width:
                lines.append(aligned)
            elif len(tight := f"{head.rstrip()}  {text}") <= width:
                lines.append(tight)
            else:
                lines += [head.rstrip(), *wrap(f"    {text}", width)]
        return lines


def _first_place(entry: Entry) -> tuple[str, str]:
    """Return the place and the function of the first excerpt in an entry's report. Either may be unknown."""
    if entry.excerpt and entry.excerpt.place:
        return entry.excerpt.place, entry.excerpt.function
    return entry.place, ""


def _in_few_words(entry: Entry) -> str:
    """Return the kind of an entry's mistake. If no diagnosis has named one, return the point of its message."""
    kind, cause = entry.finding.kind, entry.record.cause
    message = " ".join(entry.record.message.split())
    if entry.finding.found_by == "python":  # its kind is only the class of the warning
        return shown(message, MAX_SUMMARY)
    if entry.level == "failure" and cause == "died":  # the index has the function already, and needs no thread
        return shown(message.rpartition(" died: ")[2], MAX_SUMMARY)
    if kind != entry.symptom or cause == "paper":
        return NAMES_OF_KINDS.get(kind, kind)
    lab_words, _, _ = message.partition(": ")
    is_sentence = " " in lab_words  # unlike "Get(1)"
    return shown(lab_words if cause == "lab" and is_sentence else message, MAX_SUMMARY)


def _other_failures(entry: Entry, others: Sequence[Entry], width: int) -> list[str]:
    """Name the further lines and fields of a warning, and the different failures and wrong steps of a mistake."""
    rows = []
    places = [other.place for other in others if (other.level, other.finding.kind) == ("warning", entry.finding.kind)]
    if further := [place for place in dict.fromkeys(places) if place and place != entry.place]:
        rows += wrap(f"also at {joined(further)}", width)
    kinds = {entry.finding.kind}
    for other in others:  # such as labgob's warning about a further field of the same class
        if other.finding.found_by == "python" and other.place == entry.place and other.finding.kind not in kinds:
            kinds.add(other.finding.kind)
            rows.append(_in_one_row(other, width, "also: "))
    own_names = entry.symptom, entry.finding.kind
    effects = {
        (name, other.place): other
        for other in others
        if other.level != "warning" and (name := other.symptom or other.finding.kind) not in own_names
    }
    for effect in effects.values():
        rows.append(_in_one_row(effect, width, f"also seen at {effect.place}: " if effect.place else "also seen: "))
    return rows


def _in_one_row(entry: Entry, width: int, label: str = "") -> str:
    return shown(label + " ".join(entry.record.message.split()), width)
