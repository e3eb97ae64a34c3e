"""Choose what a report shows of a failure, so that it fits into a number of rows.

The message, the first cause, the first slip and the repeat command are always there, and whole;
only long values are shortened. The other parts are added as far as they fit, in the order of `_Report.additions`.

If virtual time has failed like a trial on real threads, the report is about the trial in virtual time alone.
"""

import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import NamedTuple

from labrun.record import Record
from labrun.report.sentences import count_rows, short_ids, split_message, wrap
from labrun.stored_finding import CALLS, Excerpt, ShownCode, Statement, StoredFinding
lazy from labrun.report.code_rows import chain_rows, excerpt_rows, note_rows

Section = tuple[str, str]  # title and text

FACTS = "facts"
GROUPS = "groups"
LIKELY_CAUSES = "likely causes"
REMARKS = "remarks"  # in place of LIKELY_CAUSES, if no finding is linked to the failure
NOTES = "notes"  # if they have no code to follow
REPEAT_WITH = "repeat with"
SIMILAR = "virtual time fails in the same way; the rest is about that run"
LOGS = "terms in the logs"  # begins the caption of a table
HISTORY = "how it came about"  # likewise
_SITUATION, _TABLE, _CHAIN = object(), object(), object()  # parts of a report
_TITLE_OF_EXCERPT = re.compile(r".*\.py:\d+( in |, |$)")

SEEN_IN_A_PICTURE = ("lab", "died", "paper", "duty", "deadlock")  # causes of failures

MAX_LOOSE_FACTS = 2  # without an excerpt; -v shows the others
NEAR = 3  # the highest rank of a statement that gets its room before the table of logs
CODE_HEIGHT = 15  # rows for the excerpts alone, about as many as the last screen has for them
FULL_HEIGHT = 45  # rows of a report that need not fit into a screen


class Screen(NamedTuple):
    message: list[str]  # rows
    sections: list[Section]
    omitted: list[Section]  # the other causes and facts
    above: Sequence[Section] = ()  # how harm came about. It may scroll off the screen

    def rest(self, *, with_all_facts: bool) -> list[Section]:
        """Return the omitted sections. Facts that did not fit beside the code seldom help, so they are for -v."""
        return [(title, text) for title, text in self.omitted if with_all_facts or not title.startswith(FACTS)]


def fit_failure(record: Record, message: str, width: int, height: int) -> Screen:
    """Fit a failure and the title above it into `height` rows of `width` characters."""
    if record.similar:
        notice = wrap(f"({SIMILAR})", width)
        screen = fit_failure(record.similar, record.similar.message, width, height - len(notice))
        omitted = [*_real_command(record), *_labelled(screen.omitted)]
        return screen._replace(message=[*notice, *screen.message], omitted=omitted)
    report = _Report(record, message, width)
    chosen = report.essentials()
    for parts in report.additions():
        larger = chosen.union(parts)
        if larger != chosen and report.keeps_first_excerpt_whole(larger) and report.height(larger) <= height:
            chosen = larger
    return Screen(report.message(chosen), report.sections(chosen), report.omitted(chosen), history_of(record))


def with_next_step(screen: Screen, record: Record) -> Screen:
    """If a failure of running servers has no likely cause, name the option that shows more above its command."""
    if LIKELY_CAUSES in dict(screen.sections) or record.cause not in SEEN_IN_A_PICTURE or record.servers is None:
        return screen
    titles = {REPEAT_WITH: f"{REPEAT_WITH} (to see more, add --picture)"}
    return screen._replace(sections=[(titles.get(title, title), text) for title, text in screen.sections])


def explanation_of(record: Record, width: int, *, with_all_facts: bool = True) -> list[Section]:
    """Return all sections that follow the message of a failure, for a report that may be longer than a screen."""
    if record.similar:
        of_similar = explanation_of(record.similar, width, with_all_facts=with_all_facts)
        return [*_real_command(record), (SIMILAR, record.similar.message), *of_similar]
    screen = fit_failure(record.without_causes().changed(repeat=""), "", width, FULL_HEIGHT)
    causes = [*_requirement_of(record), *_causes(record)]
    sections = {GROUPS: "", **dict(screen.above), _title_of_causes(record): "\n".join(causes)}
    for title, text in (*screen.sections, *screen.rest(with_all_facts=with_all_facts), (REPEAT_WITH, record.repeat)):
        sections[title] = f"{sections[title]}\n{text}" if sections.get(title) else text
    return _without_empty(list(sections.items()))


def code_of(record: Record, width: int) -> list[Section]:
    """Return only the excerpts, for a warning or a picture."""
    screen = fit_failure(record.without_causes().changed(repeat="", situation=""), "", width, CODE_HEIGHT)
    return [
        (title, text) for title, text in screen.sections if _TITLE_OF_EXCERPT.match(title) or title.startswith(CALLS)
    ]


