"""A generated term with several attempts, whose assistant pastes the first command of each question.

Students hand in at any time, also between two downloads of the assistant, and sometimes the same files again. No upload
may put a grade on an empty attempt or on other files, lower a grade without a question, or replace a kept one. After
each round, the last attempts have their grades, and a second import after a new export changes nothing.
"""

import random
import re
from datetime import timedelta
from pathlib import Path

from support.course.mock_platforms import DAY, DUE, TEAM, Canvas, GradescopeWithCanvas, Moodle
from support.course.recorded_course import FURTHER_PART, STUDENTS
from support.course.term_model import ALL_POINTS, raft

EVENTS = {
    "edits": "a student changes a Moodle attempt that has its grade",
    "corrections": "the staff keeps a grade of its own, waives a penalty, or grades a mailed file",
    "groups": "two students hand in together on Gradescope, and one of them has an extension",
    "postponement": "Gradescope's deadline is later than `due` in the autograder, or `due` is later than Moodle's",
    "colleagues": "a colleague changes a grade after the last class list, and the assistant uploads once more",
    "reuse": "the assistant tries to grade the next assignment with the same --out",
    "rehearsal": "the first run is never uploaded; the assistant tries `keep` if new files then score less",
    "spellings": "`due` is written in another form, or in another zone than Moodle's local times",
}
CLEAR_DUES = [
    "2026-12-04 23:59 America/New_York",
    "2026-12-05 04:59 UTC",
    "2026-12-05 05:59 Europe/Oslo",
    "2026-12-04 8:59 PM -08:00",
    "2026-12-05T10:29+05:30",
]
UNCLEAR_DUES = [
    "12-04-2026 23:59 -05:00",
    "12/04/2026 23:59 -05:00",
    "4.12.2026 23:59 -05:00",
    "2026-12-04 23:59 -04:60",
]
"""The grader must refuse these spellings of the deadline."""

KINDS = ["automatically", "Gradescope", "never", "until pass", "Canvas", "manually"]  # or how Moodle reopens
ROUNDS = 4
MAX_STEPS = 10  # commands from a download to the upload


