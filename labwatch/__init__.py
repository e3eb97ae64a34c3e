"""Tools that show what happened in a trial, whatever its protocol: the journal, its model, findings and views.

    journal = Journal(clock)                               # an observer for a trial of the harness
    Trial(make, seed, out, journal).make_config(3) ...

    journal.write(path, test="TestFigure82C", seed=7)      # JSON lines (schema: labwatch.journal)
    write(path, page(journal.lines(test=...)))             # a page for a browser (labwatch.picture)

`Monitor` checks the rules of the Raft paper, and belongs to lab 2:

    monitor = Monitor(durable=True, virtual=True)
    journal.listen(monitor.see, monitor.kinds)             # before the trial
    monitor.broken, monitor.hints, monitor.unchecked       # after it

No code of the solution runs here, because messages are read from their bytes. So a journal outside the simulated world
can observe a trial in virtual time without using any of that time.
"""

from typing import TYPE_CHECKING, Any

from labwatch import released_names
from labwatch.findings.finding import Broken
from labwatch.journal import RING, Journal

__all__ = ["RING", "Broken", "Journal", "Monitor"]

if TYPE_CHECKING:
    from labwatch.released_names import Monitor
else:

    def __getattr__(name: str) -> Any:
        """Import the released name `Monitor` when it is first used."""
        if name != "Monitor":
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        return released_names.Monitor
