"""Deep and long TOML is refused with a sentence."""

import pytest

from labgrade.base import policy
from labgrade.base.errors import GradingError
from labrun.installation.own_lab import LabError, own_lab_in

pytestmark = pytest.mark.quick

TEXTS = {
    "arrays": ("x = " + "[" * 5000 + "]" * 5000, "nests values"),
    "tables": ("x = " + "{x = " * 30 + "1" + "}" * 30, "nests values"),
    "keys": ("x." * 200_000 + "x = 1", "dots"),
    "lines": ("\n" * 2_000_000 + "# a comment", "1 MB"),
}


@pytest.mark.parametrize(("text", "reason"), TEXTS.values(), ids=TEXTS)
def test_lab_and_policy_are_refused(tmp_path, text, reason):
    (tmp_path / "lab.toml").write_text(f"{text}\n[lab]\n")
    with pytest.raises(LabError, match=reason):
        own_lab_in(tmp_path)
    with pytest.raises(GradingError, match=reason):
        policy.read(tmp_path / "lab.toml")
