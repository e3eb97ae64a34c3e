"""Confine a process that is going to run a submission.

labgrade.sandbox passes the text of this file to Python (`-c`), followed by a call of `enter` or `fork_from`. The file
imports nothing of the project, which the process may not see, and little of Python, because each process pays for it.

- `enter` confines this process, and then runs a function.
- `fork_from` runs a function that forks processes, and lets each of them confine itself. The forking process keeps its
  rights, so it must not execute a line of the submission.

`confine` gives up rights in an order in which each step still has what it needs: limits, folders of its own, another
user, death with the parent, Landlock (files), seccomp (system calls). If a step fails, it raises OSError.
"""

import builtins
import errno
import functools
import io
import os
import struct
import sys
import time
from collections.abc import Sequence
from typing import Any

# From <linux/landlock.h>: rights for files, rights that apply to folders only, and all rights by version
EXECUTE, WRITE, READ, READ_FOLDER = 1, 2, 4, 8
FOLDERS_ONLY = 0b11_1111_1111_1000  # list, create, remove and move their contents
LANDLOCK_RIGHTS = {1: (1 << 13) - 1, 2: (1 << 14) - 1, 3: (1 << 15) - 1}

# System calls that reach other processes or rarely used parts of the kernel: numbers for each machine of AUDIT_ARCH
AUDIT_ARCH = {"x86_64": 0xC000003E, "aarch64": 0xC00000B7}
DENIED = {
    "socket": (41, 198),  # socketpair remains allowed, as it reaches no other process
    "ptrace": (101, 117),
    "process_vm_readv": (310, 270),
    "process_vm_writev": (311, 271),
    "shmget": (29, 194),
    "semget": (64, 190),
    "msgget": (68, 186),
    "mq_open": (240, 180),
    "add_key": (248, 217),
    "request_key": (249, 218),
    "keyctl": (250, 219),
    "unshare": (272, 97),
    "setns": (308, 268),
    "bpf": (321, 280),
    "userfaultfd": (323, 282),
    "io_uring_setup": (425, 425),
    # Processes could signal each other by locking or watching a file that they can only read.
    "flock": (73, 32),
    "inotify_init": (253, 26),
    "inotify_init1": (294, 26),
    # The processes of a fork server have one user, and one process group each. They could disturb each other, or leave
    # a process behind that tells later ones what it has seen.
    "setsid": (112, 157),
    "setpgid": (109, 154),
    "tkill": (200, 130),
    "pidfd_open": (434, 434),
    "pidfd_send_signal": (424, 424),  # it also takes a folder of /proc
    "rt_sigqueueinfo": (129, 138),
    "rt_tgsigqueueinfo": (297, 240),
    "setpriority": (141, 140),
    "ioprio_set": (251, 30),
    "perf_event_open": (298, 241),
    "kcmp": (312, 272),
    "migrate_pages": (256, 238),
    "move_pages": (279, 239),
}
# Allowed only if the first argument names the calling process
FOR_ITSELF_ONLY = {
    "kill": (62, 129),
    "tgkill": (234, 131),
    "prlimit64": (302, 261),
    "sched_setparam": (142, 118),
    "sched_setscheduler": (144, 119),
    "sched_setaffinity": (203, 122),
    "sched_setattr": (314, 274),
}
FCNTL = (72, 25)
# Allowed commands of fcntl. The others include locks, leases, notifications, and signals to the owner of a file.
FCNTL_COMMANDS = (
    *(0, 1030),  # F_DUPFD, F_DUPFD_CLOEXEC
    *(1, 2, 3, 4),  # F_GETFD, F_SETFD, F_GETFL, F_SETFL
    *(1031, 1032, 1033, 1034),  # F_SETPIPE_SZ, F_GETPIPE_SZ, F_ADD_SEALS, F_GET_SEALS
)
IOCTL = (16, 29)
IOCTL_SET_OWNER = (0x8901, 0x8902)  # refused commands FIOSETOWN and SIOCSPGRP: a socket sends signals to its owner
X32 = 0x40000000  # the first number of x86_64's second set of system calls
PR_SET_PDEATHSIG, PR_SET_SECCOMP, PR_SET_NO_NEW_PRIVS = 1, 22, 38
CLONE_NEWNS = 0x20000
MS_NOSUID, MS_NODEV, MS_BIND, MS_MOVE, MS_REC, MS_PRIVATE = 2, 4, 0x1000, 0x2000, 0x4000, 0x40000
STAGE = "/stage"  # an empty folder in which a file system is prepared
USER_NAME = "student"
CAPABILITY_VERSION = 0x20080522


