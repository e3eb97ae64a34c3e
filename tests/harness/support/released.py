"""The archives of data that released versions wrote."""

import tarfile
from pathlib import Path

RELEASED = Path(__file__).parents[1] / "test_project" / "released"


def unpack(name: str, to: Path, folder: str = "") -> None:
    with tarfile.open(RELEASED / f"{name}.tar.xz") as archive:
        archive.extraction_filter = getattr(tarfile, "data_filter", None)  # Python has filters since 3.11.4
        archive.extractall(to, [member for member in archive if member.name.startswith(folder)])
