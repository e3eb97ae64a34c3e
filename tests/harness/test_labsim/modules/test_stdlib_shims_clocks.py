"""A world has no real clock and no real randomness, in any module of the standard library.

The tables classify what this Python offers. When a new version adds a name or a module, a test fails until someone has
decided whether a world must replace it.
"""

import importlib
import re
import sys
import sysconfig
import textwrap
from pathlib import Path

import pytest

from labsim import World
from labsim.modules.stdlib_shims import REEXECUTED
from labsim.modules.unsupported import MODULES as UNSUPPORTED

pytestmark = pytest.mark.quick

VARYING = {
    "datetime": "datetime.now(); datetime.today(); date.today(); datetime.now(UTC)",
    "email.utils": "make_msgid(domain='a').split('.')[::2]; formatdate(); localtime()",
    "gzip": "compress(b'', mtime=None)",
    "os": "urandom(8); times()" + ("; getrandom(8)" if sys.platform == "linux" else ""),
    "random": "random(); Random().random(); SystemRandom().random()",
    "secrets": "choice(range(10**9)); randbelow(10**9); randbits(64); token_bytes(); token_hex(); token_urlsafe()",
    "ssl": "RAND_bytes(8)",
    "statistics": "NormalDist().samples(2); kde_random([0, 1], 1)()",
    "time": """
        asctime(); ctime(); gmtime(); localtime(); strftime('%c'); monotonic(); monotonic_ns(); perf_counter();
        perf_counter_ns(); process_time(); process_time_ns(); thread_time(); thread_time_ns(); time(); time_ns()
    """,
    "uuid": "getnode(); uuid1(); uuid4(); uuid6(); uuid7(); uuid8()",
    "zipfile": "ZipInfo('a')._for_archive(ZipFile(__import__('io').BytesIO(), 'w')).date_time",
}
"""Calls whose results depend on a clock or on chance."""

OTHER_NAMES = {
    "datetime": "date datetime datetime_CAPI time timedelta timezone tzinfo",
    "secrets": "SystemRandom compare_digest",
    "time": """
        altzone clock_getres clock_gettime clock_gettime_ns clock_settime clock_settime_ns daylight get_clock_info mktime
        pthread_getcpuclockid sleep strptime struct_time timezone tzname tzset
    """,
    "uuid": "Enum SafeUUID bytes_ int_ main uuid3 uuid5",
    "_thread": """
        LockType RLock allocate allocate_lock daemon_threads_allowed error exit exit_thread get_ident get_native_id
        interrupt_main lock set_name stack_size start_joinable_thread start_new start_new_thread
    """,
    "os": """
        abort access add_dll_directory altsep chdir chflags chmod chown chroot close closerange confstr confstr_names
        copy_file_range cpu_count ctermid curdir defpath device_encoding devnull dup dup2 environ environb error eventfd
        eventfd_read eventfd_write extsep fchdir fchmod fchown fdatasync fdopen fpathconf fsdecode fsencode fspath fstat
        fstatvfs fsync ftruncate fwalk get_blocking get_exec_path get_handle_inheritable get_inheritable get_terminal_size
        getcwd getcwdb getegid getenv getenvb geteuid getgid getgrouplist getgroups getloadavg getlogin getpgid getpgrp
        getpid getppid getpriority getrandom getresgid getresuid getsid getuid getxattr grantpt initgroups isatty kill
        killpg lchflags lchmod lchown linesep link listdir listdrives listmounts listvolumes listxattr lockf login_tty lseek
        lstat major makedev makedirs memfd_create minor mkdir mkfifo mknod name nice open openpty pardir pathconf
        pathconf_names pathsep pidfd_open pipe pipe2 posix_fadvise posix_fallocate posix_openpt pread preadv
        process_cpu_count ptsname putenv pwrite pwritev read readinto readlink readv register_at_fork reload_environ remove
        removedirs removexattr rename renames replace rmdir scandir sched_get_priority_max sched_get_priority_min
        sched_getaffinity sched_getparam sched_getscheduler sched_param sched_rr_get_interval sched_setaffinity
        sched_setparam sched_setscheduler sched_yield sendfile sep set_blocking set_handle_inheritable set_inheritable
        setegid seteuid setgid setgroups setns setpgid setpgrp setpriority setregid setresgid setresuid setreuid setsid
        setuid setxattr splice stat stat_result statvfs statvfs_result statx statx_result strerror supports_bytes_environ
        supports_dir_fd supports_effective_ids supports_fd supports_follow_symlinks symlink sync sysconf sysconf_names
        tcgetpgrp tcsetpgrp terminal_size times_result truncate ttyname umask uname uname_result unlink unlockpt unsetenv
        unshare utime wait wait3 wait4 waitid waitid_result waitpid waitstatus_to_exitcode walk write writev
        DirEntry GenericAlias Mapping MutableMapping PathLike
    """,
}
"""The public names, apart from constants, of the modules in which a world chooses what to replace.

These are replaced for other reasons, compute from their arguments, or are about files and the state of the machine.
"""

