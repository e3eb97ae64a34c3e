"""The archives of data that released versions wrote."""

import functools
import io
import lzma
import tarfile
from pathlib import Path

RELEASES = [
    "97a521f",
    "79d03a1",
    "b7ef8d7",
    "e33de1a",
    "3e1d70c",
    "4856d3b",
    "f1393c3",
    "25cf341",
    "c632e59",
    "51d5a3f0",
    "296c3b12",
    "0e554b85",
    "d24cef73",
    "adf01596",
    "15d286b2",
    "ec43f416",
    "4c39d745",
    "5f911ddb",
]
"""The commits of the releases, the oldest first."""

BEFORE_2_0 = RELEASES[: RELEASES.index("4c39d745")]
"""The releases whose grades folders the grader must convert."""

RELEASED = Path(__file__).parents[1] / "test_project" / "released"


def unpack(name: str, to: Path, folder: str = "") -> None:
    archive, members = _read(name)
    archive.extractall(to, [member for member in members if member.name.startswith(folder)], filter="fully_trusted")


@functools.lru_cache(maxsize=30)
def _read(name: str) -> tuple[tarfile.TarFile, list[tarfile.TarInfo]]:
    """Return a decompressed archive, and its members as tarfile's usual filter leaves them."""
    archive = tarfile.TarFile(fileobj=io.BytesIO(lzma.decompress((RELEASED / f"{name}.tar.xz").read_bytes())))
    return archive, [tarfile.data_filter(member, str(RELEASED)) for member in archive]
