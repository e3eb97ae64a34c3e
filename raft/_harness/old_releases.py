"""The parts of raft.config that only programs for earlier releases use."""

from __future__ import annotations

from types import FrameType

from labrpc.harness.wording import MAX_TEXT
from raft._harness.services import Services

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here

MAX_NOTE = MAX_TEXT


def serves_killed_raft(frame: FrameType) -> bool:
    """Whether a frame is the service of a Raft that the harness has killed."""
    appliers = Services.applier.__code__, Services.applierSnap.__code__
    return any(frame.f_code is code for code in appliers) and frame.f_locals["rf"]._instance.is_killed
