"""Types of the arguments that the tool's commands share."""

from __future__ import annotations

import argparse
import re

from labrun.command_line.options import Amount


def amount(text: str) -> Amount:
    if parsed := Amount.parse(text):
        return parsed
    raise argparse.ArgumentTypeError(f"write seconds (60) or a number of scenarios (500x), not {text!r}")


def amount_or_zero(text: str) -> Amount | None:
    return None if text == "0" else amount(text)


def regex(text: str) -> re.Pattern[str]:
    try:
        return re.compile(text)
    except re.error as e:
        raise argparse.ArgumentTypeError(f"{text!r} is no regular expression: {e}") from None
