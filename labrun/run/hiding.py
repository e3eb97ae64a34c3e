"""Hide a run of a solution from the user."""

import os
import threading
import warnings
from collections.abc import Iterator
from contextlib import contextmanager, redirect_stderr, redirect_stdout

from labrun.guards.debugger_calls import debugger_replaced
from labrun.guards.output_capture import OutputCapture
from labrun.guards.protected_files import files_protected
from labrun.guards.solution_logging import logs_discarded
from labsim.modules.exit_functions import exit_functions_discarded


@contextmanager
def no_output() -> Iterator[None]:
    """Hide a run: discard its output, logs, warnings, exit functions and changes to files. Ignore its breakpoints."""
    with (
        debugger_replaced(lambda call, frame: None),
        open(os.devnull, "w", errors="replace") as nothing,
        redirect_stdout(nothing),
        redirect_stderr(nothing),
        OutputCapture(None, threading.get_ident),  # some hidden runs load a solution outside a trial
        logs_discarded(),
        files_protected(),
        exit_functions_discarded(),
        warnings.catch_warnings(),
    ):
        warnings.simplefilter("ignore")
        yield
