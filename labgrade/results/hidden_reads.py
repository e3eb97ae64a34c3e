"""Keep a hidden test from punishing a design: students cannot know which attributes outside the API it reads.

The judge of each trial notes these reads (labrun.run.isolated.judge.attribute_reads).
"""

from collections.abc import Iterable

from labgrade.base.policy import Grading
from labgrade.base.questions import Answer, Question
from labgrade.store.trial_results import Graded
from labrun.record import AttributeRead, Record

ANSWERS = (
    Answer("Correct the test, and run the trials again", "grade --out {out}"),
    Answer("To count the failure", "accept {out} {names}"),
)


def describe_hidden_reads(records: Iterable[Record], grading: Grading) -> list[str]:
    """Return a sentence for each read outside the API by a hidden test, given the trials of the course's solution."""
    remedy = "use only the methods of `cfg` and those in docs/api.md"
    if grading.lab:
        remedy = "add the attribute to the skeleton"
    sentences = []
    for record in records:
        if record.test not in grading.hidden:
            continue
        for read in record.reads_outside_api:
            sentences.append(
                f"{_describe(record.test, read)}, so a correct solution may fail: {remedy}, or make the test public"
            )
    return list(dict.fromkeys(sentences))


def question_about_hidden_reads(graded: Graded, grading: Grading) -> Question | None:
    """Ask whether the failed trials of hidden tests count, if these trials have read attributes outside the API.

    Any failure may come from the design: a missing attribute, an IndexError or another value. The question names only
    each test's first read, because the later ones depend on how far a submission gets.
    """
    failed_tests = []
    for test in grading.hidden:
        trials = graded.tally["trials"].count(test)
        if trials.passed < trials.known:
            failed_tests.append(test)
    if not failed_tests:  # the usual case, in which no record is read from the disk
        return None

    first_reads: dict[str, AttributeRead] = {}
    for _, record in sorted(graded.records()["trials"].items()):
        if record.test in failed_tests and not record.passed and record.reads_outside_api:
            first_reads.setdefault(record.test, record.reads_outside_api[0])
    if not first_reads:
        return None
    facts = "; ".join(_describe(test, read) for test, read in first_reads.items())
    topic = ", ".join(f"{test} reads {read.name}" for test, read in first_reads.items())
    return Question(f"a failure may come from the solution's design, and not from a mistake: {facts}", ANSWERS, topic)


def _describe(test: str, read: AttributeRead) -> str:
    return f"the hidden {test} reads the attribute `{read.name}` at {read.place}, which is not part of the API"
