"""The harness that all labs share. It knows no protocol.

config.py has the functions of Go's config.go that do not depend on Raft, and trial.py what they know about one run of a
test. A solution saves its state with a `Persister` (persister.py).
"""

from labrpc.harness.failures import LabFailure
from labrpc.harness.persister import Persister

__all__ = ["LabFailure", "Persister"]
