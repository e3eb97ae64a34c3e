"""Tests that each independently written mistake still does its harm."""

import pytest

from tools.unseen_mistakes import mistakes_in

pytestmark = pytest.mark.release


@pytest.mark.parametrize("mistake", mistakes_in(), ids=lambda mistake: mistake.name)
def test_proof_fails_only_with_the_mistake(mistake, lab):
    lab.solution((mistake.folder / "proof.py").read_text(), "test_proof.py")
    correct = mistake.write_correct(lab.pytester.path / "correct")
    for solution, outcome in ((correct, "passed"), (mistake.write(lab.pytester.path), "failed")):
        option, path, *_ = mistake.options_for(solution)
        lab.run_as_given("test_proof.py", option, path, "--sim", "--seed=1", "--paper-rules=off").assert_outcomes(
            **{outcome: 1}
        )
