"""The habits of the staff in generated terms: it imports each named upload once, and copies files without their times."""

import os
import random
import re
from pathlib import Path

LAST_TIME = 2_000_000_000  # in the year 2033


def shuffle_times(path: Path, rng: random.Random) -> None:
    """Give a random modification time to a file, or to a folder and all its contents."""
    for each in (path, *sorted(path.rglob("*"))):
        seconds = rng.randrange(LAST_TIME)
        os.utime(each, (seconds, seconds))


class Imports:
    """The staff's memory of the uploads that it has imported from a grades folder."""

    def __init__(self, out: str = "out") -> None:
        self._out = Path(out)
        self._done: set[Path] = set()

    def commands_to_take_back(self, printed: str) -> list[str]:
        """Return the printed `undo` of each outdated upload that the staff has not imported."""
        outdated = re.findall(r"the earlier upload (\S+) has outdated scores .*`(.*)`", printed)
        return [command for folder, command in outdated if Path(folder) not in self._done]

    def files_to_import(self, printed: str, name: str = "scores.csv") -> list[Path]:
        """Return a file of each upload that a command has named, and that the staff has not imported."""
        earlier = map(Path, re.findall(r"import the earlier upload (\S+)", printed))
        folders = [folder for folder in earlier if folder not in self._done]
        if "unless you have done so, upload" not in printed or self._uploads() != self._done:
            folders.append(self._out)
        return [folder / name for folder in folders if (folder / name).exists()]

    def finish(self) -> None:
        """Note that the staff has imported all named uploads."""
        self._done = self._uploads()

    def _uploads(self) -> set[Path]:
        return set(self._out.glob("uploads/[!.]*"))
