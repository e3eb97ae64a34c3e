"""Tools that show what happened in a trial, whatever its protocol: the journal, its model, findings and views.

    journal = Journal(clock)                               # an observer for a trial of the harness
    Trial(make, seed, out, journal).make_config(3) ...

    journal.write(path, test="TestFigure82C", seed=7)      # JSON lines (schema: labwatch.journal)
    write(path, page(journal.lines(test=...)))             # a page for a browser (labwatch.picture)

No code of the solution runs here, because messages are read from their bytes. So a journal outside the simulated world
can observe a trial in virtual time without using any of that time.
"""

lazy from labwatch.journal import Journal  # a server process needs only labwatch.stacks

__all__ = ["Journal"]
