"""The parts of the sandbox `bwrap` that concern bubblewrap: its options, and remedies for its errors."""

import os
from collections.abc import Iterable
from pathlib import Path

from labgrade.sandbox.files import DEVICES, TEMPORARY, VisibleFiles
from labgrade.sandbox.process import SandboxJob

ORIGINAL = "/submission"  # where bubblewrap shows the submission's folder, of which each process makes a copy
NAMESPACES = ("--unshare-pid", "--unshare-net", "--unshare-ipc", "--unshare-uts", "--unshare-cgroup-try")

_ALLOW_NAMESPACES = "sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0"
_NO_CAPABILITIES = (
    "Ubuntu's AppArmor forbids it. To allow it until the next reboot: "
    f"{_ALLOW_NAMESPACES}. To allow it permanently, add an AppArmor profile for bwrap"
)
REMEDIES = {  # by a part of the error message
    # Ubuntu 24.04 gives no capabilities in a user namespace. bubblewrap first misses them when it sets up the network.
    "loopback: Failed RTM_NEWADDR": _NO_CAPABILITIES,
    "setting up uid map: Permission denied": _NO_CAPABILITIES,
    # From Ubuntu 25.04 on, bubblewrap has them, but the programs that it starts (labgrade.sandbox.confine) do not.
    "unshare: Operation not permitted": (
        "Ubuntu's AppArmor forbids it, and Landlock cannot take its place. To allow it until the next reboot: "
        f"sudo apparmor_parser -R /etc/apparmor.d/bwrap-userns-restrict && {_ALLOW_NAMESPACES}"
    ),
    # With the setuid bit, bubblewrap gives no capabilities to the programs that it starts.
    "in setuid mode": (
        "With the setuid bit, bwrap needs user namespaces and Landlock (Linux 5.13). Without Landlock, allow user "
        "namespaces to all users, and remove the bit: sudo chmod u-s $(command -v bwrap). Or grade as root"
    ),
    "Unknown option": "Install bubblewrap 0.4 or newer",
}


def remedy_for(error: str) -> str:
    """Return a sentence with the command that fixes an error, or "" if none is known."""
    return next((remedy for message, remedy in REMEDIES.items() if message in error), "")


def file_options(files: VisibleFiles, job: SandboxJob, *, sized: bool) -> list[str]:
    """Return the options that build the file system of a process. With `sized`, its folders have a limited size."""

    def tmpfs(path: str, size: int) -> list[str]:
        return [*(["--size", str(size)] if sized else []), "--tmpfs", path]

    options = ["--dir", "/dev"]
    for path in TEMPORARY:
        options += tmpfs(path, job.limits.file_size)
    for path in sorted(_parents([*files.shown, *files.links, *DEVICES, *filter(None, (job.copy, job.writable))])):
        options += ["--dir", path]  # bubblewrap itself would create it with rights for root only
    for path in files.shown:
        options += ["--ro-bind-try", path, path]
    for link in files.links:
        options += ["--symlink", os.readlink(link), str(link)]
    for path in DEVICES:
        options += ["--dev-bind", path, path]
    covered = list(filter(os.path.isdir, files.hidden_in_shown))
    for path in files.hidden_in_shown:
        options += ["--tmpfs", path] if path in covered else ["--ro-bind", "/dev/null", path]
    if job.copy:
        options += ["--ro-bind", str(job.copy), ORIGINAL, *tmpfs(str(job.copy), job.limits.folder_size)]
    if job.writable:
        for path in sorted(_parents([job.writable])):  # again, because it may lie in a covered folder
            options += ["--dir", path]
        options += ["--bind", str(job.writable), str(job.writable)]
    return [*options, *(word for path in covered for word in ("--remount-ro", path))]


def shown_below_tmp(files: VisibleFiles) -> list[str]:
    """Return the outermost shown paths in temporary folders. A process that mounts its own must keep them."""
    folders = tuple(f"{folder}/" for folder in TEMPORARY)
    below = [path for path in files.shown if path.startswith(folders) and os.path.exists(path)]
    return [path for path in below if _parents([path]).isdisjoint(below)]


def _parents(paths: Iterable[str | Path]) -> set[str]:
    return {str(parent) for path in paths for parent in Path(path).parents} - {"/", "/dev", *TEMPORARY}
