"""Let something happen at the Nth write of a command: a kill, a full disk, or any function."""

import builtins
import contextlib
import errno
import io
import os
from unittest.mock import patch


class Killed(BaseException):
    """Stands for `kill -9`. Every later write raises it again, so that the command cannot clean up."""


def kill(operation):
    raise Killed


def fill_disk(operation):
    if operation in ("open", "mkdir"):
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))


class ClosedPipe(io.StringIO):
    """The output of a command whose reader has gone, as after `| head`."""

    def write(self, text):
        raise BrokenPipeError


@contextlib.contextmanager
def from_write(number, event):
    """Call `event` at each write from the one with this number on. Yield a list of all writes.

    A file is opened before the event, so that a failure leaves it empty.
    """
    writes = []
    real_open = io.open

    def count(operation):
        writes.append(operation)
        if len(writes) > number:
            event(operation)

    def opening(file, mode="r", *arguments, **options):
        with contextlib.ExitStack() as unless_returned:
            opened = unless_returned.enter_context(real_open(file, mode, *arguments, **options))
            if "r" not in mode:
                count("open")
            unless_returned.pop_all()
        return opened

    def counting(function):
        def call(*arguments, **options):
            count(function.__name__)
            return function(*arguments, **options)

        return call

    functions = {name: counting(getattr(os, name)) for name in ("mkdir", "rename", "replace", "unlink")}
    with patch.multiple(os, **functions), patch.object(io, "open", opening), patch.object(builtins, "open", opening):
        yield writes
