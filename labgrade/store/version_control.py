"""The files that let git merge two colleagues' copies of a grades folder.

Each command puts its inputs into files of their own, so these never conflict. Git keeps both sides of
`decisions.toml`, and ignores the outputs, which the next command computes again.
"""

from pathlib import Path

from labgrade.base.scratch import replace_file

GIT_FILES = {
    ".gitattributes": """\
# The kept files must keep their digests, so git must not convert their line ends.
* -text
decisions.toml text merge=union
records.jsonl merge=union
""",
    ".gitignore": """\
# `labgrade return` computes these outputs from the inputs.
/*/
/lock
/*.csv
/*.part
/feedback.zip
/grades.json
/index.html

!/class-lists/
!/class-lists/**
!/files/
!/files/**
!/inputs/
!/inputs/**
!/trials/
!/trials/**
!/uploads/
!/uploads/**
""",
}


def write_git_files(out: Path) -> None:
    """Write the files unless they exist, because the staff may have changed them. Raises OSError."""
    for name, text in GIT_FILES.items():
        if not (out / name).exists():
            replace_file(out / name, text.encode())
