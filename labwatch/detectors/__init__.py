"""The detectors that know no protocol. A lab puts them among its own ones, and a lab without any gets DETECTORS."""

from __future__ import annotations

from labwatch.detectors import circumstances, encoding, exceptions, fields, locks, pitfalls
from labwatch.findings.examined_trial import AnyTrial
from labwatch.findings.finding import Detector, only_if

WITHOUT_JOURNAL: list[Detector[AnyTrial]] = [fields.shared_object, exceptions.exception]
"""The detectors that work even if the journal has dropped events. The others come after `incomplete_journal`."""

PITFALLS: list[Detector[AnyTrial]] = [
    encoding.decoded_empty_state,
    encoding.decoded_none,
    encoding.untyped_field,
    encoding.decoded_dicts,
    pitfalls.lost_reply,
    pitfalls.late_binding,
    pitfalls.called_target,
    pitfalls.unreleased_lock,
]

DEFECTS: list[Detector[AnyTrial]] = [encoding.reused_reply, encoding.undeclared_field, locks.lock_taken_twice]

DISTORTIONS: list[Detector[AnyTrial]] = [
    circumstances.busy_loop,
    circumstances.standstill,
    circumstances.held_messages,
    locks.slow_handler,
]
"""Circumstances that delay messages. They come before the detectors that would take the delays for mistakes."""

DETECTORS: list[Detector[AnyTrial]] = [
    *WITHOUT_JOURNAL,
    circumstances.incomplete_journal,
    *PITFALLS,
    *DEFECTS,
    # A protocol may rightly call its peers with a lock held, or wait in a handler.
    *only_if(locks.has_stuck_handler, locks.call_with_lock_held, locks.wait_with_lock_held),
    *DISTORTIONS,
    fields.last_changes,
]

INSPECTIONS: list[Detector[AnyTrial]] = []
"""The detectors of --inspect, which also get trials that have passed. They yield proved findings and warnings."""
