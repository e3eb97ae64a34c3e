"""Describe requests and replies in a few words, for columns and pictures.

A message is a dict of its decoded fields, including the zero values that were not sent. Any other value counts as a
message without fields. labrun.labs.lab2.model.message_fields says by which names the paper's fields are recognised.
"""

from __future__ import annotations

from typing import Any

from labrun.labs.lab2.model.message_fields import field_of, kind_of, number_of
from labwatch.messages import shown_length


def describe_request(method: str, args: Any) -> str:
    """Say what a request is for, as in "entries 4 to 5 of term 2". A method that the paper lacks has only its name."""
    kind = kind_of(method)
    if kind == "vote":
        return "asks for votes"
    if kind == "install":
        last = field_of(args, "lastincludedindex")
        return f"snapshot up to {last}" if type(last) is int else "snapshot"
    if kind == "append":
        entries = field_of(args, "entries", "unknown")
        if not entries:
            return "heartbeat"
        if isinstance(entries, (list, tuple)):
            return _describe_entries(entries, field_of(args, "prevlogindex"))
    return method.rpartition(".")[2][:40]


def describe_log_end(method: str, args: Any) -> str:
    """Say where a candidate's log ends, or after which entry the entries of a request belong. May return ""."""
    kind = kind_of(method)
    if kind == "vote" and (index := number_of(args, "lastlogindex")):
        return f"(log ends at {index}{_of_term(number_of(args, 'lastlogterm'))})"
    if kind == "append" and field_of(args, "entries") and (index := number_of(args, "prevlogindex")):
        return f"after entry {index}{_of_term(number_of(args, 'prevlogterm'))}"
    return ""


def describe_reply(method: str, args: Any, reply: Any) -> str:
    """Return "yes" or "no" for a vote, "ok" or "no" for entries, and "" if the reply's fields do not tell.

    A newer term in the reply is a refusal, as in "no, term 3".
    """
    kind, term = kind_of(method), number_of(reply, "term")
    if term > number_of(args, "term") > 0:
        return f"no, term {term}"
    if kind == "install":
        return "ok"
    yes = field_of(reply, "votegranted" if kind == "vote" else "success")
    if kind == "other" or type(yes) is not bool:
        return ""
    return ("yes" if kind == "vote" else "ok") if yes else "no"


def _describe_entries(entries: list[Any] | tuple[Any, ...], previous: Any) -> str:
    """Describe log entries by their terms and, if PrevLogIndex is known, their indices."""
    count = shown_length(entries)
    if type(previous) is not int:
        places = "entry" if count == 1 else f"{count} entries"
    else:
        places = f"entry {previous + 1}" if count == 1 else f"entries {previous + 1} to {previous + count}"
    terms = sorted({term for entry in entries if (term := number_of(entry, "term"))})
    if len(terms) > 1:
        return f"{places} of terms {terms[0]} to {terms[-1]}"
    return f"{places}{_of_term(terms[0] if terms else 0)}"


def _of_term(term: int) -> str:
    return f" of term {term}" if term else ""
