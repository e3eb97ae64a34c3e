"""Generated correct Rafts pass in every mode without a finding."""

import itertools

import pytest

from support.course.sandboxed import needs_sandbox
from tools.correct_rafts.generator import draw
from tools.correct_rafts.modes import USUAL_MODES, Run

SEEDS = range(1, 5)


@pytest.mark.slow
@pytest.mark.parametrize(("mode", "seed"), list(itertools.product(USUAL_MODES, SEEDS)))
def test_generated_raft_has_no_fault(mode, seed):
    faults = Run(mode, seed).faults(draw(seed))
    assert faults == [], f"shrink it: python -m tests.harness.tools.correct_rafts --first {seed} --seeds 1"


@pytest.mark.release
@needs_sandbox
def test_generated_raft_gets_all_points():
    assert Run("sandbox", 6).faults(draw(6)) == []
