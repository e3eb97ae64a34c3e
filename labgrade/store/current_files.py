"""Compute which files count for each submission, from all its versions and the staff's decisions.

The versions are in the order in which the staff has passed them. On Canvas, the number of the upload
(`Submission.upload`) comes first.

For example, Monday's download has Ada's files A, and Tuesday's has B. On Wednesday the staff passes A again. That may
be Monday's download, or Ada may have gone back to A. So A is the `rival`, about which the grader asks. It also asks if
two versions of one upload differ, because then somebody has edited a download.
"""

import functools
import itertools
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace

from labgrade.store.decisions import DIGITS, Assign, Choose, Confirm, Correct, Decisions
from labgrade.students.readings import NameReader
from labgrade.submissions.submission import Submission, has_same_solution, with_chosen


@dataclass(frozen=True)
class Current:
    """The files that count for one submission."""

    submission: Submission  # the student's last upload, but with the files to grade
    upload: Submission  # as the student has handed it in. Decisions name its digest
    timed: Submission  # the upload whose lateness counts; an earlier one if the staff has chosen that
    versions: Sequence[Submission]  # all that downloads have had, the oldest first
    correction: Submission | None = None  # the files that count in place of the upload
    rival: Submission | None = None  # another version that may be the student's last one
    is_chosen: bool = False  # whether `regrade --file` has named the upload itself, such as an edited one

    @property
    def name(self) -> str:
        return self.submission.name

    @property
    def digest(self) -> str:
        """The upload's digest as decisions have it."""
        return self.upload.content[:DIGITS]

    @property
    def is_earlier(self) -> bool:
        """Whether the staff has chosen an earlier upload."""
        return self.timed.content != self.upload.content

    def dates_of(self, upload: Submission) -> list[float]:
        """Return the dates of the downloads that had these files."""
        return [each.date for each in self.versions if each.content == upload.content]

    @property
    def earlier_dates(self) -> list[float]:
        """The dates of the downloads that had other files before the upload."""
        first = next(k for k, each in enumerate(self.versions) if each.content == self.upload.content)
        return [each.date for each in self.versions[:first] if each.date < self.versions[first].date]

    @functools.cached_property
    def with_same_solution(self) -> list[Submission]:
        """The versions right before the upload that differ only in files that are not graded, the newest first.

        The staff may push its feedback to a repository. On a platform, each upload is a new attempt.
        """
        if self.upload.is_from_platform:
            return []
        earlier = {s.content: s for s in reversed(self.versions) if s.date in self.earlier_dates}
        return list(itertools.takewhile(lambda s: has_same_solution(s, self.upload), earlier.values()))

    def may_be_left_over(self, piece: str) -> bool:
        """Whether a download that was unpacked over an earlier one has added a rival of the piece's graded file."""
        upload = self.upload
        work = upload.work.get(piece)
        if self.correction or not work:
            return False
        for before in self.versions:
            old = before.work.get(piece, work)
            was_other_candidate = bool(work.files) and work.files[0] in old.others
            had_graded_file = work.outlines == old.outlines or was_other_candidate
            ungraded_now = (*work.others, *work.strays, *upload.skipped)
            ungraded_before = (*old.others, *old.strays, *before.skipped)
            if before.path in upload.paths and had_graded_file and len(ungraded_now) > len(ungraded_before):
                return True
        return False


def find_current(
    versions: Iterable[Submission], corrections: Sequence[Submission], decisions: Decisions, read: NameReader
) -> dict[str, Current]:
    """Return the files of each submission, sorted by its name."""
    by_name = defaultdict(list)
    for s in sorted(versions, key=lambda s: s.date):
        by_name[s.name].append(_with_reading(s, read))
    others = {(s.name, s.content[:DIGITS]): s for s in corrections}
    return {name: _current_of(by_name[name], others, decisions) for name in sorted(by_name)}


def _with_reading(s: Submission, read: NameReader) -> Submission:
    """A later class list or decision may give the name of a file another reading."""
    name = read(s.path.name)
    is_plain_file = len(s.paths) == 1 and not s.platform
    if is_plain_file and name.platform and not name.is_unusual:
        return s  # it only looks like a name from Canvas
    if (name.platform, name.student, name.id) == (s.platform, s.student, s.id):
        return s
    return replace(s, platform=name.platform, student=name.student, id=name.id, late=name.late)


