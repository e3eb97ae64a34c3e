"""Serve a student who debugs a trial in her terminal.

captured_output   gives her prints the times of the trial
post_mortem       lets --pdb open in her code
stop_at_line      repeats a trial up to a line, for --pdb
progress          shows that a hunt or a hidden run is still at work
"""

import pytest

NOTE_FOR_DEBUGGER = pytest.StashKey[str]()
"""The key under which the run's Config keeps a line that tells the user where the next debugger opens."""
