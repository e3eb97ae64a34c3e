"""A solution's use of `logging` leaves nothing behind."""

import logging
import threading

import pytest

from labrun.guards.solution_logging import own_logging

pytestmark = pytest.mark.quick


def test_handler_works_again_after_a_thread_has_ended_with_its_lock():
    handler = logging.Handler()
    logging.getLogger(__name__).addHandler(handler)
    try:
        with own_logging():
            thread = threading.Thread(target=handler.acquire)
            thread.start()
            thread.join()
    finally:
        logging.getLogger(__name__).removeHandler(handler)
    assert handler.lock.acquire(blocking=False)
    handler.release()
