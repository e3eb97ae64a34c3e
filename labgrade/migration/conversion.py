"""Write the inputs of today's format from an old grades folder, which stays as it is."""

import itertools
import json
from collections import Counter
from collections.abc import Iterable
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import msgspec

from labgrade.base.scratch import keep_only, replace_file
from labgrade.migration import settings, trials
from labgrade.migration.assumptions import decide_as_before
from labgrade.migration.dates import as_downloads, date_of
from labgrade.migration.lateness import lateness_decision
from labgrade.migration.offers import as_uploads, save_uploads
from labgrade.migration.old_folder import DESCRIPTION, WAY_BACK, OldAttempt, OldFolder
from labgrade.migration.uploads import OldUploads
from labgrade.migration.versions import OldSubmission
from labgrade.platforms.gradescope import METADATA
from labgrade.results.attempts import SESSION
from labgrade.results.grades import is_finished
from labgrade.results.late_work import LateWork
from labgrade.store.class_lists import ClassLists
from labgrade.store.course import Course
from labgrade.store.decisions import Confirm, Decision, Remove, Sender
from labgrade.store.graded_class import results_folder
from labgrade.store.grades_folder import BACKUP, LISTS, RESERVED, SETTINGS, GradesFolder, Inputs
from labgrade.store.outdated_results import Conditions
from labgrade.students.readings import NameReader
from labgrade.submissions.export_names import safe_name
from labgrade.submissions.installed_packages import packages_for
from labwatch.wording import listed, shown_path

REASON = "converted from version 1.x"


def write_inputs(out: Path, new: Path) -> list[str]:
    """Fill the empty folder `new`, and return notes. Raises GradingError and OSError."""
    conversion = _Conversion(OldFolder(out), new)
    conversion.add_versions_and_lists()
    conversion.copy_trials()
    conversion.add_decisions()
    conversion.add_uploads_and_compare()
    conversion.save()
    return conversion.notes()