def is_explanation(section: Section) -> bool:
    title = section[0]
    titles = CALLS, FACTS, GROUPS, LOGS, HISTORY, LIKELY_CAUSES, NOTES, REMARKS, REPEAT_WITH, SIMILAR
    return title.startswith(titles) or _TITLE_OF_EXCERPT.match(title) is not None


def rows_of(sections: Sequence[Section], width: int) -> list[str]:
    rows = []
    for title, text in sections:
        rows += [f"- {title} -".center(width, "-"), *wrap(text, width, "  ")]
    return rows


class _Report:
    """The parts of one failure's report. Each method lays out those that are `chosen`.

    A part is a cause, a statement, a note, a fact, the number of a line in the message's details, a scenario's
    situation, the chain of calls, or an excerpt. If an excerpt is chosen but none of its statements is, the report at
    most names its function.
    """

    def __init__(self, record: Record, message: str, width: int) -> None:
        self._record = record
        sentence, details = split_message(record.message, message)
        self._sentence = wrap("\n".join([sentence, *_requirement_of(record)]), width) if sentence else []
        self._details = [wrap(line, width) for line in details]  # such as the positions of threads
        self._situation = wrap(f"this scenario aims at: {record.situation}", width) if record.situation else []
        self._width = width
        self._causes = _causes(record)
        self._failure = failure = record.failure
        self._code = failure.shown_code or ShownCode(loose_facts=failure.facts)
        self._excerpts = [excerpt for excerpt in self._code.excerpts if excerpt.statements]

    def essentials(self) -> set[object]:
        """The first cause, and the first slip in the source."""
        slips = _texts(cause for cause in self._record.found_by("diagnosis") if cause.is_slip)
        return {*self._causes[:1], *slips[:1]}

    def additions(self) -> Iterator[Sequence[object]]:
        """Yield the groups of parts that are shown together, the most important one first."""
        later = self._excerpts[1:]
        leads = [_parts_for(lead, self._excerpts[0]) for lead in _leads_of(self._excerpts[0])] if self._excerpts else []
        others = _texts(cause for cause in self._record.found_by("diagnosis") if cause.is_other_mistake)
        yield [_CHAIN]
        yield from leads[:1]  # the line in the first title
        yield from ([excerpt] for excerpt in self._excerpts)  # the names of those whose code does not fit
        yield from leads[1:2]  # such as the line that has computed its bad value
        yield from ([note] for note in self._code.notes)
        yield from leads[2:]
        yield from ([cause] for cause in self._causes[1:] if cause not in others)
        has_values = any(statement.notes for excerpt in self._excerpts for statement in excerpt.statements)
        if not has_values:  # the fact may say how to get them
            yield self._facts_without_code()[:1]
        yield from (_parts_for(excerpt.main, excerpt) for excerpt in later)
        yield from ([other] for other in others)
        if not self._failure.caption:  # the states of the groups
            yield [_TABLE]
        if not self._failure.history:  # which tells the situation, too
            yield [_SITUATION]  # the scenario's name is in the title

        ranked = self._ranked_statements()
        yield from (_parts_for(statement, excerpt) for rank, statement, excerpt in ranked if rank <= NEAR)
        yield [_SITUATION]
        yield [_TABLE]
        yield from (_parts_for(statement, excerpt) for _, statement, excerpt in ranked)
        yield from ([*_parts_for(statement, excerpt), *statement.notes] for _, statement, excerpt in ranked)
        yield from (range(line + 1) for line in range(len(self._details)))
        yield from ([fact] for fact in self._facts_without_code())

    def _ranked_statements(self) -> list[tuple[int, Statement, Excerpt]]:
        """Return the statements of all excerpts, in order. A later excerpt gets less context."""
        ranked = []
        for number, excerpt in enumerate(self._excerpts):
            ranked += [(statement.rank + number**2, statement, excerpt) for statement in excerpt.statements]
        return sorted(ranked, key=lambda each: (each[0], not each[1].notes))

    def keeps_first_excerpt_whole(self, chosen: Collection[object]) -> bool:
        """Whether no later excerpt takes room while the first one lacks a statement that it is about."""
        has_later_one = any(excerpt.main in chosen for excerpt in self._excerpts[1:])
        return not has_later_one or all(lead in chosen for lead in _leads_of(self._excerpts[0]))

    def _facts_without_code(self) -> list[str]:
        """The most telling facts that no excerpt could show."""
        ranks = dict(zip(self._failure.facts, self._failure.fact_ranks, strict=False))
        return sorted(self._code.loose_facts, key=lambda fact: ranks.get(fact, 0))[:MAX_LOOSE_FACTS]

    def height(self, chosen: Collection[object]) -> int:
        rows = ["the title", *self.message(chosen), *rows_of(self.sections(chosen), self._width)]
        return count_rows(rows, self._width)

    def message(self, chosen: Collection[object]) -> list[str]:
        details = [row for number, rows in enumerate(self._details) if number in chosen for row in rows]
        return [*self._sentence, *details, *(self._situation if _SITUATION in chosen else ())]

    def sections(self, chosen: Collection[object]) -> list[Section]:
        record = self._record
        caption, table = self._failure.caption, "\n".join(self._failure.table)
        sections = [(GROUPS, table if _TABLE in chosen and not caption else "")]
        sections.append((_title_of_causes(record), "\n".join(self._cause_lines(chosen))))
        sections += self._code_sections(chosen)
        sections.append((caption, table if caption and _TABLE in chosen else ""))
        sections.append((FACTS, "\n".join(short_ids(fact) for fact in self._failure.facts if fact in chosen)))
        return _without_empty([*sections, (REPEAT_WITH, record.repeat)])

    def _code_sections(self, chosen: Collection[object]) -> list[Section]:
        """The chain of calls and the excerpts. The notes follow the first of these."""
        blocks = []
        shown = [excerpt for excerpt in self._excerpts if excerpt.main in chosen]
        if (chain := self._code.chain) and _CHAIN in chosen:
            innermost, _ = chain.calls[-1]
            has_excerpt = any(innermost.startswith(f"{excerpt.place} ") for excerpt in shown)
            blocks.append((chain.title, chain_rows(chain, self._width, with_values=not has_excerpt)))
        blocks += [(excerpt.title, excerpt_rows(excerpt, chosen, self._width)) for excerpt in shown]
        if notes := [row for note in self._code.notes if note in chosen for row in note_rows(note, self._width)]:
            blocks = blocks or [(NOTES, [])]
            blocks[0][1].extend(notes)
        return [(title, "\n".join(rows)) for title, rows in blocks]

    def _cause_lines(self, chosen: Collection[object]) -> list[str]:
        """The chosen causes. A line after the first one names the functions whose excerpts do not fit."""
        causes = [cause for cause in self._causes if cause in chosen]
        places = [place for place, _ in self._code.chain.calls] if self._code.chain and _CHAIN in chosen else []
        names = []
        for excerpt in self._excerpts:
            is_named = any(excerpt.place in text for text in (*causes, *places))
            if excerpt in chosen and excerpt.main not in chosen and not is_named:
                names.append(f"{excerpt.function} ({excerpt.place})" if excerpt.function else excerpt.place)
        return [*causes[:1], *([f"see also {' and '.join(names)}"] if names else []), *causes[1:]]

    def omitted(self, chosen: Collection[object]) -> list[Section]:
        statements = [statement for excerpt in self._excerpts for statement in excerpt.statements]
        noted = {note.fact for statement in statements for note in statement.notes if note in chosen}
        causes = [cause for cause in self._causes if cause not in chosen]
        facts = [fact for fact in self._failure.facts if fact not in chosen and fact not in noted]
        caption = self._failure.caption
        table = "" if _TABLE in chosen else "\n".join(self._failure.table)
        title = _title_of_causes(self._record)
        return _without_empty([(title, "\n".join(causes)), (caption or GROUPS, table), (FACTS, "\n".join(facts))])


