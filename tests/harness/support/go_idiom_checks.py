"""Checks of the examples in docs/from-go.md. Each function gets the module with the examples.

They run on real threads and in a simulated world. No check has an upper bound for a time: a wrong example waits for an
hour, which pytest's timeout or the world's clock shows.
"""

import queue
import threading
import time

HOUR = 3600.0
MOMENT = 0.01


def start(function, *arguments):
    thread = threading.Thread(target=function, args=arguments, daemon=True)
    thread.start()
    return thread


def check_select_returns_events_in_order_and_then_times_out(examples):
    events = queue.Queue()
    start(lambda: [events.put(event) for event in (("vote", 1), ("heartbeat", 2))])
    assert [examples.nextEvent(events, HOUR) for _ in range(2)] == [("vote", 1), ("heartbeat", 2)]
    assert examples.nextEvent(events, MOMENT) == ("timeout", None)


def check_wake_up_during_the_work_is_not_lost(examples):
    wake, dead, rounds = threading.Event(), threading.Event(), queue.Queue()

    def work():
        rounds.put(wake.is_set())
        if rounds.qsize() == 3:
            dead.set()
        wake.set()

    worker = start(examples.workWhenWoken, work, wake, dead, HOUR)
    wake.set()
    worker.join()
    assert list(rounds.queue) == [False] * 3


def check_work_repeats_without_a_wake_up(examples):
    dead = threading.Event()
    examples.workWhenWoken(dead.set, threading.Event(), dead, MOMENT)


def check_sleeping_worker_ends(examples):
    wake, dead = threading.Event(), threading.Event()
    worker = start(examples.workWhenWoken, lambda: None, wake, dead, HOUR)
    time.sleep(MOMENT)
    dead.set()
    wake.set()
    worker.join()


def check_reset_moves_the_deadline_in_both_directions(examples):
    timer = examples.Timer(MOMENT)
    timer.Reset(HOUR)
    waiter = start(timer.wait)
    time.sleep(2 * MOMENT)
    timer.Reset(HOUR)  # wakes the waiter, which must go on waiting
    time.sleep(MOMENT)
    assert waiter.is_alive()
    deadline = time.monotonic() + MOMENT
    timer.Reset(MOMENT)
    waiter.join()
    assert time.monotonic() >= deadline
    timer.wait()  # it stays expired


def check_condition_wakes_every_waiter_at_its_value(examples):
    counter = examples.Counter()
    waiters = {value: start(counter.waitFor, value) for value in (3, 2, 1)}
    for value in (1, 2, 3):
        time.sleep(MOMENT)
        assert waiters[value].is_alive()
        counter.increase()
        waiters[value].join()
