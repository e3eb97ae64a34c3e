"""Read the values that a Raft hands to the harness. A server process uses the same code, so both reach one verdict."""

from typing import Any

from raft.api import ApplyMsg

__tracebackhide__ = True


def whole_number(value: Any) -> int | None:
    """Return the int of at most 64 bits that a value stands for, such as 2 for 2.0 or for an IntEnum; or else None."""
    if type(value) is not int:
        is_whole = value.is_integer() if isinstance(value, float) else hasattr(value, "__index__")
        if not is_whole:
            return None
        try:
            value = int(value)
        except TypeError:
            return None
    return int(value) if value.bit_length() < 64 else None


def read_message(message: Any) -> ApplyMsg | str:
    """Return a copy of a message on applyCh whose fields have their declared types, or a description of a wrong one.

    The solution may use a class of its own. A field for the other kind of message may hold anything, or be missing.
    """
    if not (hasattr(message, "CommandValid") and hasattr(message, "SnapshotValid")):
        return f"{message!r:.200}"
    copy = ApplyMsg(CommandValid=bool(message.CommandValid), SnapshotValid=bool(message.SnapshotValid))
    is_command = copy.CommandValid and not copy.SnapshotValid
    is_snapshot = copy.SnapshotValid and not copy.CommandValid
    if copy.CommandValid:
        copy.Command = getattr(message, "Command", None)
    for name, is_needed in (("CommandIndex", is_command), ("SnapshotIndex", is_snapshot), ("SnapshotTerm", False)):
        value = getattr(message, name, None)
        number = whole_number(value)
        if number is not None:
            setattr(copy, name, number)
        elif is_needed:
            return f"a message whose {name} is {value!r:.100}, not an int of at most 64 bits"
    if copy.SnapshotValid:
        snapshot: Any = getattr(message, "Snapshot", b"")
        if isinstance(snapshot, (bytes, bytearray, memoryview)):
            snapshot = bytes(snapshot)
        elif snapshot is not None:  # for None, the service has the lab's own error
            return f"a message whose Snapshot is {snapshot!r:.100}, not bytes"
        copy.Snapshot = snapshot
    return copy