REAL_MODULES = {
    "needs sockets, processes or an event loop": """
        asyncio concurrent.interpreters http imaplib multiprocessing smtplib socketserver ssl subprocess urllib wsgiref
        xmlrpc
    """,
    "is a program for people": "calendar idlelib profile profiling pstats pydoc trace turtle turtledemo unittest",
    "names or stamps files, or parts of a mail": "email.generator mailbox tempfile",
    "only converts times and ids that it is given": "email._parseaddr plistlib sqlite3 wave zipimport",
}
"""The modules that mention a clock or chance, and that a world does not execute again, by the reason."""

SOURCES = re.compile(
    r"^\s*(lazy )?(import ([\w.]+, )*|from )(time|_?random|secrets|uuid)\b|urandom|getrandom|\.(now|today)\(",
    re.MULTILINE,
)


def calls_of(module):
    return [call.strip() for call in VARYING.get(module, "").split(";") if call.strip()]


def run(seed, folder, source):
    (folder / "program.py").write_text(textwrap.dedent(source))
    with World(seed, fresh=[folder]) as world:
        return world.run(world.load("program", folder / "program.py").main), world.events


@pytest.mark.parametrize("module", VARYING)
def test_seed_decides_each_result(module, tmp_path):
    source = f"""
        import time
        import {module}

        def main():
            time.sleep(86_400 * DAYS)
            return [repr(eval(call, vars({module}) | dict(__builtins__=__builtins__))) for call in {calls_of(module)}]
    """
    first, again, other = (run(seed, tmp_path, source.replace("DAYS", seed))[0] for seed in ("1", "1", "22"))
    assert first == again
    assert [call for call, a, b in zip(calls_of(module), first, other, strict=True) if a == b] == []


@pytest.mark.parametrize("name", OTHER_NAMES)
def test_each_public_name_is_classified(name):
    known = {*OTHER_NAMES[name].split(), *UNSUPPORTED.get(name, ()), *re.findall(r"\w+", VARYING.get(name, ""))}
    public = {
        attribute
        for attribute, value in vars(importlib.import_module(name)).items()
        if not (attribute.startswith("_") or attribute.isupper() or type(value) is type(sys))
    }
    assert public - known == set()


def test_each_module_with_a_clock_or_chance_is_classified():
    library = Path(sysconfig.get_path("stdlib"))
    known = [*REEXECUTED, *" ".join(REAL_MODULES.values()).split()]
    unknown = []
    for top in sorted(name for name in sys.stdlib_module_names if not name.startswith("_")):
        for file in [*library.glob(f"{top}.py"), *library.glob(f"{top}/**/*.py")]:
            name = ".".join(file.relative_to(library).with_suffix("").parts)
            is_known = any(f"{name}.".startswith(f"{each}.") for each in known if each != "concurrent")
            if not is_known and SOURCES.search(file.read_text("utf-8", "replace")):
                unknown.append(name)
    assert unknown == []


def test_uuid_has_the_class_of_the_process(tmp_path):
    source = "import uuid\ndef main():\n    return [uuid.uuid7(), uuid.uuid1(), uuid.uuid1(), uuid.NIL]"
    ids, _ = run("1", tmp_path, source)
    assert set(map(type, ids)) == {importlib.import_module("uuid").UUID}
    assert len(set(ids)) == 4


TWO_THREADS = """
    import datetime, threading, time

    def main():
        lock, order = threading.Lock(), []

        def work(name):
            for _ in range(50):
                DEBUG
                with lock:
                    order.append((name, time.monotonic()))

        threads = [threading.Thread(target=work, args=(name,)) for name in "ab"]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        return order
"""


def test_printing_the_time_leaves_the_run_unchanged(tmp_path):
    printing = "print(time.time(), time.strftime('%X'), datetime.datetime.now())"
    assert run("1", tmp_path, TWO_THREADS.replace("DEBUG", printing)) == run(
        "1", tmp_path, TWO_THREADS.replace("DEBUG", "pass")
    )


@pytest.mark.parametrize("clock", ["time", "time_ns", "monotonic", "perf_counter", "process_time"])
def test_no_two_readings_are_equal(tmp_path, clock):
    readings, _ = run("1", tmp_path, f"import time\ndef main():\n    return [time.{clock}() for _ in range(500)]")
    assert readings == sorted(set(readings))


def test_loop_that_only_polls_the_clock_ends(tmp_path):
    source = """
        import time

        def main():
            deadline = time.monotonic() + 0.05
            while time.monotonic() < deadline:
                pass
            return time.monotonic() - deadline
    """
    assert 0 <= run("1", tmp_path, source)[0] < 0.001
