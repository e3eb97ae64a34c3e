"""Tests that a function needs only the decorator `diagnosis` for its lab to run it."""

import functools
import importlib
import inspect
import sys
from pathlib import Path

import pytest

from conftest import REPOSITORY
from labrun.installation.labs import LABS
from labrun.run.tools import tools_of
from labwatch.findings.evidence import Evidence
from labwatch.findings.examined_model import PlainModel
from labwatch.findings.finding import Detector
from labwatch.source import Source
from support.diagnosis import explain_model, texts_of
from support.fakes.raft_trial import FakeTrial

pytestmark = pytest.mark.quick

GENERAL = "labwatch.detectors"
OF_LABS = [
    f"labrun.labs.{folder.parent.name}.diagnoses" for folder in sorted(REPOSITORY.glob("labrun/labs/*/diagnoses"))
]

FAMILIES = {  # that a package accepts
    GENERAL: "SLIP PITFALL DEFECT",
    "labrun.labs.raft.diagnoses": "PITFALL DEFECT WRONG_STEP SYMPTOM",
    "labrun.labs.service.diagnoses": "PITFALL DEFECT SYMPTOM",
    "labrun.labs.shards.diagnoses": "PITFALL DEFECT SYMPTOM",
}

NEW_FILE = """
from labwatch.findings.finding import Family, Finding, diagnosis

@diagnosis("new mistake", Family.{family})
def new_mistake(trial):
    yield Finding("saw a new mistake")
"""


def diagnoses_below(package):
    """Yield the name and the detector of each diagnosis in a folder, even where `diagnoses_in` does not look."""
    for file in sorted(REPOSITORY.joinpath(*package.split(".")).rglob("*.py")):
        module = ".".join(file.relative_to(REPOSITORY).with_suffix("").parts).removesuffix(".__init__")
        for name, value in vars(importlib.import_module(module)).items():
            if isinstance(value, Detector) and value.is_diagnosis:
                yield f"{module}.{name}", value


def detectors_in(value):
    """Yield the detectors of a list, and those that wrappers such as `only_if` and `of_raft` call."""
    if isinstance(value, Detector):
        yield value
        yield from detectors_in(value.find)
    elif isinstance(value, functools.partial):
        yield from detectors_in(value.args)
    elif inspect.isfunction(value):
        yield from detectors_in([cell.cell_contents for cell in value.__closure__ or ()])
    elif isinstance(value, list | tuple):
        for each in value:
            yield from detectors_in(each)


def left_out(package, detectors):
    diagnoses, used = dict(diagnoses_below(package)), list(detectors_in(detectors))
    assert diagnoses
    return [name for name, diagnosis in diagnoses.items() if diagnosis not in used]


@pytest.mark.parametrize("lab", LABS, ids=lambda lab: lab.parts[0].name)
def test_each_lab_runs_its_own_diagnoses_and_the_general_ones(lab):
    detectors = tools_of(lab).diagnostics().detectors
    own = f"{lab.tools_packages[0]}.diagnoses"
    assert [*left_out(GENERAL, detectors), *left_out(own, detectors)] == []


@pytest.fixture
def detectors_with_new_file(tmp_path, monkeypatch):
    """Return a function that adds a file with one diagnosis to a package, and returns the package's detectors."""
    added = []

    def add(name, family):
        package = importlib.import_module(name)
        added.append(package)
        (tmp_path / "new_file.py").write_text(NEW_FILE.format(family=family))
        monkeypatch.setattr(package, "__path__", [*package.__path__, str(tmp_path)])
        copy = {"__name__": name}  # other tests keep the package's own lists
        exec(Path(package.__file__).read_text("utf-8"), copy)
        return copy.get("DETECTORS") or [*copy["MISTAKES_OF_SERVICE"], *copy["WRONG_EFFECTS"]]

    yield add
    for package in added:
        sys.modules.pop(f"{package.__name__}.new_file", None)
        vars(package).pop("new_file", None)


@pytest.mark.parametrize(
    ("package", "family"),
    [(package, family) for package in (GENERAL, *OF_LABS) for family in FAMILIES[package].split()],
)
def test_new_file_needs_no_other_edit(detectors_with_new_file, package, family):
    detectors = detectors_with_new_file(package, family)
    assert "new mistake" in {detector.kind for detector in detectors_in(detectors)}


def test_new_file_gives_a_cause(detectors_with_new_file):
    model = PlainModel(Evidence(FakeTrial().journal, Source([])))
    assert texts_of(explain_model(model, detectors_with_new_file(GENERAL, "DEFECT"))) == ("saw a new mistake",)
