"""A generated term with several attempts, whose assistant pastes the first command of each question.

Students hand in at any time, also between two downloads of the assistant, and sometimes the same files again. No upload
may put a grade on an empty attempt or on other files, lower a grade without a question, or replace a kept one. After
each round, the last attempts have their grades.
"""

import random
import re
from dataclasses import replace
from datetime import timedelta

from support.course.mock_platforms import DAY, DUE, POLICY, GradescopeWithCanvas, Moodle
from support.course.recorded_course import FURTHER_PART, STUDENTS
from support.course.term_model import ALL_POINTS, raft

EVENTS = {
    "edits": "a student changes a Moodle attempt that has its grade",
    "corrections": "the staff keeps a grade of its own, waives a penalty, or grades a mailed file",
    "groups": "two students hand in together on Gradescope, and one of them has an extension",
    "postponement": "Gradescope's deadline is later than `due` in the autograder",
    "reuse": "the assistant grades the next assignment with the same --out, and takes the printed way back",
}
KINDS = ["automatically", "Gradescope", "never", "until pass", "Gradescope", "manually"]  # or how Moodle reopens
ROUNDS = 4
MAX_STEPS = 8  # commands from a download to the upload


class Term:
    def __init__(self, course, seed, events=tuple(EVENTS)):
        self.course = course
        self.rng = rng = random.Random(seed)
        self.events = events
        kind = KINDS[seed % len(KINDS)]
        has_due = rng.random() < 0.5  # versions up to 1.9 refuse a policy with this key
        if kind == "Gradescope":
            has_team, is_postponed = self.happens("groups", 0.7), self.happens("postponement", 0.5)
            self.platform = GradescopeWithCanvas(
                course, rng, has_due=has_due, has_team=has_team, is_postponed=is_postponed
            )
        else:
            self.platform = Moodle(course, rng, kind, has_due=has_due, has_edits="edits" in events)
        self.mistakes = self.platform.mistakes
        self.download = ""  # the last one of this assignment's submissions

    def happens(self, event, chance):
        return self.rng.random() < chance and event in self.events

    def play(self):
        """Return the grader's mistakes. The term goes on after a mistake, so that two versions can be compared."""
        self.write_policy("policy.toml", "2A")
        for number in range(ROUNDS):
            self.grade_a_download(number)
            if self.rng.random() < 0.3:  # she uploads once more
                self.follow(self.run("return out"))
            if self.happens("corrections", 0.5):
                self.correct_a_grade()
            if self.happens("reuse", 0.15):
                self.reuse_the_folder()
            self.check_grades()
        return self.mistakes

    def write_policy(self, file, parts):
        lines = ["[tool.labgrade]", f'parts = "{parts}"']
        lines += [f"{key} = {value!r}".replace(":", " =") for key, value in POLICY.items()]
        if self.platform.has_due:
            lines.append(f"due = {DUE}")
        self.course.write(file, "\n".join(lines))

    def run(self, command):
        output = self.course.run(command)
        if output.status:
            self.mistakes.append(f"`{command}` ends with status {output.status}")
        return output

    def download_submissions(self):
        self.download = self.platform.download_submissions()
        return self.download

    def grade_a_download(self, number):
        platform, rng = self.platform, self.rng
        # Without `due`, Moodle's status does not tell the penalty in the first hour of a day
        minutes = rng.choice([-4, 20, -600] if platform.has_due else [70, -600])
        platform.now = max(platform.now, DUE + (number - 1) * DAY + timedelta(minutes=minutes))
        for student in rng.sample([*STUDENTS], 2):
            platform.hand_in(student)
        command = f"grade {self.download_submissions()} --out out --policy policy.toml"
        # Only Moodle's class list can show that the files are outdated, and only if it has shown these files before.
        if number and rng.random() < 0.4:
            reopened = [student for student, attempt in platform.last_attempts().items() if not attempt.code]
            if reopened:
                platform.hand_in(rng.choice(reopened))
        if number == 0 or rng.random() < 0.7:
            command += f" --roster {platform.download_class_list()}"
        self.follow(self.run(command))

    def correct_a_grade(self):
        platform, rng = self.platform, self.rng
        graded = [student for student, grade in platform.gradebook().items() if grade is not None]
        if not graded:
            return
        student = rng.choice(graded)
        correction = rng.choice(["own grade", "own grade", "waiver", "mailed file"])
        if correction == "own grade":
            attempt = platform.attempts[student][-1]
            attempt.grade = rng.randrange(ALL_POINTS) + 0.25  # no score of the lab has this fraction
            attempt.graded_at = platform.tick()
            attempt.is_kept = True
            command = f"return out --roster {platform.download_class_list()}"
        elif correction == "waiver":
            platform.waived.update(platform.team_of(student))
            command = f"return out --on-time '{student}'"
        else:
            points = rng.randint(1, ALL_POINTS)
            for member in platform.team_of(student):
                platform.attempts[member][-1].points = points
            platform.tick()
            file = f"mail{platform.files}/raft.py"
            self.course.write(file, raft(points, file), platform.files)
            command = f"regrade out '{student}' --file {file}"
        self.follow(self.run(command))

    def reuse_the_folder(self):
        platform = self.platform
        attempts = {}
        for student, attempt in platform.last_attempts().items():
            if attempt.code and student not in attempts:
                other_work = replace(attempt)
                platform.fill(other_work)
                attempts |= dict.fromkeys(platform.team_of(student), other_work)
        if not attempts:
            return
        scores = self.course.scores()
        self.write_policy("next.toml", f"2A or {FURTHER_PART}")
        printed = self.run(f"grade {platform.download_submissions(attempts)} --out out --policy next.toml").text
        if way_back := re.search("[Tt]o go back.*?`(python .*?)`", printed):
            output = self.run(way_back[1].replace("SUBMISSIONS", self.download))
        else:  # version 1.10 describes this command in words
            output = self.run(f"grade {self.download} --out out -m 2A")
        if output.questions or self.course.scores() != scores:
            self.mistakes.append("the way back does not restore the first assignment's scores and answers")
        self.follow(output)

    def follow(self, output):
        """Paste the first command until the next step is the upload. The assistant downloads each thing only once."""
        downloads = {"FILE": self.platform.download_class_list, "SUBMISSIONS": self.download_submissions}
        done = set()
        for _ in range(MAX_STEPS):
            commands = [command for command in self.commands_for(output) if done.isdisjoint(command.split())]
            if not commands:
                if output.questions:
                    self.mistakes.append(f"a question stays open: {output.questions.strip().splitlines()[0]}")
                self.platform.upload()
                return
            command = commands[0]
            for word, download in downloads.items():
                if word in command.split():
                    command = command.replace(word, download())
                    done.add(word)
            if " grade " in command:
                done.discard("FILE")  # the new files may be newer than the list
            output = self.run(command)
        self.mistakes.append("the printed steps do not lead to an upload")

    def commands_for(self, output):
        """Return the commands that the assistant would run after some output, in that order."""
        kept = [student for student, attempt in self.platform.last_attempts().items() if attempt.is_kept]
        commands = [f"keep out '{student}'" for student in kept if output.asks_about_grade_of(student)]
        for command in re.findall("`(python .*?)`", output.questions):
            overwritten = [student for student in kept if re.search(f" accept .*{student.replace(' ', '_')}", command)]
            if overwritten:  # as in the question whether a new attempt has the old files
                commands.append(f"keep out '{overwritten[0]}'")
            elif not re.search("--on-time|--late", command):  # the grader has all dates, so it can tell who was late
                commands.append(command)
        reminder = "(?:first|if you have done so,) pass" if self.platform.has_newer_grades else "first pass"
        return commands or re.findall(f"{reminder} a new .*`(.*?)`", output.text)

    def check_grades(self):
        for student, attempts in self.platform.attempts.items():
            submitted = [attempt for attempt in attempts if attempt.is_submitted]
            if not submitted or submitted[-1].is_kept:
                continue
            score = self.platform.true_score(student, submitted[-1])
            if submitted[-1].grade != score:
                self.mistakes.append(f"{student} has {submitted[-1].grade} after a round, not {score}")