def enter(target: str, arguments: list[str], **rights: Any) -> None:
    """Confine this process, and run `target` ("module:function") with `sys.argv[1:]` as given."""
    confine(**rights)
    if rights["calls"]:  # a judge runs no submission
        discard_excess_output()
    sys.exit(_function(target, arguments)())


def fork_from(target: str, arguments: list[str], **rights: Any) -> None:
    """Run `target`, which forks processes. It gets a ForkedSandbox, which confines them and removes their files."""
    original, submission = rights.get("copy", ("", ""))
    if original != submission:  # in bubblewrap, the submission's folder is still empty
        _enter_copy(original, submission)
    discard_excess_output()
    sys.exit(_function(target, arguments)(ForkedSandbox(rights)))


def discard_excess_output() -> None:
    """Let a write to a full file succeed without effect, so that a debug log cannot fail a correct solution."""
    real_open = io.open

    def write(descriptor: int, errors: Sequence[int], data: bytes) -> int:
        try:
            return os.write(descriptor, data)
        except OSError as e:
            if e.errno not in errors:
                raise
            return len(data)

    def open_file(file: Any, *arguments: Any, **options: Any) -> Any:
        opened = real_open(file, *arguments, **options)
        buffer = getattr(opened, "buffer", opened)
        if not isinstance(file, int) and opened.writable():
            # The submission's own folders have limits, too. Elsewhere, the grader's disk may be full
            path = os.fsdecode(os.path.abspath(file))
            is_own = path.startswith(os.getcwd() + os.sep) or os.path.dirname(path) == os.environ.get("TMPDIR")
            errors = [errno.EFBIG, errno.ENOSPC] if is_own else [errno.EFBIG]
            getattr(buffer, "raw", buffer).write = functools.partial(write, opened.fileno(), errors)
        return opened

    vars(io)["open"] = vars(builtins)["open"] = open_file


def probe(forked: ForkedSandbox) -> None:
    """A function for `fork_from` that finds out whether the sandbox works here. Raises OSError if not."""
    forked.confine()


def find_readable(forked: ForkedSandbox) -> None:
    """A function for `fork_from` that reads paths from its input, and prints the number of each that it can read."""
    paths = sys.stdin.buffer.read().split(b"\0")
    forked.confine()
    call = _c_library()  # and not `open`, which an audit hook may refuse although the system allows it
    for number, path in enumerate(paths):
        try:
            os.close(call("open", path, os.O_RDONLY))
        except OSError:
            continue
        if os.path.isfile(path):  # and not /dev/null in its place
            print(number)


