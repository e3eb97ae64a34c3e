"""Each student gets the score of their own work, or a question, whatever else the submission contains."""

import io
import random
import tarfile
from pathlib import Path

import pytest

from labgrade.commands import settings
from labgrade.submissions.safe_copy import SizeLimits, SubmissionCopy
from labgrade.submissions.submission import look, take
from labrun.installation.labs import LABS
from labrun.installation.own_lab import own_lab_in
from labrun.labs.shards.description import CONTROLLER
from support.course.own_lab_example import FILES as OWN_LAB
from support.course.small_course import FAILS, PASSES
from support.course.small_course import course as course
from support.course.submissions import folder, zipped

pytestmark = pytest.mark.quick


def written(piece, main, label):
    """A student's files for a piece. The main one has the path `main`, and ends with the label."""
    files = {str(Path(main).with_name(name)): "def MakeClerk(*ends): ..." for name in piece.entry_files[1:]}
    return files | {main: f"def {piece.entry_points[0]}:\n    return {label!r}"}


def given(lab, piece, kind, main, more=""):
    """The lab's "skeleton" or "reference" for a piece."""
    paths = [main, *(str(Path(main).with_name(Path(file.reference).name)) for file in piece.files[1:])]
    return {path: (lab.home / getattr(f, kind)).read_text() + more for path, f in zip(paths, piece.files, strict=True)}


def packed(rng, name, files):
    data = io.BytesIO()
    if rng.random() < 0.5:
        return {f"{name}.zip": zipped(data, files).getvalue()}
    with tarfile.open(fileobj=data, mode="w:gz") as archive:
        for path, text in files.items():
            content, info = text.encode() if isinstance(text, str) else text, tarfile.TarInfo(path)
            info.size = len(content)
            archive.addfile(info, io.BytesIO(content))
    return {f"{name}.tar.gz": data.getvalue()}


def draw_piece(rng, lab, piece):
    """Return the files for a piece, the label of the student's work or None, and whether a question is allowed."""
    usual, name = piece.main_file, Path(piece.main_file).name
    main = rng.choice([usual, usual, f"my_{piece.key}/{name}", f"src/{piece.key}_final/{name}"])
    kinds = ["skeleton", "reference"] if piece.package else ["skeleton"]
    if rng.random() < 0.15:
        return given(lab, piece, rng.choice(kinds), usual) | given(lab, piece, "skeleton", main), None, True
    files, has_rival = written(piece, main, "own"), False
    if main != usual and rng.random() < 0.7:
        has_rival = rng.random() < 0.3
        files |= given(lab, piece, rng.choice(kinds), usual, "\nDEBUG = True\n" * has_rival)
    if rng.random() < 0.5:
        files |= given(lab, piece, rng.choice(kinds), f"a_{piece.key}/{name}")
    if rng.random() < 0.5:
        label = rng.choice(["own", "older"])
        backup = written(piece, f"{rng.choice(['backup', 'z'])}/{usual}", label)
        files |= packed(rng, f"old_{piece.key}", backup) if rng.random() < 0.5 else backup
        has_rival |= label == "older" and main != usual
    return files, "own", has_rival


def draw_environment(rng, lab):
    top = rng.choice(["", "env/", "tools/python/"])
    files = {f"{top}bin/python": bytes(400_000)} | {f"{top}lib/{n}.py": "" for n in range(150)}
    for piece in lab.pieces:
        files |= written(piece, f"{top}lib/site-packages/{piece.main_file}", "installed")
    return files | {top + rng.choice(["pyvenv.cfg", "conda-meta/history"]): ""}


@pytest.mark.parametrize("seed", range(60))
def test_own_work_is_graded_or_the_grader_asks(tmp_path, monkeypatch, seed):
    monkeypatch.setattr(SubmissionCopy, "limits", SizeLimits(size=300_000, files=100, entries=150))
    rng = random.Random(seed)
    lab = [*LABS, own_lab_in(folder(tmp_path / "lab", OWN_LAB))][seed % 5]
    drawn = {piece: draw_piece(rng, lab, piece) for piece in lab.pieces}
    form = rng.choice(["folder", "archive", "archives in a folder", "uploads"])
    files = draw_environment(rng, lab) if form != "uploads" and rng.random() < 0.5 else {}
    for number, (piece, (of_piece, _, _)) in enumerate(drawn.items()):
        name = f"ada_101_{9000 + 100 * number}_{piece.key}" if form == "uploads" else piece.key
        files |= of_piece if form in ("folder", "archive") else packed(rng, name, of_piece)
    path = folder(tmp_path / "ada", packed(rng, "all", files) if form == "archive" else files)

    (submission,) = look(path.iterdir() if form == "uploads" else [path], piece=lab.pieces[0])
    take(submission, folder(tmp_path / "copy", {}))
    (root,) = (tmp_path / "copy").iterdir()
    for piece, (_, label, may_ask) in drawn.items():
        work = submission.work[piece.key]
        if work.files:
            expected = repr(label) if label else (lab.home / piece.files[0].skeleton).read_text()
            assert (root / work.files[0]).read_text().endswith(expected)
        else:
            assert may_ask, work
            assert len(work.others) > 1, work


def test_staff_chooses_among_candidates_until_the_files_change(course):
    folder(Path("in/ada"), {"a/raft.py": FAILS, "b/raft.py": PASSES})
    printed = course.grade()
    assert "may be in a/raft.py, b/raft.py\n    To choose: `labgrade regrade out ada --file FILE`" in printed
    course.run("regrade", "out", "ada", "--file", "b/raft.py")
    assert "questions" not in course.grade()
    assert course.scores() == {"ada": 10}
    course.write("in/ada/a/raft.py", f"{PASSES}x = 1")
    assert "To choose: " in course.grade()


def test_later_piece_is_asked_about_and_named_only_if_it_is_graded(course, monkeypatch):
    rivals = written(CONTROLLER, "a/server.py", "a") | written(CONTROLLER, "b/server.py", "b")
    folder(Path("in/ada"), {"raft.py": f"import log\n{PASSES}", "log.py": "", **rivals})
    assert "controller" not in course.grade()
    monkeypatch.setattr(settings, "collect", lambda grading: {"TestInitialElection2A": "2A", "TestBasic": "4A"})
    assert "its controller may be in a/server.py, b/server.py" in course.grade()
    course.run("regrade", "out", "ada", "--file", "in/ada/b")
    assert "left out: a/server.py" in Path("out/index.html").read_text()
    graded = "graded: raft.py in the folder ada, with log.py; the controller: b/server.py, b/client.py"
    assert graded in Path("out/ada/feedback.txt").read_text()
