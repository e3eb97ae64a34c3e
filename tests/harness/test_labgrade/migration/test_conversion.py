"""Terms of earlier releases keep their files, their decisions, their uploads and their open questions."""

import hashlib
import json
import os
import shutil
from pathlib import Path

import pytest

from labgrade.store.decisions import Late, OnTime
from support.course.small_course import PASSES
from support.released import RELEASES

from .old_folders import edit, results, runs, scores, states, withheld, written_scores

WITH_CANVAS, WITH_ANSWERS, WITH_CLEARED = RELEASES[9:15], RELEASES[10:15], RELEASES[11:15]
CANVAS_UPLOAD = {"Fox, Cy": "100", "Kim, Eve": "100", "Orr, Fay": "100"}
BEN = "Ben_Eng_102/submission.json"


def download_again(folder: str, copy: str) -> None:
    shutil.copytree(folder, copy, copy_function=shutil.copyfile)


def enter_term(released, platform: str):
    """In the archive, the files are older than the late attempts."""
    course = released("ec43f416", f"terms/{platform}")
    for file in Path("one").rglob("*.py"):
        os.utime(file, (1_796_700_000,) * 2)  # 8 December 2026
    return course


@pytest.mark.parametrize("platform", ["canvas", "moodle", "gradescope"])
@pytest.mark.parametrize("download", ["", "one", "two"])
def test_term_with_every_decision_keeps_its_scores_and_its_upload(released, platform, download):
    course = enter_term(released, platform)
    before = written_scores()
    course.run("return", "out")
    converted = runs()
    if download == "two":
        download_again("one", "two")
        shutil.rmtree("one")
    if download:
        course.grade(files=f"{download}/*")
    assert (scores(), runs()) == (before, converted)
    different = {name: state for name, state in states().items() if state != "same" and name != "Lu"}
    assert different == {"Ben": "kept", "Cy": "replaced", "Dan": "open"}
    assert len(withheld()) == 1
    assert all(s.kept_copy for s in results().course.folder.versions)
    assert all(each.reason and not each.by for each in results().course.decisions)


def test_correction_is_undone_without_the_download_and_without_trials(released):
    course = enter_term(released, "canvas")
    course.run("return", "out")
    shutil.rmtree("one")
    before = runs()
    course.undo("Kim, Eve")
    assert (scores()["kimeve_105"], runs()) == (0, before)


def test_files_that_are_gone_are_no_doubt(released):
    course = released("ec43f416", "terms/moodle")
    before = written_scores()
    for path in "one", "mail":
        shutil.rmtree(path)
    Path("class2.csv").unlink()
    course.run("return", "out")
    assert (scores(), list(withheld())) == (before, ["Dan_Roe_104"])


def test_question_about_other_files_stays_open(released):
    course = enter_term(released, "moodle")
    edit(BEN, left_out={"path": "/tmp/release/terms/moodle/old/Ben", "content": "0" * 64, "why": "question"})
    course.run("return", "out")
    assert "may be newer" in withheld()["Ben_Eng_102"]
    course.run("accept", "out", "ben")
    assert "Ben_Eng_102" not in withheld()


def test_corrected_submission_with_another_score_is_withheld(released):
    course = enter_term(released, "canvas")
    grades = json.loads(Path("out/grades.json").read_text())["submissions"]
    edit("grades.json", submissions=[g | {"score": 7} for g in grades])
    course.run("return", "out")
    assert "gave 7 points" in withheld()["kimeve_105"]


def test_lateness_of_files_outlasts_a_reopened_attempt(released):
    course = enter_term(released, "moodle")
    worksheet = Path("out/roster.csv").read_text()
    worksheet = worksheet.replace("Submitted for grading - 1 day 2 hours late,70", "Reopened,")
    worksheet = worksheet.replace("Submitted for grading,40.00", "Reopened,")
    for old in "Sunday, 6 December 2026, 1:59 AM", "Friday, 4 December 2026, 8:00 PM":
        worksheet = worksheet.replace(f'Reopened,,100.00,Yes,"{old}"', 'Reopened,,100.00,Yes,"-"')
    Path("out/roster.csv").write_text(worksheet)
    before = written_scores()
    course.run("return", "out")
    assert (scores(), list(withheld())) == (before, ["Dan_Roe_104"])
    decisions = results().course.decisions
    assert {each.submission: each.hours for each in decisions.of_kind(Late)} == {"Ada_Bos_101": 26, "Hal_Bay_108": 5}
    assert {each.submission for each in decisions.of_kind(OnTime)} == {"Cy_Fox_103", "Ivy_Cox_109"}


