"""Tests of ApplyCh."""

import queue
import threading

import pytest

from raft.api import ApplyCh, ApplyMsg

pytestmark = pytest.mark.quick


def test_apply_channel_put_returns_after_message_is_received() -> None:
    ch = ApplyCh()
    with pytest.raises(queue.Full):
        ch.put(ApplyMsg(CommandIndex=1), timeout=0.01)
    with pytest.raises(queue.Full):
        ch.put(ApplyMsg(CommandIndex=2), block=False)
    thread = threading.Thread(target=ch.put, args=(ApplyMsg(CommandIndex=3),))
    thread.start()
    thread.join(0.05)
    assert thread.is_alive()
    assert ch.get() == ApplyMsg(CommandIndex=3)
    thread.join()


def test_closed_apply_channel_unblocks_put_and_get() -> None:
    ch = ApplyCh()
    threads = [threading.Thread(target=ch.put, args=(ApplyMsg(),)), threading.Thread(target=ch.put, args=(ApplyMsg(),))]
    for thread in threads:
        thread.start()
    ch.close()
    for thread in threads:
        thread.join()
    ch.put(ApplyMsg())
    assert ch.get() is None


def test_get_that_has_given_up_takes_no_message() -> None:
    ch = ApplyCh()
    for options in ({"timeout": 0.001}, {"block": False}):
        with pytest.raises(queue.Empty):
            ch.get(**options)
    with pytest.raises(queue.Full):
        ch.put(ApplyMsg(), block=False)
