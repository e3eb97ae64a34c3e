"""The length of a hunt. pytest loads this module in every project, to parse `--hunt`."""

import re
from typing import NamedTuple


class Amount(NamedTuple):
    """How long a hunt lasts. One of the fields is None."""

    seconds: float | None = None  # of real time
    scenarios: int | None = None

    @property
    def word(self) -> str:
        """The amount as it is written on the command line."""
        return f"{self.seconds:g}" if self.scenarios is None else f"{self.scenarios}x"

    @classmethod
    def parse(cls, text: str) -> Amount | None:
        """Read seconds, as in "60", or a number of walks, as in "500x". Return None for any other text."""
        found = re.fullmatch(r"(?P<scenarios>\d{1,9})x|(?P<seconds>\d{1,9}(\.\d+)?)", text, re.ASCII)
        if not found or not float(found["scenarios"] or found["seconds"]):
            return None
        return cls(scenarios=int(found["scenarios"])) if found["scenarios"] else cls(seconds=float(found["seconds"]))
