"""Checks of the examples in docs/from-go.md. Each function gets the module with the examples.

They run on real threads and in a simulated world. No check has an upper bound for a time: a wrong example waits for an
hour, which pytest's timeout or the world's clock shows.
"""

import contextlib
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


def check_unbuffered_send_waits_for_its_receiver(examples):
    channel, results = examples.Channel(), queue.Queue()
    start(lambda: results.put(channel.put(("vote", 1), HOUR)))
    time.sleep(MOMENT)
    assert results.empty()
    assert examples.nextEvent(channel, HOUR) == ("vote", 1)
    assert results.get() is True


def check_unbuffered_send_wakes_a_waiting_receiver(examples):
    channel, received = examples.Channel(), queue.Queue()
    start(lambda: received.put(channel.get(HOUR)))
    time.sleep(MOMENT)
    assert channel.put("x", HOUR)
    assert received.get() == "x"


def check_unbuffered_send_that_times_out_is_not_delivered(examples):
    channel = examples.Channel()
    assert channel.put(("vote", 1), MOMENT) is False
    assert examples.nextEvent(channel, MOMENT) == ("timeout", None)


def check_each_unbuffered_send_is_received_once(examples):
    channel, values = examples.Channel(), [1, 1, 2]
    senders = [start(channel.put, value) for value in values]
    time.sleep(MOMENT)
    assert sorted(channel.get() for _ in values) == values
    for sender in senders:
        sender.join()
    assert examples.nextEvent(channel, MOMENT) == ("timeout", None)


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


def check_timer_ticks_once_for_each_reset(examples):
    timer, ticks = examples.Timer(MOMENT), queue.Queue()
    for _ in range(2):
        start(lambda: ticks.put(timer.wait()))
    ticks.get()
    time.sleep(2 * MOMENT)
    assert ticks.empty()
    timer.Reset(0)
    ticks.get()


def check_stop_cancels_a_tick_that_has_not_been_received(examples):
    timer = examples.Timer(0)
    timer.Stop()
    waiter = start(timer.wait)
    time.sleep(MOMENT)
    assert waiter.is_alive()
    timer.Reset(0)
    waiter.join()


def check_condition_wakes_every_waiter_at_its_value(examples):
    counter = examples.Counter()
    waiters = {value: start(counter.waitFor, value) for value in (3, 2, 1)}
    for value in (1, 2, 3):
        time.sleep(MOMENT)
        assert waiters[value].is_alive()
        counter.increase()
        waiters[value].join()


def check_deferred_call_runs_after_a_return_and_after_an_exception(examples):
    events = queue.Queue()
    examples.askForVote(lambda: True, events)
    with contextlib.suppress(ZeroDivisionError):
        examples.askForVote(lambda: 1 / 0, events)
    assert list(events.queue) == [("vote", True), ("vote", False)]


def check_once_makes_one_call_and_all_callers_wait_for_it(examples):
    once, calls, may_finish = examples.Once(), queue.Queue(), threading.Event()

    def initialize():
        calls.put("call")
        may_finish.wait()

    callers = [start(once.Do, initialize) for _ in range(3)]
    time.sleep(MOMENT)
    assert all(caller.is_alive() for caller in callers)
    may_finish.set()
    for caller in callers:
        caller.join()
    assert calls.qsize() == 1


def check_once_does_not_repeat_a_call_that_has_failed(examples):
    once, calls = examples.Once(), []
    with contextlib.suppress(ZeroDivisionError):
        once.Do(lambda: 1 / 0)
    once.Do(lambda: calls.append("call"))
    assert not calls