class _Conversion:
    """The public methods run once, in their order."""

    def __init__(self, old: OldFolder, new: Path) -> None:
        self._old = old
        self._folder = folder = GradesFolder(new, settings.convert_settings(old), Inputs())
        self._decide(settings.explanations(old))
        self._lists = list(settings.class_lists(old))
        undated = ClassLists(new / LISTS, [], folder.decisions)
        for kept, data in self._lists:
            undated.add(kept, data)
        self._roster = undated.read().roster
        attempts = old.attempts or _attempts_of_first_release(old)
        senders = {file: user for each in attempts.values() for file, user in each[-1].senders}
        self._decide(itertools.starmap(Sender, senders.items()))
        self._read = NameReader(self._roster, senders)
        self._names = _new_names(list(attempts))
        self._submissions = {
            name: OldSubmission(self._names[name], each, folder, self._read) for name, each in attempts.items()
        }

    def _decide(self, decisions: Iterable[Decision | None]) -> None:
        for decision in filter(None, decisions):
            self._folder.decisions.add_unsigned(msgspec.structs.replace(decision, reason=REASON))

    def add_versions_and_lists(self) -> None:
        """Date the class list after the files that it describes, and before the others."""
        list_date = next((kept.date.timestamp() for kept, _ in self._lists if not kept.is_groups), 0)
        of_exports, described = self._dates_of_exports(), [list_date]
        for each in self._submissions.values():
            assert each.last.folder
            stored = date_of(
                [each.last.folder / DESCRIPTION if each.last.release != "1.0" else self._old.root / SETTINGS]
            )
            each.set_dates(min(date_of(each.last.paths), stored, list_date or stored), of_exports)
            described += [s.date for s in each.versions[: -1 if each.last.is_newer_than_list else None]]
        has_times = self._roster and any(student.status or student.time for student in self._roster.students)
        if has_times or not list_date:
            list_date = max(described)
        for kept, data in self._lists:
            date = kept.date if kept.is_groups else datetime.fromtimestamp(list_date + 1e-6, UTC)
            self._folder.lists.add(replace(kept, date=date), data)
        for each in self._submissions.values():
            if has_times and each.last.is_newer_than_list:
                each.versions[-1] = replace(
                    each.versions[-1], date=max(each.versions[-1].date, list_date + SESSION + 1)
                )
            self._folder.all_versions += each.versions
            self._folder.corrections += each.corrections
        self._folder.all_versions = as_downloads(self._folder.all_versions, self._folder.lists.kept)

    def _dates_of_exports(self) -> dict[int, float]:
        """Return a date for each rank of Gradescope's exports. Early releases gave all exports the rank 0."""
        times = [export["file_time"] for export in self._old.read("exports.json", dict[str, Any]).get("exports", ())]
        unranked = [old for each in self._submissions.values() for old, _ in each.attempts if old.receipt]
        files = [old.path.with_name(METADATA) for old in unranked if old.export == 0]
        first = min(date_of(files), date_of([self._old.root / SETTINGS]), *(time - 1 for time in times[:1]))
        dates = {-1: first - 1, 0: first}
        for rank in range(1, 1 + max((old.export for old in unranked), default=0)):
            dates[rank] = max([dates[rank - 1] + 1, *times[rank - 1 : rank]])
        return dates

    def copy_trials(self) -> None:
        """The last attempt with some files has the runs that count. Attempts with the same files are set aside."""
        old, g = self._old, self._folder.grading
        confirm = old.settings.get("former_confirm", old.settings.get("policy", {}).get("confirm", 0))
        for name, each in self._submissions.items():
            folders = [results_folder(self._folder.out, found.graded) for _, found in each.attempts]
            earlier: Counter[Path] = Counter()
            for position, ((attempt, found), folder) in enumerate(zip(each.attempts, folders, strict=True)):
                if attempt.folder is None:
                    continue
                earlier[folder] += 1
                runs = folder / (f"earlier-{earlier[folder]}" if folder in folders[position + 1 :] else "runs")
                if attempt.release == "1.0":
                    trials.write_first_release_run(attempt.folder, runs, old.grades[name], g)
                else:
                    trials.copy_runs(attempt.folder / "runs", runs, g, confirm)
                if runs.name == "runs" and runs.exists():
                    packages = packages_for(found.graded.imports) if attempt.packages is None else attempt.packages
                    Conditions(attempt.own_tests, packages).write(folder)

    def add_decisions(self) -> None:
        for each in self._submissions.values():
            self._decide(each.decisions(self._folder, self._read))
        course = Course(self._folder)
        older_files = {path for each in self._submissions.values() for path in each.last.paths[:-1]}
        for name, each in self._submissions.items():
            old, digest = each.last, course.everybody[each.name].digest
            if old.removed:
                continue
            if old.answered_status:
                self._decide([Confirm(each.name, digest, old.answered_status)])
            is_older_file = old.path in older_files
            was_replaced = old.replaced_by and name not in self._old.grades
            if is_older_file or was_replaced:  # it did not count
                self._decide([Remove(each.name, digest)])
        course = course.updated()
        late_work = LateWork(course)
        self._decide([lateness_decision(x.name, x.last, course, late_work) for x in self._submissions.values()])

    def add_uploads_and_compare(self) -> None:
        """Withhold each score that has changed, and keep the open questions that today's rules do not ask."""
        course = Course(self._folder)
        uploads = OldUploads(self._old, course, self._names)
        self._folder.all_uploads = as_uploads(uploads.offers())
        self._decide(uploads.answers())
        results, without_row = decide_as_before(self._folder, REASON), uploads.without_row()
        about_class = list(settings.objections_to_class(self._old, course.grading))
        changes: dict[tuple[str, str], dict[str, Any]] = {}  # by name and content
        for name, each in self._submissions.items():
            objections = [*about_class, *each.objections()]
            for entry in results.entries.get(each.name, ()):
                if entry.has_row and entry.key in without_row:
                    objections.append(f"an earlier version of the lab has held back its row: {entry.describe()}")
            before, now = self._old.grades.get(name), results.grades.get(each.name)
            former_score = None
            if before and now and before.is_final:
                is_of_last_attempt = before.digest == each.last.digest or each.last.release == "1.0"
                if is_of_last_attempt and is_finished(now) and now.score != before.score:
                    former_score = before.score
            fields = {"objection": "; ".join(objections), "former_score": former_score}
            current = course.everybody[each.name]
            changes |= {(each.name, s.content): fields for s in (current.upload, current.submission)}
        for kept in self._folder.all_versions, self._folder.corrections:
            kept[:] = [replace(s, **changes.get((s.name, s.content), {})) for s in kept]

    def save(self) -> None:
        folder = self._folder
        folder.save()
        replace_file(folder.out / SETTINGS, json.dumps(msgspec.to_builtins(folder.settings), indent=1).encode())
        save_uploads(folder)
        copies = {s.digest for s in (*folder.versions, *folder.corrections) if s.kept_copy}
        keep_only(folder.folder_for_copies(), copies)

    def notes(self) -> list[str]:
        old, notes = self._old, []
        way_back = shown_path(old.out / BACKUP / WAY_BACK)
        if old.root != old.out:
            notes.append("a command with a further part was stopped, so the results are those from before that part")
        elif (old.out / WAY_BACK / SETTINGS).exists():
            notes.append(f"to go back to the results from before the added part, replace the folder with {way_back}")
        if renamed := [f"{name} is now {new}" for name, new in self._names.items() if name != new]:
            notes.append(f"renamed submissions: {listed(renamed)}")
        if old.damaged:
            notes.append(f"left out, because {DESCRIPTION} is damaged: {listed(old.damaged)}. `grade` them again")
        if "settings" in old.settings and not old.grades:
            notes.append("version 1.0 has not finished this grading: `grade` all submissions again")
        if lacking := [
            x.name for x in self._submissions.values() if not x.found.graded.kept_copy and not x.last.reason
        ]:
            notes.append(
                f"the graded files of {listed(lacking)} are gone, or differ from today's copy. The scores stay, but "
                "further trials need the download, and run on today's copy"
            )
        return notes


def _attempts_of_first_release(old: OldFolder) -> dict[str, list[OldAttempt]]:
    """Version 1.0 stored the paths only with the grades."""
    attempts = {}
    for name, digest in old.settings.get("submissions", {}).items():
        if name in old.grades:
            path = old.located(old.grades[name].path, old.grades[name].path)
            attempt = OldAttempt(path, old.root / name, release="1.0", digest=digest, decided=False)
            attempts[name] = [msgspec.structs.replace(attempt, solution=path.name, called=path.name, how=path.name)]
    return attempts


def _new_names(names: list[str]) -> dict[str, str]:
    """Keep each name unless it is reserved, or not safe for a folder."""
    kept = {name: name for name in names if name == safe_name(name) and name not in RESERVED}
    used = {*RESERVED, *kept}
    for name in sorted(set(names) - kept.keys()):
        numbered = (f"{safe_name(name)}-{number}" for number in itertools.count(2))
        kept[name] = next(new for new in itertools.chain([safe_name(name)], numbered) if new not in used)
        used.add(kept[name])
    return kept
