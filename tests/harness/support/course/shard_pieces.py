"""The files of lab 4's pieces as students hand them in, and short tests for them."""

from conftest import REPOSITORY
from support.paths import SOLUTIONS

RAFT = (SOLUTIONS / "styles/ticker.py").read_text()
ONE_JOIN = """
import pytest
pytestmark = getattr(pytest.mark, "4B")

def TestOneJoin(make_config):
    with make_config(3) as cfg:
        clerk = cfg.makeClient()
        cfg.join(0)
        clerk.Put("k", "a")
        clerk.Append("k", "b")
        clerk.check("k", "ab")
"""
OWN_WORK = "\n\nMINE = 1\n"  # makes a file differ from the lab's


def piece(source: str, folder: str, *, server: str = OWN_WORK, client: str = "") -> dict[str, str]:
    """Return the files of the lab's folder `source` by their paths in `folder`, with more lines in two of them."""
    more = {"server.py": server, "client.py": client, "common.py": ""}
    texts = {name: (REPOSITORY / source / name).read_text() + lines for name, lines in more.items()}
    return {f"{folder}/{name}".lstrip("/"): text for name, text in texts.items()}


def all_pieces(controller: str = "shardctrler", service: str = "shardkv") -> dict[str, str]:
    """Return a correct Raft, and the other two pieces in these folders."""
    return {"raft/raft.py": RAFT, **piece("shardctrler", controller), **piece("shardkv", service)}


def with_package_imports(files: dict[str, str], controller: str, service: str) -> dict[str, str]:
    """Let the pieces import their modules by the names of the lab's packages, and the service the controller's clerk."""
    files = {**files}
    for folder, package in ((controller, "shardctrler"), (service, "shardkv")):
        files[f"{folder}/common.py"] += f"\nFROM_{package.upper()} = True\n"
        for name in (f"{folder}/server.py", f"{folder}/client.py"):
            files[name] = files[name].replace("from .common import", f"from {package}.common import")
    files[f"{service}/client.py"] += (
        "\nfrom shardctrler.client import MakeClerk as MakeCtrlerClerk\n"
        "from shardctrler.common import FROM_SHARDCTRLER\nfrom shardkv.common import FROM_SHARDKV\n"
    )
    return files
