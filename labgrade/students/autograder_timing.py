"""The lateness of a submission in Gradescope's autograder, where a file beside the submission has the dates."""

import json
from collections.abc import Mapping
from datetime import datetime
from pathlib import Path
from typing import Any

from labgrade.base.delay import ON_TIME, Delay, describe_deadline
from labgrade.students.lateness import Lateness
from labgrade.students.roster_dates import minutes_late


def timing_on_gradescope(metadata_file: Path, due: datetime | None = None) -> Lateness:
    """Read the timing of the submission. The latest of its deadlines counts, and without any it is on time."""
    try:
        metadata = json.loads(metadata_file.read_text())
        time = metadata["created_at"]
        latest = max(_deadlines_in(metadata, due).values())
        minutes = minutes_late(datetime.fromisoformat(time), [latest])
    except OSError, ValueError, KeyError, TypeError, AttributeError:
        return Lateness(ON_TIME)
    return Lateness(Delay.exactly(minutes), describe_deadline([latest]))


def note_on_deadlines(metadata_file: Path, due: datetime | None) -> str:
    """Return a line for the staff if the submission's deadlines differ, or else ""."""
    try:
        deadlines = _deadlines_in(json.loads(metadata_file.read_text()), due)
    except OSError, ValueError, KeyError, TypeError, AttributeError:
        return ""
    if len({deadline.replace(second=0, microsecond=0) for deadline in deadlines.values()}) < 2:
        return ""
    listing = "; ".join(f"{source}: {describe_deadline([deadline])}" for source, deadline in deadlines.items())
    return f"the deadlines differ, and the latest one counts. {listing}"


def _deadlines_in(metadata: Mapping[str, Any], due: datetime | None) -> dict[str, datetime]:
    """Return the deadlines by their sources: each member's on Gradescope, and the policy's."""
    deadlines = {}
    for number, user in enumerate(metadata.get("users") or [{}], 1):
        if date := _due_date_in(user) or _due_date_in(metadata):
            deadlines[f"Gradescope, for member {number}"] = date
    if due:
        deadlines["the policy"] = due
    return deadlines


def _due_date_in(metadata: Mapping[str, Any]) -> datetime | None:
    date = (metadata.get("assignment") or {}).get("due_date")
    return datetime.fromisoformat(date) if date else None
