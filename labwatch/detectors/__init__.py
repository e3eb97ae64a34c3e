"""The detectors that know no protocol. A lab puts them among its own ones, and a lab without any gets DETECTORS."""

from labwatch.detectors import (
    circumstances,
    exceptions,
    exits,
    fields,
    locks,
    slips,
    waiting_loops,
    waits,
)
from labwatch.findings.examined_model import AnyModel
from labwatch.findings.finding import DEFECT, PITFALL, SLIP, Detector, diagnoses_in, only_if

SLIPS: list[Detector[AnyModel]] = diagnoses_in(__name__, SLIP)

WITHOUT_JOURNAL: list[Detector[AnyModel]] = [
    exceptions.exception,
    fields.shared_object,
    *only_if(lambda trial: trial.evidence.error, slips.late_binding, *SLIPS),
]
"""The detectors that work even if the journal has dropped events. The others come after `incomplete_journal`."""

PITFALLS: list[Detector[AnyModel]] = diagnoses_in(__name__, PITFALL)

DEFECTS: list[Detector[AnyModel]] = diagnoses_in(__name__, DEFECT)

DISTORTIONS: list[Detector[AnyModel]] = [
    circumstances.endless_loop,
    circumstances.busy_loop,
    circumstances.standstill,
    circumstances.stalls,
]
"""Circumstances that delay messages. They come before the detectors that would take the delays for mistakes."""

WAITS: list[Detector[AnyModel]] = [locks.wait_with_lock_held, exits.exited_thread]
"""The waits and exits that stop a server. They come before a lab's symptoms, which they explain."""

WAITING_LOOPS: list[Detector[AnyModel]] = [waiting_loops.loop_joins_call, waiting_loops.loop_waits_in_call]
"""Waits for a Call, which a protocol may intend. They come after a lab's symptoms."""

DETECTORS: list[Detector[AnyModel]] = [
    *WITHOUT_JOURNAL,
    circumstances.incomplete_journal,
    *PITFALLS,
    *DEFECTS,
    # A protocol may rightly call its peers with a lock held, or wait in a handler.
    *only_if(locks.has_stuck_handler, locks.call_with_lock_held),
    *DISTORTIONS,
    *WAITS,
    *WAITING_LOOPS,
    waits.waiting_threads,
    fields.last_changes,
]

INSPECTIONS: list[Detector[AnyModel]] = [locks.server_stays_locked]
"""The detectors of --inspect, which also get trials that have passed. They yield proved findings and warnings."""
