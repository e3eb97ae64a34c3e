"""Tests of labwatch.stored_journal."""

import pytest

from labwatch.stored_journal import read_events


@pytest.mark.parametrize(
    ("text", "topic"),
    [
        ("the test ends here: LabFailure; its threads are", "end"),
        ("    server 0 ticker: in Raft.ticker, raft.py:7", "thread"),
        ("FAILED expected one leader", "failure"),
        ("checkTerms: {0: 3}", "result"),
        ("disconnect 1", "disconnect"),
        ("partition [0] from [1, 2]", ""),
    ],
)
def test_only_a_note_of_an_earlier_release_gets_its_topic_from_its_text(text, topic):
    line = {"n": 1, "t": 0, "kind": "noted", "text": text}
    old, new = read_events([line, line | {"topic": "hold"}], {})
    assert (old.topic, new.topic) == (topic, "hold")