def _current_of(
    versions: Sequence[Submission], corrections: Mapping[tuple[str, str], Submission], decisions: Decisions
) -> Current:
    upload, rival = _last_upload(versions)
    name = upload.name
    rival = rival or _attempt_gone_back_to(versions, upload, decisions)
    graded, timed, correction, is_chosen = upload, upload, None, False
    if corrections_of_upload := decisions.about(name, upload.content, Correct):
        decision = corrections_of_upload[-1]
        named = {each.instead for each in corrections_of_upload}
        is_chosen = upload.content[:DIGITS] in named
        if rival and _is_settled(rival, upload, named):
            rival = None
        if not upload.content.startswith(decision.instead):
            own = [each for each in versions if each.content.startswith(decision.instead)]
            correction = own[-1] if own else corrections.get((name, decision.instead))
            timed = _replaced_upload(versions, upload, decision, decisions)
            graded = upload.with_files_of(correction or upload)
    if choices := decisions.about(name, graded.content, Choose):
        graded = with_chosen(graded, _last_of_each_piece(graded, choices))
    submitters = upload.receipt.submitters if upload.receipt else ()
    for each in decisions.about(name, "", Assign):
        if each.member:
            graded = replace(graded, partners=(*graded.partners, (each.member, each.student)), assigned="")
        elif not (each.submitters and any({x.name, x.key}.isdisjoint(each.submitters) for x in submitters)):
            graded = replace(graded, assigned=each.student)
    return Current(graded, upload, timed, versions, correction, rival, is_chosen)


def _is_settled(rival: Submission, upload: Submission, named: Collection[str]) -> bool:
    """Whether `regrade --file` has chosen between two versions, or has replaced both. It has named these digests."""
    if rival.content[:DIGITS] in named or rival.is_same_attempt(upload):
        return True
    # On Gradescope, the staff may have chosen the upload before the rival, a later attempt, was handed in.
    return upload.content[:DIGITS] in named and not upload.receipt


def _attempt_gone_back_to(
    versions: Sequence[Submission], upload: Submission, decisions: Decisions
) -> Submission | None:
    """Return an attempt on Gradescope that the staff has accepted in place of these files, which have now returned."""
    for s in reversed(versions):
        if s.receipt and s.content != upload.content:
            confirmed = decisions.about(s.name, s.content, Confirm)
            return s if any(each.question == topic_of_rival(upload) for each in confirmed) else None
    return None


def topic_of_rival(rival: Submission) -> str:
    return f"version {rival.content[:DIGITS]}"


def _replaced_upload(
    versions: Sequence[Submission], upload: Submission, decision: Correct, decisions: Decisions
) -> Submission:
    """A correction has the time of the attempt that the staff has last chosen, or of the first one that it replaced."""
    earlier = decisions.about(upload.name, upload.content, Correct)
    if chosen := [s for each in earlier for s in versions if s.content.startswith(each.instead)]:
        return chosen[-1]
    replaced = [
        s for s in versions if any(x.instead == decision.instead for x in decisions.about(s.name, s.content, Correct))
    ]
    return next(s for s in reversed(versions) if s.content == replaced[0].content)


def _last_upload(versions: Sequence[Submission]) -> tuple[Submission, Submission | None]:
    """Return the version that counts, and another one that contradicts this choice."""
    last = versions[-1]
    if len(versions) == 1:
        return last, None
    if last.receipt:  # a student can activate an earlier attempt again, but the export may also be an old one
        time = last.receipt.time
        later = [each for each in versions if time and each.receipt and (each.receipt.time or time) > time]
        same = [each for each in versions if each.is_same_attempt(last)]
        upload, edited = _newest_of(same or [last])
        rival = next((each for each in reversed(later) if each.content != upload.content), edited)
        return replace(upload, receipt=last.receipt, date=last.date), rival
    number = max(each.upload for each in versions)
    return _newest_of([each for each in versions if each.upload == number])


def _newest_of(candidates: Sequence[Submission]) -> tuple[Submission, Submission | None]:
    """Return the version whose content has appeared last, and a rival. `candidates` are in the order of their dates."""
    by_content = {each.content: each for each in candidates}  # the last copies, in the order of the first ones
    *older, newest = by_content.values()
    if candidates[-1] is not newest:
        return newest, candidates[-1]
    return newest, next((each for each in older if each.is_same_attempt(newest)), None)


def _last_of_each_piece(s: Submission, choices: Sequence[Choose]) -> list[str]:
    chosen = []
    for work in s.work.values():
        chosen += [each.file for each in choices if each.file in work.candidates][-1:]
    return chosen
