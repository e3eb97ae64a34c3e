"""Describe Raft's requests and replies in a few words."""

import functools
from typing import Any

import msgspec

from labrun.labs.raft.model.cluster import RaftCall
from labrun.labs.raft.model.message_fields.fields import parts_of_entry, plain_entry
from labrun.labs.raft.model.message_fields.names import meaning_of
from labwatch.messages import shown_length
from labwatch.views.narrator import method_name

MAX_CACHED_ENTRIES = 10_000


def describe_request(call: RaftCall) -> str:
    """Say what a request is for, as in "entries 4 to 5 of term 2". A method that the paper lacks has only its name."""
    kind, args = call.method.kind, call.args
    if kind == "vote":
        return "asks for votes"
    if kind == "install":
        return "snapshot" if args.lastincludedindex is None else f"snapshot up to {args.lastincludedindex}"
    if kind == "append" and args.entries is not None:
        return _describe_entries(call) if args.entries else "heartbeat"
    return method_name(call)


def describe_log_end(call: RaftCall) -> str:
    """Say where a candidate's log ends, or after which entry the entries of a request belong. May return ""."""
    args = call.args
    if (args.lastlogindex or 0) > 0:
        return f"(log ends at {args.lastlogindex}{_of_term(args.lastlogterm)})"
    if args.entries and (args.prevlogindex or 0) > 0:
        return f"after entry {args.prevlogindex}{_of_term(args.prevlogterm)}"
    return ""


def describe_reply(call: RaftCall) -> str:
    """Return "yes" or "no" for a vote, "ok" or "no" for entries, and "" if the reply's fields do not tell.

    A newer term in the reply is a refusal, as in "no, term 3".
    """
    kind, reply = call.method.kind, call.reply
    if (reply.term or 0) > call.term > 0:
        return f"no, term {reply.term}"
    if kind == "install":
        return "ok"
    if reply.votegranted is not None:
        return "yes" if reply.votegranted else "no"
    if reply.success is not None:
        return "ok" if reply.success else "no"
    return ""


def field_of_entry(call: RaftCall, place: int, name: str) -> Any:
    """Return the "term" or "command" of an entry in AppendEntries, or None. The entry needs no class."""
    return _field_in(parts_of_entry(call.entries[place]), call, name)


def _field_in(parts: dict[Any, Any], call: RaftCall, name: str) -> Any:
    fields = call.method.args.entry
    if fields is not None and fields.has(name):
        return parts.get(fields.keys[name], fields.defaults.get(fields.keys[name]))
    return next((value for key, value in parts.items() if meaning_of(key, "entry") == name), None)


def _describe_entries(call: RaftCall) -> str:
    """Describe log entries by their terms and, if PrevLogIndex is known, their indices."""
    previous, kept = call.previous, len(call.entries)
    count = max(kept, shown_length([plain_entry(call.entries[-1])]))  # a stored journal has only the first entries
    if previous is None:
        places = "entry" if count == 1 else f"{count} entries"
    else:
        places = f"entry {previous + 1}" if count == 1 else f"entries {previous + 1} to {previous + count}"
    found = (_field_in(_decoded(entry), call, "term") for entry in map(bytes, call.entries))
    terms = sorted({term for term in found if type(term) is int and term > 0})
    if terms and count != kept:
        return f"{places} from term {terms[0]} on"
    if len(terms) > 1:
        return f"{places} of terms {terms[0]} to {terms[-1]}"
    return f"{places}{_of_term(terms[0] if terms else 0)}"


@functools.lru_cache(maxsize=MAX_CACHED_ENTRIES)  # a leader may send hundreds of entries again and again
def _decoded(entry: bytes) -> dict[Any, Any]:
    return parts_of_entry(msgspec.Raw(entry))


def _of_term(term: int | None) -> str:
    return f" of term {term}" if term and term > 0 else ""
