"""The paper's fields in decoded messages, for showing them."""

from __future__ import annotations

from typing import Any

from labrun.labs.lab2.model.message_fields.names import FIGURE, meaning_of


def field_of(message: Any, name: str, default: Any = None) -> Any:
    """Return a field by its name in Figure 2, or `default` if the message does not have exactly one such field."""
    if not isinstance(message, dict):
        return default
    values = [value for own, value in message.items() if meaning_of(own) == name]
    return values[0] if len(values) == 1 else default


def number_of(message: Any, name: str) -> int:
    """Return a positive number in a field, or 0 if there is none that a browser can represent."""
    value = field_of(message, name)
    return value if type(value) is int and 0 < value < 2**53 else 0


def may_be_prevote(args: Any) -> bool:
    """Return whether the args of a RequestVote set fields that Figure 2 does not have."""
    if not isinstance(args, dict):
        return True
    return any(value and meaning_of(name) not in FIGURE["vote"] for name, value in args.items())
