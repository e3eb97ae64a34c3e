"""Tools that show what happened in a trial: the journal, the rules of the Raft paper, columns, pictures and diagnoses.

    journal = Journal(clock)                               # an observer for raft.config.Trial
    monitor = Monitor(durable=True, virtual=True)          # checks the paper's rules during the trial
    journal.listen(monitor.see, monitor.kinds)
    Trial(make, seed, out, journal).make_config(3) ...

    journal.write(path, test="TestFigure82C", seed=7)      # JSON lines (schema: labwatch.journal)
    monitor.broken, monitor.hints, monitor.unchecked       # see labrun.labs.lab2.rules
    write(path, page(journal.lines(test=...)))             # a page for a browser (labwatch.picture)

No code of the solution runs here, because messages are read from their bytes. So a journal outside the simulated world
can observe a trial in virtual time without using any of that time.
"""

from typing import TYPE_CHECKING, Any

from labwatch.findings.finding import Broken
from labwatch.journal import RING, Journal
from raft._harness import released_names  # noqa: F401 - the old paths of moved modules

__all__ = ["RING", "Broken", "Journal", "Monitor"]

if TYPE_CHECKING:
    from labwatch.released_names import Monitor
else:

    def __getattr__(name: str) -> Any:
        """Import the released name `Monitor` when it is first used."""
        if name != "Monitor":
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        from labwatch.released_names import Monitor

        return Monitor
