"""Decide which items spend time on hidden runs, so that a run explains each subject only once.

A subject is a text that is equal for trials with the same explanation, such as a kind of failure or a broken rule.
"""

from collections import Counter
from typing import NamedTuple

import pytest

from labrun.session.items.shared_folder import share, shared_folder
from labrun.session.result_store import digest


class EarlierExplanation(NamedTuple):
    """The result of a recording, to which later trials with the same subject refer."""

    test: str
    kind: str = ""  # of the mistake
    place: str = ""


class Claims:
    """The subjects that items have taken on. --check passes the `answers` from one job to the next."""

    def __init__(self) -> None:
        self.answers: dict[str, EarlierExplanation] = {}
        self._claims: Counter[str] = Counter()

    def claim(self, item: pytest.Item, subject: str, *, limit: int = 1, in_all_processes: bool = False) -> bool:
        """Return whether `item` should explain a subject: it has no answer, and fewer than `limit` earlier claims.

        The workers of xdist finish in any order, and the terminal follows the order of collection. So with
        `in_all_processes`, only the claims of items that come before `item` count as earlier.
        """
        if subject in self.answers:
            return False
        if not in_all_processes:
            self._claims[subject] += 1
            return self._claims[subject] <= limit
        place = item.session.items.index(item)
        claims = shared_folder(item.config).glob(f"*.{digest(subject)}")
        if sum(int(file.stem) <= place for file in claims) >= limit:
            return False
        share(item.config, f"{place}.{digest(subject)}")
        return True


_CLAIMS = pytest.StashKey[Claims]()


def claims_of(config: pytest.Config) -> Claims:
    return config.stash.setdefault(_CLAIMS, Claims())
