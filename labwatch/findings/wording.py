"""Put a finding into words: its sentence, the functions to look at, and the code of its lines."""

import linecache
from collections.abc import Container, Iterable
from dataclasses import replace

from labwatch.findings.examined_model import AnyModel
from labwatch.findings.finding import Family, Finding
from labwatch.findings.highlights import Highlight
from labwatch.findings.locate import most_telling_line, pointed_to
from labwatch.source import Line
from labwatch.source.lines import describe
from labwatch.wording import one_line

MAX_CODE = 140  # characters of a quoted line
MAX_FUNCTIONS = 3  # that one cause names; more of them would point nowhere


def word(finding: Finding, trial: AnyModel, without: Container[tuple[str, str]] = ()) -> str:
    """Say what was observed, ask the finding's question, and name the functions to look at.

    `without` has the files and names of functions to leave out.
    """
    has_its_facts = all(premise(trial) for premise in finding.rests_on)
    phrases = (*finding.preamble, finding.observation, finding.question if has_its_facts else "")
    text = ": ".join(phrase for phrase in phrases if phrase)

    # A blamed line explains the failure only if it has run. A slip is only a remark, which claims no such thing.
    if finding.family is not Family.SLIP and not has_happened(finding, trial):
        if text.endswith("?"):
            text = f"{text.removesuffix('?')}, and does that line run?"
        else:
            text += ": does that line run?"

    places = [line for line in pointed_to(finding, trial) if (line.file, line.function) not in without]
    functions = describe(places[:MAX_FUNCTIONS])
    if functions:
        text += f" See {functions}" if text.endswith("?") else f"; see {functions}"
    return text


def word_briefly(finding: Finding, highlights: Iterable[Highlight], trial: AnyModel) -> str:
    """Word a finding for a report that has the failure's message above it, and the `highlights` below it."""
    if finding.is_other_mistake:
        line = most_telling_line(finding, trial)
        return f"another mistake: {finding.kind}" + (f", in {describe([line])}" if line else "")
    phrases = [*finding.preamble, finding.observation]
    error = trial.evidence.error
    if error and error.message in phrases:  # as when a rule has failed the trial
        phrases_after_message = phrases[phrases.index(error.message) + 1 :]
        finding = replace(finding, preamble=tuple(phrases_after_message), observation="")
    shown_functions = {(highlight.line.file, highlight.line.function) for highlight in highlights}
    return word(finding, trial, without=shown_functions).removeprefix("; ")


def has_happened(finding: Finding, trial: AnyModel) -> bool:
    """Whether a finding blames no line, or a line that is known to have run."""
    return finding.blamed is None or trial.evidence.source.has_run(finding.blamed)


def quote(line: Line, trial: AnyModel, place: str = "") -> str:
    """Return the code of a line behind its place, which by default is its number."""
    if not trial.evidence.source.has_file(line.file):  # an isolated server may name any file
        return ""
    return f"{place or line.number} | {code_at(line)}"


def code_at(line: Line, limit: int = MAX_CODE) -> str:
    linecache.checkcache(line.file)
    return one_line(linecache.getline(line.file, line.number).strip(), limit)
