"""Name the submissions of a command. A further version of a known submission gets that one's name."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from labgrade.platforms.common import HandedInFile
from labgrade.store.course import Course
from labgrade.store.grades_folder import RESERVED
from labgrade.students.matches import Matches
from labgrade.submissions.export_names import names_a_person, result_names
from labgrade.submissions.submission import Submission


class _Sign(NamedTuple):
    """A way to recognise a known submission: it shares a key with the one that was found, and passes `confirms`."""

    keys_of_found: Callable[[Submission], Iterable[object]]
    keys_of_known: Callable[[Submission], Iterable[object]]
    confirms: Callable[[Submission, Submission], bool] = lambda found, known: True


def with_names(found: Sequence[Submission], course: Course) -> list[Submission]:
    """Each sign is tried for all senders before the next one. A platform's sender may be in several downloads."""
    by_sender = {_sender(s): s for s in found}
    new_names = result_names(list(map(_file_for_name, by_sender.values())), (*RESERVED, *course.everybody))
    senders = [replace(s, name=name) for s, name in zip(by_sender.values(), new_names, strict=True)]
    known = [version for current in course.everybody.values() for version in current.versions]

    known_names: dict[str, str] = {}  # by the new names
    _recognise(_Sign(_sender_and_path, _sender_and_path), senders, known, known_names)
    if known and len(known_names) < len(senders):
        for sign in _weaker_signs(senders, known, course):
            _recognise(sign, senders, known, known_names)
    names = {sender: known_names.get(name, name) for sender, name in zip(by_sender, new_names, strict=True)}
    return [replace(s, name=names[_sender(s)]) for s in found]


def _weaker_signs(found: Sequence[Submission], known: Sequence[Submission], course: Course) -> list[_Sign]:
    # Two folders are copies or downloads of one class if both have a student's file with the same name and content.
    folders = {(_file_of(old), old.content): _folder_of(old) for old in known}
    twins = {(_folder_of(s), folders.get((_file_of(s), s.content))) for s in found}

    def is_moved(s: Submission, old: Submission) -> bool:
        return not old.path.exists() or old.path.samefile(s.path) or (_folder_of(s), _folder_of(old)) in twins

    def students_in(matches: Matches) -> Callable[[Submission], Iterable[object]]:
        def students(s: Submission) -> list[object]:
            match = None if s.is_from_platform else matches.found.get(s.name)
            return [student.who for student in match.named] if match and not match.is_guess else []

        return students

    return [
        _Sign(_platforms_number, _platforms_number),
        _Sign(lambda s: [_file_of(s)], lambda s: [_file_of(s)], is_moved),
        _Sign(students_in(course.match(found)), students_in(course.matches)),
    ]


def _recognise(sign: _Sign, found: Iterable[Submission], known: Iterable[Submission], names: dict[str, str]) -> None:
    """Add the submissions to `names` that a sign recognises."""
    by_key = defaultdict(list)
    for old in known:
        for key in sign.keys_of_known(old):
            by_key[key].append(old)
    taken = set(names.values())
    for s in found:
        if s.name in names:
            continue
        similar = [old for key in sign.keys_of_found(s) for old in by_key[key]]
        candidates = [old for old in similar if old.name not in taken and sign.confirms(s, old)]
        if candidates:
            best = min(candidates, key=lambda old: (old.path != s.path, old.content != s.content))
            names[s.name] = best.name
            taken.add(best.name)


def _sender(s: Submission) -> object:
    """Gradescope gives each attempt a new folder. A student with an ID may have a new address by then."""
    if s.receipt and s.receipt.submitters:
        return frozenset(submitter.name_and_id for submitter in s.receipt.submitters)
    return s.who


def _sender_and_path(s: Submission) -> list[object]:
    return [_sender(s), s.path]


def _platforms_number(s: Submission) -> list[object]:
    """A student's name may change, and it appears when an anonymous grading ends. A group may change, too."""
    if s.receipt and s.receipt.number:
        return [s.receipt.number]
    return [(s.platform, s.id)] if s.platform and s.id else []


def _file_for_name(s: Submission) -> HandedInFile:
    file = s.handed_in[-1]
    if not s.receipt:
        return file
    students = "_".join(submitter.label for submitter in s.receipt.submitters)
    return HandedInFile(file.path, file.name._replace(student=students))


def _file_of(submission: Submission) -> Path:
    """The file's name. If many students may use this name, the folder's name comes before it."""
    return submission.path.relative_to(_folder_of(submission))


def _folder_of(submission: Submission) -> Path:
    """The folder with the submissions of the class."""
    path = submission.path
    return path.parent if names_a_person(path.stem, submission.piece) else path.parent.parent