class ForkedSandbox:
    """The sandbox of the processes that a fork server forks."""

    def __init__(self, rights: dict[str, Any]) -> None:
        self._rights = rights
        self._scratch = rights.pop("scratch", "")
        self._began = time.time()

    def confine(self) -> None:
        """Confine the current process, which has just been forked. Raises OSError for trouble of the machine."""
        # Now, because the process may become a user who cannot list them
        others = os.listdir(self._scratch) if os.path.isdir(self._scratch) else []
        try:
            self._confine()
        except OSError as e:
            # Half of the limit, because in bubblewrap the copies of the submission take their space from it
            allowance = self._rights["limits"]["RLIMIT_FSIZE"] // 2
            if e.errno == errno.ENOSPC and sum(map(self._bytes_written, others)) > allowance:
                sys.exit("the other processes of the submission have filled the temporary folder")
            raise

    def _bytes_written(self, process: str) -> int:
        """Return the size of the files that a process has written. Its copy of the submission has older times."""
        size = 0
        for folder, _, names in os.walk(f"{self._scratch}/{process}"):
            for name in names:
                try:
                    status = os.lstat(f"{folder}/{name}")
                except OSError:  # the process has removed it meanwhile
                    continue
                if status.st_mtime > self._began:
                    size += status.st_size
        return size

    def _confine(self) -> None:
        rights: dict[str, Any] = dict(self._rights)
        if rights.get("parent"):
            rights["parent"] = os.getppid()
        if self._scratch:
            folder = self._folder(os.getpid())
            os.makedirs(folder, 0o700)
            if "user" in rights:
                os.chown(folder, *rights["user"])
            os.environ["HOME"] = os.environ["TMPDIR"] = folder
            if "copy" in rights:
                _, submission = rights["copy"]
                rights["copy"] = submission, folder + submission  # so that messages can name the file in `submission`
            if rights.get("files"):
                read, listed, write = rights["files"]
                rights["files"] = read, listed, [*write, folder]
        confine(**rights)

    def ended(self, process: int) -> None:
        """Remove what a process has left."""
        if self._scratch:
            import shutil

            shutil.rmtree(self._folder(process), ignore_errors=True)

    def _folder(self, process: int) -> str:
        return f"{self._scratch}/{process}"


def _function(target: str, arguments: list[str]) -> Any:
    # Otherwise Python shows this text in tracebacks of all code that has no file.
    linecache = __import__("linecache")
    linecache.clearcache()
    getattr(linecache, "_interactive_cache", {}).clear()
    sys.argv = [target, *arguments]
    module, _, function = target.partition(":")
    return getattr(__import__(module, fromlist=["_"]), function)


