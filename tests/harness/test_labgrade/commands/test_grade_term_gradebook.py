"""A generated term with sloppy staff: no grade on the platform is wrong without an open question or a named upload.

The staff skips imports, imports twice, passes old gradebooks and old downloads, copies the course without its times,
and enters grades by hand at any moment. Canvas enters zeros for missing work, and may deduct points. After a fresh
gradebook and an answer to each question, every grade is the intended one.

The grader sees the platform only through gradebooks. So a grade by hand has a fraction that no score has, and an import
may overwrite it only if no gradebook has shown it yet.

For a longer search, set TERMS to the number of terms.
"""

import os
import random
import re
import shlex
import shutil
from pathlib import Path

import pytest

from labgrade.commands import settings
from support.course.small_course import POLICY, read_scores
from support.course.small_course import course as course
from support.course.term_model import ALL_POINTS, TESTS, raft

STUDENTS = {"Bos, Ada": 11, "Eng, Ben": 12, "Fox, Cy": 13, "Roe, Dan": 14}  # with their numbers on Canvas
ROUNDS, STEPS = 3, 8


class Term:
    def __init__(self, course, rng):
        self.course = course
        self.rng = rng
        self.deduction = rng.choice([0, 0, 0.125])  # of Canvas's own Late Policy
        self.files = 5000
        self.handed_in = {}  # the name and the code of each student's last file, and its score
        self.scores = {}  # the lab's, as far as it has the files
        self.late = set()
        self.gradebook = {}
        self.by_hand = {}  # the grades that the staff wants to stay
        self.unseen = set()  # the students whose grades by hand no gradebook has shown to the grader
        self.lists = []
        self.downloads = []
        self.printed = ""

    def play(self):
        points = ", ".join(f"{test} = {points}" for test, points in TESTS.items())
        self.course.write("policy.toml", f"{POLICY}points = {{{points}}}\n")
        self.grade_new_work()
        steps = [self.grade_new_work, self.regrade, self.enter_grade, self.answer, self.pass_fresh_list]
        steps += [self.write_upload, self.import_upload, self.import_upload, self.import_again]
        steps += [self.pass_old_list, self.pass_old_download, self.copy_course]
        for _ in range(ROUNDS):
            for _ in range(STEPS):
                self.rng.choice(steps)()
                self.check_each_grade_is_accounted_for()
            self.finish()

    def run(self, command):
        self.printed = self.course.follow(command)

    # -- the students and the platform

    def hand_in(self, student):
        self.files += 1
        points = self.rng.randint(0, ALL_POINTS)
        if self.downloads and self.rng.random() < 0.4:
            self.late.add(student)
            self.gradebook.setdefault(student, 0)  # for missing work
        name = student.replace(", ", "").lower() + "_LATE" * (student in self.late)
        self.handed_in[student] = f"{name}_{STUDENTS[student]}_{self.files}_raft.py", raft(points, self.files), points

    def download_list(self):
        rows = ["Student,ID,SIS Login ID,Section,Raft (47)", f"Points Possible,,,,{ALL_POINTS}"]
        for student, number in STUDENTS.items():
            rows.append(f'"{student}",{number},s{number},A,{self.gradebook.get(student, "")}')
        self.lists.append(f"class{len(self.lists)}.csv")
        self.course.write(self.lists[-1], "\n".join(rows))
        self.unseen.clear()
        return self.lists[-1]

    def grade_after_import(self, student, score):
        return score - self.deduction if student in self.late and score else score

    def import_file(self, folder):
        for student, cell in read_scores(Path(folder, "scores.csv")).items():
            self.gradebook[student] = self.grade_after_import(student, float(cell))
            if student in self.by_hand:
                assert student in self.unseen, f"the upload overwrites the grade of {student}, which it has seen"
                del self.by_hand[student]

    # -- the staff

    def grade_new_work(self):
        students = self.rng.sample([*STUDENTS], 2)
        for student in students:
            self.hand_in(student)
            self.set_score(student, self.handed_in[student][2])
        self.downloads.append(f"download{len(self.downloads)}")
        for name, code, _ in self.handed_in.values():
            self.course.write(f"{self.downloads[-1]}/{name}", code)
        self.run(f"grade {self.downloads[-1]}/* --out out --policy policy.toml")
        if not self.lists or self.rng.random() < 0.6:
            self.pass_fresh_list(f"grade {self.downloads[-1]}/* --out out")

    def set_score(self, student, points):
        self.scores[student] = points / 2 if student in self.late else points

    def regrade(self):
        student, points = self.rng.choice([*self.scores]), self.rng.randint(0, ALL_POINTS)
        self.files += 1
        self.course.write("mail.py", raft(points, self.files))
        self.run(f"regrade out {shlex.quote(student)} --file mail.py")
        self.set_score(student, points)

    def enter_grade(self):
        student = self.rng.choice([*self.scores])
        self.gradebook[student] = self.by_hand[student] = self.rng.randrange(ALL_POINTS) + 0.25
        self.unseen.add(student)

    def pass_fresh_list(self, command="return out"):
        file = self.download_list()
        self.run(f"{command} --roster {file}")
        if undo := re.search("If it is current, run `(.*?)`", self.printed):
            self.run(undo[1])
            self.run(f"{command} --roster {file}")

    def pass_old_list(self):
        self.run(f"return out --roster {self.rng.choice(self.lists)}")

    def pass_old_download(self):
        self.run(f"grade {self.rng.choice(self.downloads)}/* --out out")

    def copy_course(self):
        copy = f"{Path.cwd()}x"
        shutil.copytree(".", copy, copy_function=shutil.copyfile)
        os.chdir(copy)
        for file in Path().rglob("*.*"):
            os.utime(file, (self.rng.uniform(1e9, 2e9),) * 2)

    def write_upload(self):
        self.run("return out")

    def import_upload(self):
        """Import the file at the top, and overlook any earlier upload."""
        self.import_file("out")

    def import_again(self):
        """The grader cannot prevent this. If it undoes a later grade, the next gradebook must raise that."""
        by_hand, self.by_hand = self.by_hand, {}
        before = dict(self.gradebook)
        for folder in sorted(Path("out/uploads").glob("*"))[-1:]:
            self.import_file(folder)
        self.by_hand = {student: grade for student, grade in by_hand.items() if self.gradebook[student] == grade}
        self.unseen.update(student for student in self.gradebook if self.gradebook[student] != before.get(student))

    def asked(self):
        return re.findall(r"(\w+, \w+)(?: has no score yet)?: the (?:gradebook has|lab's score is)", self.printed)

    def answer(self):
        """Keep the grades by hand that the question shows, and accept the lab's other scores."""
        for student in self.asked():
            grade = self.by_hand.get(student)
            is_shown = re.search(f"{student}( has no score yet)?: the gradebook has {grade},", self.printed)
            if is_shown or grade is None:
                self.run(f"{'keep' if is_shown else 'accept'} out {shlex.quote(student)}")

    def finish(self):
        self.pass_fresh_list()
        while self.asked():
            # The same gradebook again shows nothing new, so the staff says that it has not imported these uploads
            for undo in re.findall("take it back: `(.*?)`", self.printed.partition("the class page is")[2]):
                if "you may have uploaded" in self.printed:
                    self.run(undo)
            before = self.asked()
            self.answer()
            assert self.asked() != before or not before
        assert "questions" not in self.printed
        self.write_upload()
        for undo in re.findall("not imported it, take it back: `(.*?)`", self.printed):
            self.run(undo)
            self.write_upload()
        for folder in [*re.findall(r"import the earlier upload (\S+)", self.printed), "out"]:
            self.import_file(folder)
        for student, score in self.scores.items():
            intended = [self.by_hand[student]] if student in self.by_hand else self.grades_for(student, score)
            assert self.gradebook[student] in intended, student

    def grades_for(self, student, score):
        return score, self.grade_after_import(student, score)

    # -- the property

    def check_each_grade_is_accounted_for(self):
        """Each row at the top has the student's score. Each other wrong grade has a question or a next step."""
        for student, cell in read_scores().items():
            assert float(cell) == self.scores[student]
        last_lines = self.printed.partition("the class page is")[2]
        has_step = re.search("earlier upload|to write the upload|for the next upload", last_lines)
        for student, score in self.scores.items():
            is_right = self.gradebook.get(student) in (
                self.by_hand.get(student, score),
                *self.grades_for(student, score),
            )
            is_named = student in self.asked() or student in read_scores() or has_step
            assert is_right or is_named or student in self.unseen, student


@pytest.mark.parametrize("seed", range(int(os.environ.get("TERMS", 10))))
def test_no_grade_is_wrong_without_a_question_or_a_named_upload(course, monkeypatch, seed):
    monkeypatch.setattr(settings, "collect", lambda grading: dict.fromkeys(TESTS, "2A"))
    Term(course, random.Random(seed)).play()
