"""Get the score that Gradescope's autograder gives the submission `in/ada`."""

import json
import shutil
import zipfile
from pathlib import Path

from labgrade import autograder


def on_gradescope(grading, tests, monkeypatch):
    monkeypatch.setattr(autograder, "write_autograder", lambda *arguments: None)
    monkeypatch.setattr(autograder, "collect", lambda grading: tests)
    autograder.make_zip(Path("autograder.zip"), grading)
    with zipfile.ZipFile("autograder.zip") as archive:
        archive.extractall("root/source")
    shutil.copytree("in/ada", "root/submission")
    autograder.main(Path("root").absolute())
    return json.loads(Path("root/results/results.json").read_text())["score"]