@pytest.mark.parametrize("release", ["adf01596", "15d286b2"])
@pytest.mark.parametrize("is_kept", [False, True])
def test_stored_extension_outlasts_a_class_list_without_it(released, release, is_kept):
    course = released(release, "extension")
    course.write("class.csv", "Name,ID,Submitted\nAnn,1,2026-12-05 12:00\nBen,2,2026-12-05 12:00\n")
    if is_kept:  # the old release has already had this list
        shutil.copyfile("class.csv", "out/roster.csv")
    course.run("return", "out", "--roster", "class.csv")
    assert course.scores() == {"Ann": 30, "Ben": 24}


def test_guessed_deadline_is_asked_about(released):
    course = released("15d286b2", "extension")
    due = "04/12/2026 23:59"
    course.write("policy.toml", f'[tool.labgrade]\ndue = "{due}"\n')
    sources = json.loads(Path("out/sources.json").read_text())["files"]
    sources["--policy"]["digests"] = {"due": hashlib.sha256(json.dumps(due).encode()).hexdigest()}
    edit("sources.json", files=sources)
    assert "has guessed that the policy's `due` means" in course.run("return", "out")
    assert withheld().keys() == {"Ann", "Ben"}


def test_explained_columns_and_statuses_stay(released):
    course = enter_term(released, "moodle")
    worksheet = Path("out/roster.csv").read_text()
    Path("out/roster.csv").write_text(worksheet.replace("Full name", "Wer").replace("Draft (not submitted)", "Halb"))
    meanings = {"columns": {"wer": "name", "feedbackcomments": "ignore"}, "statuses": {"halb": "draft"}}
    Path("out/meanings.json").write_text(json.dumps(meanings))
    course.run("return", "out")
    assert list(withheld()) == ["Dan_Roe_104"]
    assert states()["Kit"] == "same"


@pytest.mark.parametrize("release", WITH_CANVAS)
@pytest.mark.parametrize("command", ["return out --roster class.csv", "grade two/* --out out --policy policy.toml"])
def test_canvas_term_keeps_its_scores_and_its_grades_by_hand(released, release, command):
    course = released(release, "canvas")
    before = written_scores()
    course.run("status", "out")
    converted = runs()
    course.follow(command)
    assert (scores(), runs(), course.upload()) == (before, converted, CANVAS_UPLOAD)
    assert states() == {"Ada": "kept", "Ben": "kept", "Cy": "replaced", "Dan": "open", "Eve": "row", "Fay": "row"}


@pytest.mark.parametrize(("answer", "new_rows"), [("accept", {"Roe, Dan": "100"}), ("keep", {})])
def test_open_question_about_a_grade_by_hand_is_answered(released, answer, new_rows):
    course = released(WITH_CANVAS[0], "canvas")
    course.run(answer, "out", "roedan_104")
    assert (withheld(), course.upload()) == ({}, CANVAS_UPLOAD | new_rows)


def test_accept_does_not_cover_a_later_grade_by_hand(released):
    course = released(WITH_CANVAS[0], "canvas")
    course.write("class.csv", Path("class.csv").read_text().replace("40.00", "45.00"))
    course.run("return", "out", "--roster", "class.csv")
    assert course.upload() == {"Kim, Eve": "100", "Orr, Fay": "100"}


