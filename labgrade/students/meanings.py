"""The staff's explanations of titles and statuses in a class list (`--column`, `--status`)."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from labgrade.base.errors import GradingError
from labgrade.base.spelling import letters
from labgrade.platforms.common import Status
from labgrade.students.roster_columns import IGNORE, KINDS, UNDERSTOOD, title_key

STATUSES: tuple[Status, ...] = ("submitted", "draft", "reopened", "no submission")


@dataclass(frozen=True)
class Meanings:
    """Meanings that take precedence over the grader's own vocabulary."""

    columns: dict[str, str] = field(default_factory=dict)  # kinds of columns, by `title_key`
    statuses: dict[str, Status] = field(default_factory=dict)  # by the status's first words, in the form of `letters`

    @classmethod
    def parse(cls, columns: Sequence[str], statuses: Sequence[str]) -> Meanings:
        """Read the values of the options, each of the form TEXT=MEANING. Raises GradingError."""
        kinds = KINDS | {IGNORE: IGNORE}
        known = {letters(status): status for status in STATUSES}
        titles = _pairs("--column", columns, set(kinds), f"{UNDERSTOOD}, Status, {IGNORE}")
        texts = _pairs("--status", statuses, set(known), ", ".join(STATUSES))
        return cls(
            {title_key(title): kinds[meaning] for title, meaning in titles},
            {letters(text): known[meaning] for text, meaning in texts},
        )

    def __or__(self, newer: Meanings) -> Meanings:
        columns = self.columns
        if "grade" in newer.columns.values():  # only one column takes the scores
            columns = {title: kind for title, kind in columns.items() if kind != "grade"}
        return Meanings(columns | newer.columns, self.statuses | newer.statuses)


NO_MEANINGS = Meanings()


def _pairs(option: str, values: Sequence[str], allowed: set[str], choices: str) -> Iterator[tuple[str, str]]:
    for value in values:
        text, _, meaning = value.rpartition("=")
        if not text.strip() or letters(meaning) not in allowed:
            raise GradingError(
                f"{option} {value}: expected TEXT=MEANING, where TEXT is from the class list "
                f"and MEANING is one of: {choices}"
            )
        yield text, letters(meaning)