def _requirement_of(record: Record) -> list[str]:
    return [f"the rule that prevents this: {record.failure.requirement}"] if record.failure.requirement else []


def history_of(record: Record) -> list[Section]:
    """Return the section that tells how the harm of a failure came about, if there is one."""
    if not record.failure.history:
        return []
    caption, *rows = record.failure.history
    return [(caption, "\n".join(rows))]


def _leads_of(excerpt: Excerpt) -> list[Statement]:
    """Return the statements that an excerpt is about, the main one first."""
    others = [statement for statement in excerpt.statements if statement.is_lead and statement is not excerpt.main]
    return [excerpt.main, *sorted(others, key=lambda each: (not each.notes, abs(each.number - excerpt.main.number)))]


def _parts_for(statement: Statement, excerpt: Excerpt) -> list[object]:
    """Return all that showing a statement takes: the main statement, the first note of both, and their conditions."""
    parts: list[object] = []
    for each in (excerpt.main, statement):
        parts += [each, *each.notes[:1]]
        parts += [other for other in excerpt.statements if other.number in each.needs]
    return parts


def _title_of_causes(record: Record) -> str:
    return LIKELY_CAUSES if _texts(cause for cause in record.found_by("diagnosis") if not cause.is_slip) else REMARKS


def _causes(record: Record) -> list[str]:
    return _texts(record.found_by("diagnosis"))


def _texts(causes: Iterable[StoredFinding]) -> list[str]:
    """Return the causes' sentences, without what the failure's message has already."""
    texts = (cause.text if cause.brief is None else cause.brief for cause in causes)
    return [short_ids(text) for text in texts if text]


def _real_command(record: Record) -> list[Section]:
    return [(f"{REPEAT_WITH} real threads", record.repeat)]


def _labelled(sections: Sequence[Section]) -> list[Section]:
    return [(f"{title} of the run in virtual time", text) for title, text in sections]


def _without_empty(sections: Sequence[Section]) -> list[Section]:
    return [(title, text) for title, text in sections if text]
