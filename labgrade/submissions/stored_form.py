"""A submission as the fields of `submission.json`, where its decisions stand beside its facts."""

from __future__ import annotations

import dataclasses
import os
from pathlib import Path
from typing import Any

import msgspec

from labgrade.platforms import platform_called
from labgrade.platforms.common import Platform
from labgrade.platforms.gradescope import Receipt
from labgrade.submissions.decisions import Decisions
from labgrade.submissions.find_solution import Work
from labgrade.submissions.submission import DEFAULT_PIECE, LeftOut, Submission, Timing
from labrun.catalog.own import own_piece

DECISIONS = [field.name for field in dataclasses.fields(Decisions) if field.name != "late"]
PUNCTUAL = "has_punctual_raft"  # the released key of Submission.has_punctual_solution


def as_fields(s: Submission) -> dict[str, Any]:
    """Convert a submission to JSON's types. Paths become base64, because their bytes may be no UTF-8."""
    fields = msgspec.to_builtins(s, enc_hook=lambda x: x.name if isinstance(x, Platform) else os.fsencode(x))
    decisions = fields.pop("decisions")
    fields[PUNCTUAL] = fields.pop("has_punctual_solution")
    del fields["piece"]
    if s.piece != DEFAULT_PIECE:
        (file,) = s.piece.files
        fields["own_piece"] = [file.reference, file.skeleton, *(entry.name for entry in s.piece.entry_points)]
        fields["skeleton_code"] = s.piece.skeleton_code
    return {**fields, "decided": decisions.pop("late") is not None, **decisions}


def from_fields(path: Path, files: tuple[Path, ...], fields: dict[str, Any]) -> Submission:
    """Undo `as_fields`, given the paths and the other fields. Raises the usual errors if these are damaged."""
    facts: dict[str, Any] = {name: tuple(x) if isinstance(x, list) else x for name, x in fields.items()}
    decisions = {name: facts.pop(name) for name in DECISIONS if name in facts}
    platform, decided = platform_called(facts.pop("platform", "")), facts.pop("decided", None)
    facts["has_punctual_solution"] = facts.pop(PUNCTUAL, False)
    facts["receipt"] = msgspec.convert(facts.get("receipt"), Receipt | None)
    facts["known_timing"] = msgspec.convert(facts.get("known_timing"), Timing | None)
    facts["left_out"] = msgspec.convert(facts.get("left_out"), LeftOut | None)
    facts.pop("may_be_edited", None)  # a guess of release 1.5
    if "own_piece" in facts:
        facts["piece"] = dataclasses.replace(
            own_piece(*facts.pop("own_piece")), skeleton_code=facts.pop("skeleton_code", "")
        )
    facts.setdefault("release", "1.2" if facts.pop("by_old_rules", True) else "1.3")
    facts.setdefault("content", facts.get("only_file") or facts.get("digest", ""))
    facts["work"] = msgspec.convert(facts.get("work", {}), dict[str, Work])
    s = Submission(path, files=files, platform=platform, **facts)
    if decided is None:  # earlier releases did not store it
        decided = s.late != s.export_name.late
    decisions["late"] = s.late if decided else None
    return dataclasses.replace(s, decisions=msgspec.convert(decisions, Decisions))
