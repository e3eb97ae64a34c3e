"""Tests that each independently written mistake still does its harm."""

import pytest

from support.seeds import first_run
from tools.unseen_mistakes import mistakes_in

pytestmark = pytest.mark.release


@pytest.mark.parametrize("mistake", mistakes_in(), ids=lambda mistake: mistake.name)
def test_proof_fails_only_with_the_mistake(mistake, lab):
    lab.solution((mistake.folder / "proof.py").read_text(), "test_proof.py")
    correct, broken = mistake.write_correct(lab.pytester.path / "correct"), mistake.write(lab.pytester.path)

    def run(solution, seed):
        option, path, *_ = mistake.options_for(solution)
        return lab.run_as_given("test_proof.py", option, path, "--sim", f"--seed={seed}", "--paper-rules=off")

    seed, failed = first_run(lambda seed: (seed, run(broken, seed)), lambda pair: pair[1].ret != pytest.ExitCode.OK)
    failed.assert_outcomes(failed=1)
    run(correct, seed).assert_outcomes(passed=1)
