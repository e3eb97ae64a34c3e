"""Let the output of a run hold any text, as on Windows, where Python writes a pipe or a file in a code page.

Otherwise one arrow in a print would fail a correct solution, and one in a quoted comment would make pytest escape the
whole report, including its newlines.
"""

import codecs
import io
import sys


def escape_what_output_cannot_hold() -> None:
    """Let stdout and stderr escape a character that their encoding lacks. Call this while pytest captures nothing."""
    for stream in (sys.stdout, sys.stderr):
        if not isinstance(stream, io.TextIOWrapper):
            continue
        # In UTF-8, "surrogateescape" loses no character, and keeps the bytes of an odd path for a printed command.
        is_utf_8 = codecs.lookup(stream.encoding).name == "utf-8"
        if stream.errors == "strict" or (stream.errors == "surrogateescape" and not is_utf_8):
            stream.reconfigure(errors="backslashreplace")