@pytest.mark.parametrize("is_edited_first", [False, True])
def test_edit_of_the_policy_is_noticed(released, is_edited_first):
    course = released(WITH_CANVAS[0], "canvas")
    if not is_edited_first:
        assert "has changed" not in course.run("status", "out")
    course.write("policy.toml", Path("policy.toml").read_text().replace("0.2", "0.5"))
    assert "policy.toml has changed (late_penalty)" in course.run("status", "out")


@pytest.mark.parametrize("release", WITH_ANSWERS)
def test_stored_answers_stay(released, release):
    course = released(release, "answers")
    course.run("return", "out")
    assert states() == {"Gus": "open", "Hal": "open", "Ivy": "replaced", "Jo": "kept", "Kit": "row"}
    assert course.upload() == {"Cox, Ivy": "80", "Elm, Kit": "80"}


@pytest.mark.parametrize("release", WITH_CLEARED)
def test_cleared_grades_stay_out_of_the_upload_until_they_are_accepted(released, release):
    course = released(release, "cleared")
    course.run("return", "out", "--roster", "class.csv")
    assert (list(withheld()), course.upload()) == (["ashgus_201"], {})
    course.run("accept", "out", "Ash, Gus")
    assert course.upload() == {"Ash, Gus": "80"}


@pytest.mark.parametrize(
    ("folder", "offers"), [("79d03a1/moodle", {("70", 0), ("71", 0)}), ("b7ef8d7/plain", {("1001", 0)})]
)
def test_last_upload_before_version_1_6_counts_as_offered(released, folder, offers):
    released("odd-courses", folder).run("return", "out")
    assert {
        (key, row.score) for each in results().course.folder.uploads if each.offer for key, row in each.rows.items()
    } == offers


@pytest.mark.parametrize("release", RELEASES[1:4])
def test_score_from_a_misread_name_is_withheld_with_both_numbers(released, release):
    """The late group "7" paid no penalty, and Cy's group "Team_12" was taken for Dan, whose number is 12.

    With the last release, the staff has replaced Dan's file by one that he has sent.
    """
    course = released("odd-courses", f"{release}/canvas")
    course.run("return", "out", "--roster", "class.csv", "--groups", "groups.csv")
    download_again("subs", "again")
    assert "gave 30 points, and today's rules give 24" in course.grade(files="again/*")
    course.run("accept", "out", "7_LATE_20101_880001_raft")
    course.run("accept", "out", "--listed")  # the last upload had the higher score
    dans = "100" if Path("mail").exists() else "0"
    assert course.upload(key=1) == {"20101": "80", "20102": "80", "20103": "0", "12": dans}


@pytest.mark.parametrize("release", RELEASES[:4])
def test_graded_draft_loses_its_score_until_it_is_accepted(released, release):
    course = released("odd-courses", f"{release}/moodle")
    course.run("return", "out", "--roster", "class.csv")
    assert course.upload(key=1) == {"Ben Eng": "0"}
    course.grade(files="subs/*")
    course.run("accept", "out", "ada")
    assert course.upload(key=1) == {"Ada Bos": "0", "Ben Eng": "0"}


LAYOUTS = pytest.mark.parametrize("release", ["3e1d70c", "4856d3b", "f1393c3"])
"""`layouts.tar.xz` has a class with awkward submissions. The staff has chosen files for `decided` and `back`, has graded
mailed files for four students, and has removed one submission."""


@LAYOUTS
def test_awkward_submissions_keep_their_scores_and_the_staffs_choices(released, release):
    course = released("layouts", release)
    before = written_scores()
    assert "Later_10, backup_1, nested, newer_2, parts_4 are gone, or differ" in course.run("return", "out")
    assert (scores(), list(withheld())) == (before, ["lost"])
    download_again("in", "again")
    course.grade("--trials=2", files="again/*")
    in_question = {"Later_10", "backup_1", "lost", "newer_2", "parts_4"}
    assert course.scores() == before | dict.fromkeys(in_question)


@LAYOUTS
def test_new_upload_ends_the_old_choice(released, release):
    course = released("layouts", release)
    course.run("return", "out")
    course.write("in/decided_6_9000_raft-1.py", PASSES)
    course.grade()
    assert course.scores()["decided_6"] == 30