def confine(
    limits: dict[str, int],
    user: tuple[int, int] | None = None,
    copy: tuple[str, str] | None = None,
    folders: dict[str, int] | None = None,
    kept: Sequence[str] = (),
    opened: Sequence[str] = (),
    parent: int = 0,
    files: tuple[list[str], list[str], list[str]] | None = None,
    calls: bool = False,
    hidden: list[str] | None = None,
) -> None:
    """Give up the rights that a submission must not have.

    `limits` are named as in `resource`. `user` is the (uid, gid) to become. `copy` names a folder and the place for a
    writable copy of it, which becomes the current folder. `folders` are replaced by empty ones of the given sizes,
    which no other process sees; `kept` are paths that stay there. The folders `opened` become writable for the new
    user. With `parent`, the process dies with that process. `files` are the paths that can be read, only listed, and
    written. With `calls`, the system calls in DENIED fail. Python refuses to open the files and folders `hidden`, if no
    sandbox hides them.
    """
    import resource

    try:
        with open("/proc/self/oom_score_adj", "w") as score:  # if memory runs out, the system kills this process,
            score.write("1000")  # and not the grader
    except OSError:  # bubblewrap shows no /proc
        pass
    for name, value in limits.items():
        which = getattr(resource, name)
        most = resource.getrlimit(which)[1]
        more = value + 1 if name == "RLIMIT_CPU" else value  # SIGXCPU at the soft limit, SIGKILL at the hard one
        soft, hard = (n if most == resource.RLIM_INFINITY else min(n, most) for n in (value, more))
        resource.setrlimit(which, (soft, hard))
    call = _c_library()
    if folders:
        call("unshare", CLONE_NEWNS)
        call("mount", b"none", b"/", None, MS_REC | MS_PRIVATE, None)
        for folder, size in folders.items():
            _empty_folder(call, folder, size, [path for path in kept if path.startswith(f"{folder}/")])
    for folder in opened:
        os.chmod(folder, 0o1777)
    if user:
        if sys.platform != "linux":
            raise OSError("only Linux lets a process switch to another user permanently")
        os.setgroups([])
        os.setresgid(user[1], user[1], user[1])
        os.setresuid(user[0], user[0], user[0])
    if copy:
        _enter_copy(*copy)
    if hidden:
        _refuse_to_open(hidden)
    if parent:
        call("prctl", PR_SET_PDEATHSIG, 9, 0, 0, 0)
        if os.getppid() != parent:  # the parent has died already
            os._exit(1)
    if folders:  # the right to mount is no longer needed
        call("capset", struct.pack("=Ii", CAPABILITY_VERSION, 0), bytes(24))
    if files or calls:
        call("prctl", PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
    if files:
        _hide_files(call, *files)
        _use_unnamed_semaphores(call)
    if calls:
        _refuse_calls(call)
    _name_user()


def _name_user() -> None:
    """Let Python find the process's user, who has no terminal and no entry in a readable /etc/passwd."""
    import pwd

    entry = pwd.struct_passwd((USER_NAME, "x", os.getuid(), os.getgid(), "", os.environ["HOME"], "/bin/sh"))
    find_by_number = pwd.getpwuid
    find_by_name = pwd.getpwnam
    pwd.getpwuid = lambda uid: entry if uid == entry.pw_uid else find_by_number(uid)
    pwd.getpwnam = lambda name: entry if name == USER_NAME else find_by_name(name)
    os.getlogin = lambda: USER_NAME


def _use_unnamed_semaphores(call: Any) -> None:
    """Keep the locks of `multiprocessing` in the process's own memory, which its forked children share.

    The C library keeps named semaphores in /dev/shm. Landlock closes this folder, because all processes see the same.
    """
    try:
        module = __import__("_multiprocessing")
        named = module.SemLock
    except ImportError, AttributeError:  # this Python has no semaphores outside the sandbox either
        return
    kept = []  # for ever: Python would close a semaphore as if it had a name

    def create(_: type, kind: int, value: int, maxvalue: int, name: str, unlink: bool) -> Any:
        import ctypes
        import mmap

        memory = mmap.mmap(-1, mmap.PAGESIZE)
        address = ctypes.addressof(ctypes.c_char.from_buffer(memory))
        call("sem_init", address, 1, value)
        semaphore = named._rebuild(address, kind, maxvalue, None)
        kept.append((memory, semaphore))
        return semaphore

    vars(module)["SemLock"] = type("SemLock", (named,), {"__new__": create})


def _refuse_to_open(hidden: list[str]) -> None:
    """Refuse the lab's solution to a submission that imports or reads it."""
    whole, below = set(hidden), tuple(f"{path}/" for path in hidden)

    def audit(event: str, args: tuple[Any, ...]) -> None:
        if event == "open" and isinstance(args[0], (str, bytes)):
            path = os.path.realpath(os.fsdecode(args[0]))
            if path in whole or path.startswith(below):
                raise PermissionError(f"a submission must not use {path}")

    sys.addaudithook(audit)


def _c_library() -> Any:
    import ctypes

    libc = ctypes.CDLL(None, use_errno=True)

    def call(what: str, *args: Any) -> int:
        """Call a function of the C library, with integers as C longs. Raises OSError."""
        result: int = getattr(libc, what)(*(ctypes.c_long(a) if isinstance(a, int) else a for a in args))
        if result < 0:
            raise OSError(ctypes.get_errno(), f"{what}: {os.strerror(ctypes.get_errno())}")
        return result

    return call


def _empty_folder(call: Any, folder: str, size: int, kept: list[str]) -> None:
    """Mount an empty file system over a folder, with the paths `kept` in it."""
    os.makedirs(folder, exist_ok=True)
    new = STAGE if kept else folder
    call("mount", b"tmpfs", os.fsencode(new), b"tmpfs", MS_NOSUID | MS_NODEV, b"mode=1777,size=%d" % size)
    for path in kept:
        place = new + path.removeprefix(folder)
        os.makedirs(place if os.path.isdir(path) else os.path.dirname(place), exist_ok=True)
        if not os.path.isdir(path):
            open(place, "w").close()
        call("mount", os.fsencode(path), os.fsencode(place), None, MS_BIND | MS_REC, None)
    if kept:
        call("mount", os.fsencode(new), os.fsencode(folder), None, MS_MOVE, None)


def _enter_copy(source: str, destination: str) -> None:
    _copy_folder(source, destination)
    os.chdir(destination)


def _copy_folder(source: str, destination: str) -> None:
    os.makedirs(destination, exist_ok=True)
    with os.scandir(source) as entries:
        for entry in entries:
            target = f"{destination}/{entry.name}"
            if entry.is_dir():
                _copy_folder(entry.path, target)
            else:
                with open(entry.path, "rb") as old, open(target, "wb") as new:
                    new.write(old.read())
                os.utime(target, ns=(0, entry.stat().st_mtime_ns))  # labsim compiles a changed file again


def _hide_files(call: Any, readable: list[str], listed: list[str], writable: list[str]) -> None:
    """Use Landlock to hide all other files. Raises OSError if the system has no Landlock."""
    if sys.platform != "linux":
        raise OSError("Landlock requires Linux")
    version = call("syscall", 444, 0, 0, 1)
    rights = LANDLOCK_RIGHTS.get(version, LANDLOCK_RIGHTS[3])
    attributes = struct.pack("=3Q", rights, 3, 3)  # all files; TCP; signals and abstract sockets of others
    size = 8 if version < 4 else 16 if version < 6 else 24
    ruleset = call("syscall", 444, attributes[:size], size, 0)
    for paths, allowed in ((readable, EXECUTE | READ | READ_FOLDER), (listed, READ_FOLDER), (writable, rights)):
        for path in paths:
            try:
                file = os.open(path, os.O_PATH | os.O_CLOEXEC)
            except OSError:  # it does not exist, or this user may not reach it
                continue
            mine = allowed if os.path.isdir(path) else allowed & ~FOLDERS_ONLY
            call("syscall", 445, ruleset, 1, struct.pack("=Qi", mine & rights, file), 0)
            os.close(file)
    call("syscall", 446, ruleset, 0)
    os.close(ruleset)


def _refuse_calls(call: Any) -> None:
    import ctypes

    program = _filter()
    buffer = ctypes.create_string_buffer(program)
    call("prctl", PR_SET_SECCOMP, 2, struct.pack("HP", len(program) // 8, ctypes.addressof(buffer)), 0, 0)


def _filter() -> bytes:
    """Return a seccomp filter, as a BPF program, that refuses system calls with "Operation not permitted"."""
    own, machine = os.getpid(), os.uname().machine
    if machine not in AUDIT_ARCH:
        raise OSError(f"no list of system calls for {machine}")
    column = list(AUDIT_ARCH).index(machine)
    load, equal, at_least, end = 0x20, 0x15, 0x35, 0x06
    deny, allow = -1, -2  # jumps to the last two steps; other jumps are a number of steps to skip
    steps = [(load, 0, 0, 4), (equal, 0, deny, AUDIT_ARCH[machine]), (load, 0, 0, 0), (at_least, deny, 0, X32)]
    steps += [(equal, deny, 0, numbers[column]) for numbers in DENIED.values()]
    for numbers in FOR_ITSELF_ONLY.values():
        steps += [(equal, 0, 3, numbers[column]), (load, 0, 0, 16), (equal, allow, 0, 0), (equal, allow, deny, own)]
    for numbers, commands, if_listed, otherwise in (
        (FCNTL, FCNTL_COMMANDS, allow, deny),
        (IOCTL, IOCTL_SET_OWNER, deny, allow),
    ):
        steps += [(equal, 0, len(commands) + 1, numbers[column]), (load, 0, 0, 24)]  # its second argument
        steps += [(equal, if_listed, otherwise if command == commands[-1] else 0, command) for command in commands]
    steps += [(end, 0, 0, 0x7FFF0000), (end, 0, 0, 0x00050001)]  # allow; EPERM
    program = b""
    for at, (code, yes, no, value) in enumerate(steps):
        last = len(steps) - 2 - at  # steps to skip for the last one
        yes, no = (last + 1 + jump if jump < 0 else jump for jump in (yes, no))
        program += struct.pack("=HBBI", code, yes, no, value)
    return program
