"""Write commands that a user can paste into sh, cmd.exe and PowerShell.

A program cannot tell which shell has started it, and a grader's command is pasted on another machine. So a word gets
double quotes, which all three shells understand. Only a few characters need a form that depends on the system.
"""

import re
import shlex
import sys
from collections.abc import Iterable

_SPECIAL = re.compile(r"[^\w./:=+-]+")  # characters that some shell does not take literally
_ACTIVE_IN_SH = re.compile(r'[$`"\\!\n]')  # between double quotes
_ACTIVE_IN_WINDOWS = re.compile(r"[$%]")  # between double quotes: $name in PowerShell, %name% in cmd.exe
_NO_COMMON_FORM = re.compile(r'[`"“”„]|\$[$({^?]')  # PowerShell needs an escape that cmd.exe would keep


def join(words: Iterable[str], *, windows: bool = sys.platform == "win32") -> str:
    """Return the command line for these words. On Windows, the backslashes of paths become slashes."""
    return " ".join(map(_quote_for_windows if windows else _quote_for_sh, words))


def _quote(word: str) -> str:
    return f'"{word}"' if _SPECIAL.search(word) or not word else word


def _quote_for_sh(word: str) -> str:
    return shlex.quote(word) if _ACTIVE_IN_SH.search(word) else _quote(word)


def _quote_for_windows(word: str) -> str:
    word = word.replace("\\", "/")  # a backslash would escape a closing quote
    if _NO_COMMON_FORM.search(word):
        return "'{}'".format(word.replace("'", "''"))  # for PowerShell, the default of Windows Terminal
    if _ACTIVE_IN_WINDOWS.search(word):
        # A quote after the character hides the name that follows: a"$"b. PowerShell joins such pieces only if the first
        # one has no quotes.
        path = f"./{word}" if _SPECIAL.match(word) else word
        return _SPECIAL.sub(r'"\g<0>"', path)
    return _quote(word)