class Term:
    def __init__(self, course, seed, events=tuple(EVENTS)):
        self.course = course
        self.rng = rng = random.Random(seed)
        self.events = events
        kind = KINDS[seed % len(KINDS)]
        has_due = rng.random() < 0.5
        self.knows_zone = False
        self.acts = []
        if kind == "Canvas":
            self.platform = Canvas(course, rng, has_due=has_due)
        elif kind == "Gradescope":
            has_team, is_postponed = self.happens("groups", 0.7), self.happens("postponement", 0.5)
            self.platform = GradescopeWithCanvas(
                course, rng, has_due=has_due, has_team=has_team, is_postponed=is_postponed
            )
        else:
            self.platform = Moodle(course, rng, kind, has_due=has_due, has_edits="edits" in events)
        self.mistakes = self.platform.mistakes
        self.due = str(DUE)
        if has_due and self.happens("spellings", 0.7):
            self.due = repr(rng.choice([*CLEAR_DUES, *UNCLEAR_DUES]))
        elif has_due and isinstance(self.platform, Moodle) and self.happens("postponement", 0.5):
            self.platform.postponement = timedelta(hours=rng.choice([8, 24, 36]))
            self.due = str(DUE + self.platform.postponement)

    @property
    def setting(self):
        """The platform, the policy's deadline and the staff's own acts, in words."""
        team = " with a team" if len(self.platform.team_of(TEAM[0])) > 1 else ""
        due = f"due = {self.due}" if self.platform.has_due else "no due"
        return ", ".join([f"{type(self.platform).__name__}{team}", due, *dict.fromkeys(self.acts)])

    def happens(self, event, chance):
        return self.rng.random() < chance and event in self.events

    def play(self):
        """Return the grader's mistakes. The term goes on after a mistake, so that two versions can be compared."""
        self.write_policy("policy.toml", "2A")
        for number in range(ROUNDS):
            output = self.grade_a_download(number)
            if number == 0 and self.happens("rehearsal", 0.3):
                continue
            self.follow(output)
            if self.rng.random() < 0.3:  # she uploads once more
                self.follow(self.run("return out"))
            if self.happens("corrections", 0.5):
                self.correct_a_grade()
            if self.happens("reuse", 0.15):
                self.reuse_the_folder()
            self.check_grades()
            self.check_second_import()
        return self.mistakes

    def write_policy(self, file, parts):
        lines = ["[tool.labgrade]", f'parts = "{parts}"']
        lines += [f"{key} = {value!r}".replace(":", " =") for key, value in self.platform.policy.items()]
        if self.knows_zone:
            lines.append('worksheet_zone = "America/New_York"')
        if self.platform.has_due:
            lines.append(f"due = {self.due}")
        self.course.write(file, "\n".join(lines))

    def run(self, command):
        output = self.course.run(command)
        if output.status:
            self.mistakes.append(f"`{command}` ends with status {output.status}")
        replaced = output.text.partition("the upload replaces these grades:")[2].partition("\n\n")[0]
        self.acts += [f"accept for {student}" for student in STUDENTS if student in replaced]
        return output

    def grade_a_download(self, number):
        platform, rng = self.platform, self.rng
        # Without `due`, Moodle's status does not tell the penalty in the first hour of a day
        minutes = rng.choice([-4, 20, -600] if platform.has_due else [70, -600])
        platform.now = max(platform.now, DUE + (number - 1) * DAY + timedelta(minutes=minutes))
        for student in rng.sample([*STUDENTS], 2):
            platform.hand_in(student)
        command = f"grade {platform.download_submissions()} --out out --policy policy.toml"
        # Only Moodle's class list can show that the files are outdated, and only if it has shown these files before.
        if number and rng.random() < 0.4:
            reopened = [student for student, attempt in platform.last_attempts().items() if not attempt.code]
            if reopened:
                platform.hand_in(rng.choice(reopened))
        if number == 0 or rng.random() < 0.7:
            command += f" --roster {platform.download_class_list()}"
        if self.due.strip("'") in UNCLEAR_DUES:
            if not self.course.run(command).status:
                self.mistakes.append(f"the grader guesses the meaning of due = {self.due}")
            self.due = str(DUE)
            self.write_policy("policy.toml", "2A")
        return self.run(command)

    def correct_a_grade(self):
        platform, rng = self.platform, self.rng
        graded = [student for student, grade in platform.gradebook().items() if grade is not None]
        if not graded:
            return
        student = rng.choice(graded)
        correction = rng.choice(["own grade", "own grade", "waiver", "mailed file"])
        if correction == "own grade":
            self.enter_own_grade(student)
            command = f"return out --roster {platform.download_class_list()}"
        elif correction == "waiver":
            platform.waived.add(platform.attempts[student][-1].code)
            self.acts += [f"waiver for {member}" for member in platform.team_of(student)]
            command = f"return out --on-time '{student}'"
        else:
            points = rng.randint(1, ALL_POINTS)
            for member in platform.team_of(student):
                platform.attempts[member][-1].points = points
            platform.tick()
            file = f"mail{platform.files}/raft.py"
            self.course.write(file, raft(points, file), platform.now.timestamp())
            command = f"regrade out '{student}' --file {file}"
        self.follow(self.run(command))

    def reuse_the_folder(self):
        grades = Path("out/grades.csv").read_text()
        self.write_policy("next.toml", f"2A or {FURTHER_PART}")
        output = self.course.run(f"grade {self.platform.download_submissions()} --out out --policy next.toml")
        if not output.status or Path("out/grades.csv").read_text() != grades:
            self.mistakes.append("the next assignment changes this one's scores")

    def check_second_import(self):
        platform = self.platform
        self.run(f"return out --roster {platform.download_class_list()}")
        before = platform.gradebook()
        platform.upload()
        if platform.gradebook() != before:
            self.mistakes.append(f"a second import changes {before} to {platform.gradebook()}")
        graded = [student for student, grade in platform.gradebook().items() if grade is not None]
        if graded and self.happens("colleagues", 0.3):
            self.enter_own_grade(self.rng.choice(graded))
            self.run("return out")
            platform.upload()
            self.follow(self.run(f"return out --roster {platform.download_class_list()}"))

    def enter_own_grade(self, student):
        attempt = self.platform.attempts[student][-1]
        attempt.grade = self.rng.randrange(ALL_POINTS) + 0.25  # no score of the lab has this fraction
        attempt.graded_at = self.platform.tick()
        attempt.is_kept = True
        self.acts.append(f"own grade for {student}")

    def follow(self, output):
        """Paste the first command until the next step is the upload. The assistant downloads each thing only once."""
        downloads = {"FILE": self.platform.download_class_list, "SUBMISSIONS": self.platform.download_submissions}
        done = set()
        for _ in range(MAX_STEPS):
            output = self.try_to_keep_higher_score(output)
            commands = [command for command in self.commands_for(output) if done.isdisjoint(command.split())]
            if not commands:
                if question := self.open_question(output):
                    self.mistakes.append(f"a question stays open: {question}")
                self.platform.upload()
                return
            command = commands[0]
            for word, download in downloads.items():
                if word in command.split():
                    command = command.replace(word, download())
                    done.add(word)
            if "POLICY" in command:  # the question about Moodle's zone
                self.knows_zone = True
                self.write_policy("policy.toml", "2A")
                command = command.replace("POLICY", "policy.toml")
            elif " grade " in command:
                done.discard("FILE")  # the new files may be newer than the list
            output = self.run(command)
        self.mistakes.append("the printed steps do not lead to an upload")

    def try_to_keep_higher_score(self, output):
        """Run `keep` for a student whose higher score was never uploaded. The grader should refuse."""
        for student, grade in self.platform.gradebook().items():
            is_asked = re.search(f"{student}.*: the lab's score is .* you may have uploaded", output.questions)
            if is_asked and grade is None and self.happens("rehearsal", 0.5):
                answer = self.course.run(f"keep out '{student}'")
                return output if answer.status else answer
        return output

    def open_question(self, output):
        """Return the first line of the first question that needs an answer; "" if there is none."""
        lines = [question.splitlines()[0] for question in output.list_of_questions]
        return lines[0] if lines else ""

    def commands_for(self, output):
        """Return the commands that the assistant would run after some output, in that order."""
        kept = [student for student, attempt in self.platform.last_attempts().items() if attempt.is_kept]
        commands = [f"keep out '{student}'" for student in kept if output.asks_about_grade_of(student)]
        for command in re.findall("`(labgrade .*?)`", output.questions):
            overwritten = [student for student in kept if re.search(f" accept .*{student.replace(' ', '_')}", command)]
            if overwritten:  # as in the question whether a new attempt has the old files
                commands.append(f"keep out '{overwritten[0]}'")
            elif "POLICY" in command and "nobody has handed in by" in output.questions:
                continue  # the policy's deadline is right
            elif not re.search(
                "--on-time|--late |--file FILE", command
            ):  # the grader has all dates and the right files
                commands.append(command)
        return [*commands, *self.steps_to_upload(output.text)]

    def steps_to_upload(self, printed):
        commands = []
        if self.platform.has_newer_grades or len(self.course.files_to_import("scores.csv")) > 1:
            commands += re.findall("since your last .*, pass a new one first: `(.*?)`", printed)
        commands += self.course.imports.commands_to_take_back(printed)
        commands += re.findall("(?:for the next|to write the) upload.* run `(.*?)`", printed)
        if "for the next upload" in printed:  # she may have passed today's list already
            commands.append("return out")
        return commands

    def check_grades(self):
        for student, attempts in self.platform.attempts.items():
            submitted = [attempt for attempt in attempts if attempt.is_submitted]
            if not submitted or submitted[-1].is_kept:
                continue
            score = self.platform.true_grade(student, submitted[-1])
            if submitted[-1].grade not in (score, self.platform.true_score(student, submitted[-1])):
                self.mistakes.append(f"{student} has {submitted[-1].grade} after a round, not {score}")
