"""The list of mistakes that --check prints: a report for each one, and an index with one line for each.

Each trial yields entries (labrun.check.entries), and those of one mistake form a group. A line of the index describes
the first entry of a group. It has the number, the part, the entry's `level`, the place, and a few words:

    1.  2B  failure  myraft.py:142  entry  IndexError: list index out of range

The words come from these attributes of the entry:

    finding.kind      the name of the mistake, such as "two votes". Without a diagnosis it equals the symptom
    symptom           what a failing test has seen: the broken rule, or the message without its values
    record.cause      what has failed the trial: "lab" for a check, "paper" for a rule, "died" for an exception
    finding.found_by  "python" for a warning from the module `warnings`, such as labgob's
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass

from labrpc.harness.wording import joined
from labrun.check.checks import HUNT
from labrun.check.entries import Entry
from labrun.report.sections import fit_failure, history_of, rows_of, with_next_step
from labrun.report.sentences import wrap
from labrun.report.trials_table import table
from labrun.solution.dismissals import comment_for
from labwatch.wording import shown

MAX_SUMMARY = 150  # characters of a message in the index
NAMES_OF_KINDS = {"slow duty": "slow in a liveness check"}  # scripts read the stored kinds, which cannot change


@dataclass(eq=False)
class Mistake:
    """A numbered group of entries. The first one gets the report; labrun.report.mistakes decides the order."""

    number: int
    entries: Sequence[Entry]

    @property
    def best(self) -> Entry:
        return self.entries[0]

    @property
    def title(self) -> str:
        entry = self.best
        part = f"{entry.part}, " if entry.part else ""
        where = "a hunt" if entry.check == HUNT else f"{entry.record.test} {entry.check.manner}"
        line = f", at {entry.place}" if entry.finding.found_by == "python" and entry.place else ""  # it has no excerpt
        return f"{self.number}. {part}{entry.level} in {where}{line}"

    def report(self, width: int, height: int) -> list[str]:
        """Show the mistake as a run of the tests shows its first failure. `height` includes a row for the title."""
        others = self.other_failures(width)
        dismissal = self._how_to_dismiss(width)
        screen = fit_failure(self.best.record, self.best.finding.text, width, height - len(others) - len(dismissal))
        sections = with_next_step(screen, self.best.record).sections
        return [*screen.message, *others, *rows_of(sections, width), *dismissal]

    def _how_to_dismiss(self, width: int) -> list[str]:
        """Offer the comment for a mistake that rests only on a reading of the messages or the fields."""
        if any(entry.record.is_harm for entry in self.entries):
            return []
        kinds, places = [], []
        for entry in self.entries:
            if entry.level == "failure" and not entry.record.failed_rule:
                return []  # a check of the test has failed, too
            if entry.level == "failure":
                kinds.append(entry.record.failed_rule)
            elif entry.is_reading:
                kinds.append(entry.finding.kind)
            if entry.finding.found_by == "inspection" and entry.finding.place:
                places.append(entry.finding.place)
        if not kinds:
            return []
        where = f"mark {places[0]} with" if places else "add this anywhere in your code:"
        advice, comment = f"if your design makes this safe, {where}", comment_for(*dict.fromkeys(kinds))
        return [f"{advice}  {comment}"] if len(advice) + len(comment) + 2 <= width else [advice, f"  {comment}"]

    def history(self, width: int) -> list[str]:
        """Return the rows above the title, which tell how harm came about."""
        return rows_of(history_of(self.best.record), width)

    def other_failures(self, width: int) -> list[str]:
        return _other_failures(self.best, self.entries[1:], width)


class Listing:
    """Numbers the mistakes in the order in which they are shown. A number stays when further entries arrive."""

    def __init__(self) -> None:
        self.mistakes: list[Mistake] = []  # those that have a number
        self._numbers: list[tuple[Entry, int]] = []  # for each entry whose report has been shown

    @property
    def shown(self) -> list[Entry]:
        return [entry for entry, _ in self._numbers]

    def regroup(self, groups: Iterable[Sequence[Entry]]) -> list[Sequence[Entry]]:
        """Update the mistakes, and return the groups that have no number. A later entry can join two mistakes."""
        by_number, new = {}, []
        for group in groups:
            numbers = [number for entry, number in self._numbers if entry in group and number not in by_number]
            if numbers:
                by_number[min(numbers)] = Mistake(min(numbers), group)
            else:
                new.append(group)
        self.mistakes = [by_number[number] for number in sorted(by_number)]
        return new

    def add(self, group: Sequence[Entry]) -> Mistake:
        """Give a group the next number."""
        mistake = Mistake(max((number for _, number in self._numbers), default=0) + 1, group)
        self.mistakes.append(mistake)
        self._numbers.append((mistake.best, mistake.number))
        return mistake

    def has_better_report(self, mistake: Mistake) -> bool:
        """Whether a mistake's best entry says something else than the reports that have been shown for it."""
        shown = (entry for entry in self.shown if entry in mistake.entries)
        return _gist(mistake.best) not in map(_gist, shown)

    def joined_numbers(self) -> Iterator[tuple[int, int]]:
        """Yield the number of each report that has turned out to belong to another mistake, and that one's number."""
        numbers = [mistake.number for mistake in self.mistakes]
        for entry, number in self._numbers:
            if number not in numbers:
                yield from ((number, mistake.number) for mistake in self.mistakes if entry in mistake.entries)

    def index(self, width: int, cost_of: Callable[[Mistake], str]) -> list[str]:
        """Return one line for each mistake. If its last column does not fit, that column gets the next line."""
        rows = [[f"{m.number}.", m.best.part, m.best.level, *_first_place(m.best)] for m in self.mistakes]
        heads = table(rows, left=len(rows[0]))
        indent = max(map(len, heads)) + 2
        lines = []
        for head, mistake in zip(heads, self.mistakes, strict=True):
            cost = cost_of(mistake)
            text = _in_few_words(mistake.best) + (f" ({cost})" if cost else "")
            if len(aligned := head.ljust(indent) + text) <= width:
                lines.append(aligned)
            elif len(tight := f"{head.rstrip()}  {text}") <= width:
                lines.append(tight)
            else:
                lines += [head.rstrip(), *wrap(f"    {text}", width)]
        return lines


def _gist(entry: Entry) -> tuple[object, ...]:
    return entry.level, _first_place(entry), entry.finding.kind


def _first_place(entry: Entry) -> tuple[str, str]:
    """Return the place and the function of the first excerpt in an entry's report. Either may be unknown."""
    if entry.excerpt and entry.excerpt.place:
        return entry.excerpt.place, entry.excerpt.function
    return entry.place, ""


def _in_few_words(entry: Entry) -> str:
    """Return the kind of an entry's mistake. If no diagnosis has named one, return a short form of its message."""
    kind, cause = entry.finding.kind, entry.record.cause
    message = " ".join(entry.record.message.split())
    if entry.finding.found_by == "python":  # its kind is only the class of the warning
        return shown(message, MAX_SUMMARY)
    if entry.level == "failure" and cause == "died":  # the index has the function already, and needs no thread
        return shown(message.rpartition(" died: ")[2], MAX_SUMMARY)
    is_named = kind != entry.symptom or entry.record.failed_rule  # by a diagnosis, or by the broken rule
    if is_named:
        return NAMES_OF_KINDS.get(kind, kind)
    headline, _, _ = message.partition(": ")  # "expected one leader, got none", without the details
    is_sentence = " " in headline  # unlike "Get(1)"
    return shown(headline if cause == "lab" and is_sentence else message, MAX_SUMMARY)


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
