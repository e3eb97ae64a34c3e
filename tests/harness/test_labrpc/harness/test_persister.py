"""Tests of Persister."""

import io

import pytest

from labrpc.harness import Persister

pytestmark = pytest.mark.quick


def test_persister_copies_data_on_save_and_read() -> None:
    p = Persister()
    assert (p.ReadRaftState(), p.ReadSnapshot(), p.RaftStateSize(), p.SnapshotSize()) == (b"", b"", 0, 0)
    state = bytearray(b"state")
    p.SaveStateAndSnapshot(state, b"snapshot")
    state[:] = b"XXXXX"
    copy = p.Copy()
    p.SaveRaftState(b"newer")
    assert (p.ReadRaftState(), p.ReadSnapshot()) == (b"newer", b"snapshot")
    assert (copy.ReadRaftState(), copy.ReadSnapshot()) == (b"state", b"snapshot")
    copy.Save(b"state", b"snapshot")  # the name of this method in the lab's editions since 2023
    assert (copy.ReadRaftState(), copy.ReadSnapshot()) == (b"state", b"snapshot")
    copy.Save(b"", None)
    assert copy.SnapshotSize() == 0


def test_persister_saves_the_contents_of_a_file_in_memory() -> None:
    w = io.BytesIO()
    w.write(b"state")
    p = Persister()
    p.Save(w, w)
    assert (p.ReadRaftState(), p.ReadSnapshot()) == (b"state", b"state")
