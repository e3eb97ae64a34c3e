"""Tests of labrpc: what a Call guarantees, how the network treats requests, and what it counts."""

import functools
import random
import re
import sys
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

import pytest

import labgob
from labrpc import ClientEnd, LabrpcError, MakeNetwork, MakeServer, MakeService, Network

# s by which a wait may seem to end early: Windows's timers advance in such steps
CLOCK_STEP = 0.016 if sys.platform == "win32" else 0.0


@dataclass
class JunkArgs:
    X: int = 0


@dataclass
class JunkReply:
    X: str = ""


@dataclass
class IntReply:
    N: int = 0


@dataclass
class Required:
    A: int
    B: str


class JunkServer:
    """A receiver with all kinds of handlers that the tests need."""

    def __init__(self) -> None:
        self.log: list[Any] = []
        self.release = threading.Event()

    def Handler1(self, args: str, reply: IntReply) -> None:
        self.log.append(args)
        reply.N = int(args[:9]) if args[:1].isdigit() else len(args)

    def Handler2(self, args: int, reply: JunkReply) -> None:
        self.log.append(args)
        reply.X = f"handler2-{args}"

    def Handler3(self, args: int, reply: IntReply) -> None:
        self.log.append(args)
        self.release.wait(20)
        reply.N = -args

    def Handler4(self, args: JunkArgs, reply: JunkReply) -> None:
        reply.X = f"{type(args).__name__} {args.X}"

    def Handler6(self, args: str, reply: IntReply) -> None:
        reply.N = len(args)

    def Handler7(self, args: int, reply: JunkReply) -> None:
        reply.X = "y" * args

    def Echo(self, args: Any, reply: Required) -> None:
        self.log.append((args, reply))
        reply.B = "set"

    def Crashes(self, args: int, reply: IntReply) -> None:
        raise ZeroDivisionError("a bug of the student")

    def SendsALock(self, args: int, reply: IntReply) -> None:
        reply.N = threading.Lock()  # type: ignore[assignment]

    def ThreeArgs(self, a: int, b: int, c: int) -> None: ...

    def lower(self, args: int, reply: IntReply) -> None: ...


@pytest.fixture
def net() -> Iterator[Network]:
    before = set(threading.enumerate())
    network = MakeNetwork(random.Random("labrpc"))
    yield network
    network.Cleanup()
    wait_until(lambda: set(threading.enumerate()) <= before)  # a worker thread ends with the handler that it runs


@pytest.fixture
def junk(net: Network) -> JunkServer:
    return add_server(net, "server99")


@pytest.fixture
def crashes(monkeypatch: pytest.MonkeyPatch) -> list[BaseException]:
    """Return the exceptions that reach threading.excepthook."""
    seen: list[BaseException] = []
    monkeypatch.setattr(threading, "excepthook", lambda args: seen.append(args.exc_value))
    return seen


def add_server(net: Network, name: object) -> JunkServer:
    receiver = JunkServer()
    server = MakeServer()
    server.AddService(MakeService(receiver))
    net.AddServer(name, server)
    return receiver


def connected(net: Network, endname: object = "end1-99", server: object = "server99") -> ClientEnd:
    end = net.MakeEnd(endname)
    net.Connect(endname, server)
    net.Enable(endname, True)
    return end


def in_thread(function: Callable[[], Any]) -> tuple[threading.Thread, list[Any]]:
    result: list[Any] = []
    thread = threading.Thread(target=lambda: result.append(function()))
    thread.start()
    return thread, result


def wait_until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 10
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.001)


def call(end: ClientEnd, n: int) -> tuple[bool, str]:
    reply = JunkReply()
    ok = end.Call("JunkServer.Handler2", n, reply)
    return ok, reply.X


# --- the tests of Go's labrpc ---


def test_calls_reach_the_named_handler(net: Network, junk: JunkServer) -> None:
    end = connected(net)
    assert call(end, 111) == (True, "handler2-111")
    number = IntReply()
    assert end.Call("JunkServer.Handler1", "9099", number)
    assert number.N == 9099


def test_args_may_be_a_dataclass_or_a_plain_value(net: Network, junk: JunkServer) -> None:
    end = connected(net)
    reply = JunkReply()
    assert end.Call("JunkServer.Handler4", JunkArgs(7), reply)
    assert reply.X == "JunkArgs 7"
    assert call(end, 7)[0]


def test_call_on_disabled_end_fails_until_it_is_enabled(net: Network, junk: JunkServer) -> None:
    end = net.MakeEnd("end1-99")
    net.Connect("end1-99", "server99")
    assert call(end, 111) == (False, "")
    net.Enable("end1-99", True)
    assert call(end, 111) == (True, "handler2-111")


def test_server_counts_its_requests(net: Network, junk: JunkServer) -> None:
    end = connected(net)
    for i in range(17):
        assert call(end, i) == (True, f"handler2-{i}")
    assert net.GetCount("server99") == 17
    assert net.GetTotalCount() == 17


def test_byte_count_includes_args_and_delivered_replies(net: Network, junk: JunkServer) -> None:
    end = connected(net)
    for _ in range(17):
        assert end.Call("JunkServer.Handler6", "x" * 284, IntReply())
    sent = net.GetTotalBytes()
    assert 4828 <= sent <= 6000
    for _ in range(17):
        reply = JunkReply()
        assert end.Call("JunkServer.Handler7", 107, reply)
        assert len(reply.X) == 107
    assert 1800 <= net.GetTotalBytes() - sent <= 2500


def test_concurrent_clients_all_get_replies(net: Network, junk: JunkServer) -> None:
    def client(i: int) -> int:
        end = connected(net, i)
        return sum(call(end, i * 100 + j) == (True, f"handler2-{i * 100 + j}") for j in range(10))

    threads = [in_thread(lambda i=i: client(i)) for i in range(20)]  # type: ignore[misc]
    for thread, _ in threads:
        thread.join()
    assert sum(result[0] for _, result in threads) == 200
    assert net.GetCount("server99") == 200


def test_unreliable_network_loses_some_calls(net: Network, junk: JunkServer) -> None:
    net.Reliable(False)
    threads = [in_thread(lambda i=i: call(connected(net, i), i)[0]) for i in range(300)]  # type: ignore[misc]
    for thread, _ in threads:
        thread.join()
    delivered = sum(result[0] for _, result in threads)
    assert 0 < delivered < 300
    assert delivered < net.GetCount("server99") < 300  # replies were lost, and requests too


def test_concurrent_calls_on_one_end_are_all_delivered(net: Network, junk: JunkServer) -> None:
    end = connected(net)
    threads = [in_thread(lambda i=i: call(end, i)) for i in range(20)]  # type: ignore[misc]
    for thread, _ in threads:
        thread.join()
    assert sorted(result[0] for _, result in threads) == sorted((True, f"handler2-{i}") for i in range(20))
    assert net.GetCount("server99") == 20


def test_waiting_calls_do_not_delay_a_later_call(net: Network, junk: JunkServer) -> None:
    end = net.MakeEnd("end1-99")
    net.Connect("end1-99", "server99")
    net.LongDelays(True)
    threads = [in_thread(lambda i=i: call(end, i)) for i in range(20)]  # type: ignore[misc]
    wait_until(lambda: net.GetTotalCount() == 20)
    net.Enable("end1-99", True)
    assert call(end, 99)[0]
    assert sum(thread.is_alive() for thread, _ in threads) > 10  # they wait for up to 7 s
    net.Cleanup()
    for thread, result in threads:
        thread.join()
        assert result[0] == (False, "")
    assert net.GetCount("server99") == 1


def test_call_fails_soon_after_its_server_is_deleted(net: Network, junk: JunkServer) -> None:
    thread, result = in_thread(lambda: connected(net).Call("JunkServer.Handler3", 99, IntReply()))
    thread.join(1)
    assert thread.is_alive()
    net.DeleteServer("server99")
    thread.join(5)  # the handler waits for 20 s
    assert result == [False]
    junk.release.set()


# --- the way of a request ---


def test_changing_args_during_a_call_has_no_effect(net: Network, junk: JunkServer) -> None:
    args = [1, 2]
    net.Reliable(False)  # so that the request is under way for a while
    thread, _ = in_thread(lambda: connected(net).Call("JunkServer.Echo", args, Required(0, "")))
    wait_until(lambda: net.GetTotalCount() == 1)
    args.append(3)
    thread.join()
    assert [seen for seen, _ in junk.log] in ([[1, 2]], [])


def test_handler_gets_copied_args_and_a_zeroed_reply(net: Network, junk: JunkServer) -> None:
    args, reply = JunkArgs(5), Required(0, "")
    assert connected(net).Call("JunkServer.Echo", args, reply)
    seen_args, seen_reply = junk.log[0]
    assert seen_args == args
    assert seen_args is not args
    assert seen_reply is not reply
    assert reply == Required(0, "set")


@pytest.mark.parametrize("server", ["none", "deleted", "unconnected", "of a deleted end"])
def test_call_without_server_fails_and_is_counted(net: Network, server: str) -> None:
    end = connected(net)
    if server == "deleted":
        add_server(net, "server99")
        net.DeleteServer("server99")
    elif server == "of a deleted end":
        add_server(net, "server99")
        net.DeleteEnd("end1-99")
    elif server == "unconnected":
        end = net.MakeEnd("other")
        net.Enable("other", True)
    assert call(end, 1) == (False, "")
    assert net.GetTotalCount() == 1
    assert net.GetTotalBytes() == len(labgob.encode(1))


class Recorded(random.Random):
    """A random generator that returns the given numbers, and records the ranges that it was asked for."""

    def __init__(self, *draws: int) -> None:
        super().__init__()
        self.draws = list(draws)
        self.asked: list[int] = []

    def randrange(self, start: int, *args: Any) -> int:  # type: ignore[override]
        self.asked.append(start)
        return self.draws.pop(0)


@pytest.mark.parametrize(("long", "asked"), [(False, 100), (True, 7000)])
def test_call_to_unreachable_server_fails_after_random_delay(long: bool, asked: int) -> None:
    rng = Recorded(40)
    net = MakeNetwork(rng)
    net.LongDelays(long)
    begun = time.monotonic()
    assert call(net.MakeEnd("end"), 1) == (False, "")
    assert time.monotonic() - begun + CLOCK_STEP >= 0.04
    assert rng.asked == [asked]


@pytest.mark.parametrize(
    ("draws", "outcome", "handled"),
    [
        ([0, 99], False, 0),  # the request is dropped with probability 100/1000
        ([0, 100, 99], False, 1),  # and the reply with the same probability
        ([0, 100, 100], True, 1),
        ([26, 100, 100], True, 1),
    ],
    ids=["request dropped", "reply dropped", "delivered", "delayed"],
)
def test_unreliable_network_delays_and_drops_calls(draws: list[int], outcome: bool, handled: int) -> None:
    rng = Recorded(*draws)
    net = MakeNetwork(rng)
    net.Reliable(False)
    junk = add_server(net, "server99")
    begun = time.monotonic()
    assert call(connected(net), 1)[0] is outcome
    assert time.monotonic() - begun + CLOCK_STEP >= draws[0] / 1000
    assert len(junk.log) == handled
    assert rng.asked == [27, 1000, 1000][: len(draws)]
    lost = outcome is False
    assert net.GetTotalBytes() == len(labgob.encode(1)) + (0 if lost else len(labgob.encode(JunkReply("handler2-1"))))
    net.Cleanup()


@pytest.mark.parametrize(
    ("draws", "ms", "asked"),
    [([599, 0, 0], 200, [900, 2000, 1]), ([599, 9, 5], 205, [900, 2000, 10]), ([600], 0, [900])],
)
def test_long_reordering_delays_two_thirds_of_replies(draws: list[int], ms: int, asked: list[int]) -> None:
    rng = Recorded(*draws)
    net = MakeNetwork(rng)
    net.LongReordering(True)
    add_server(net, "server99")
    begun = time.monotonic()
    assert call(connected(net), 1)[0]
    assert time.monotonic() - begun + CLOCK_STEP >= ms / 1000
    assert rng.asked == asked
    assert net.GetTotalBytes() == len(labgob.encode(1)) + len(labgob.encode(JunkReply("handler2-1")))
    net.Cleanup()


@pytest.mark.parametrize(("draws", "outcome"), [([0, 99], False), ([0, 100, 99], False), ([0, 100, 100, 600], True)])
def test_unreliable_network_drops_as_much_during_long_reordering(draws: list[int], outcome: bool) -> None:
    net = MakeNetwork(rng := Recorded(*draws))
    net.Reliable(False)
    net.LongReordering(True)
    add_server(net, "server99")
    assert call(connected(net), 1)[0] is outcome
    assert rng.asked == [27, 1000, 1000, 900][: len(draws)]
    net.Cleanup()


@pytest.mark.parametrize(
    ("event", "at_reply", "outcome", "handled"),
    [
        ("none", False, True, 1),
        ("loss", False, False, 0),
        ("loss", True, False, 1),
        ("crash", False, False, 0),
        ("crash", True, True, 1),
        ("clean-up", False, False, 0),
    ],
)
def test_detained_message_arrives_unless_it_is_lost_meanwhile(
    net: Network, junk: JunkServer, event: str, at_reply: bool, outcome: bool, handled: int
) -> None:
    def detain(request: object, is_reply: bool) -> bool:
        if is_reply != at_reply:
            return True
        if event == "crash":
            net.DeleteServer("server99")
        elif event == "clean-up":
            net.Cleanup()
        return event != "loss"

    net.detain = detain
    assert (call(connected(net), 1)[0], len(junk.log)) == (outcome, handled)


@pytest.mark.parametrize("cut", ["disable", "delete", "replace"])
def test_reply_is_lost_if_link_is_cut_during_the_handler(net: Network, junk: JunkServer, cut: str) -> None:
    thread, result = in_thread(lambda: connected(net).Call("JunkServer.Handler3", 1, IntReply()))
    wait_until(lambda: junk.log)
    if cut == "disable":
        net.Enable("end1-99", False)
    elif cut == "delete":
        net.DeleteServer("server99")
    else:
        add_server(net, "server99")
    junk.release.set()  # at once, so that the check after the handler notices it, not the one every 100 ms
    thread.join()
    assert result == [False]
    assert net.GetTotalBytes() == len(labgob.encode(1))


def test_cleanup_ends_all_calls_immediately(net: Network, junk: JunkServer, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("labrpc.LONG_DELAY_MS", 10**6)
    monkeypatch.setattr("labrpc.POLL_MS", 10**6)
    net.LongDelays(True)
    unreachable = net.MakeEnd("nowhere")
    waiting = [in_thread(lambda: call(unreachable, 1)[0]) for _ in range(5)]
    waiting += [in_thread(lambda: connected(net).Call("JunkServer.Handler3", 1, IntReply()))]
    wait_until(lambda: net.GetTotalCount() == 6 and junk.log)
    net.Cleanup()
    assert not call(unreachable, 1)[0]
    for thread, result in waiting:
        thread.join(10)
        assert result == [False]
    junk.release.set()
    wait_until(lambda: not [t for t in threading.enumerate() if t.name == "labrpc handler"])


def test_server_routes_to_several_services(net: Network) -> None:
    class CannotBeHashed(type):
        def __eq__(cls, other: object) -> bool:
            return cls is other

    class Other(metaclass=CannotBeHashed):
        def Hello(self, args: int, reply: JunkReply) -> None:
            reply.X = "other"

    server = MakeServer()
    server.AddService(MakeService(JunkServer()))
    server.AddService(MakeService(Other()))
    net.AddServer("server99", server)
    end, reply = connected(net), JunkReply()
    assert end.Call("Other.Hello", 1, reply)
    assert reply.X == "other"
    assert call(end, 1)[0]


def test_receiver_can_forward_calls_to_another_object(
    net: Network, junk: JunkServer, crashes: list[BaseException]
) -> None:
    class Proxy:
        def __getattr__(self, name: str) -> Any:
            return getattr(junk, name)

    server = MakeServer()
    server.AddService(MakeService(Proxy()))
    net.AddServer("server99", server)
    end, reply = connected(net), JunkReply()
    assert end.Call("Proxy.Handler2", 1, reply)
    assert reply.X == "handler2-1"
    with pytest.raises(LabrpcError, match="unknown method ThreeArgs"):
        end.Call("Proxy.ThreeArgs", 1, reply)
    assert len(crashes) == 1


class Decorator:
    """A decorator that is a class. `inspect.signature` takes its objects for builtins."""

    def __init__(self, method: Callable[..., None]) -> None:
        self.method = method

    def __get__(self, obj: object, cls: type) -> Callable[..., None]:
        return functools.partial(self, obj)

    def __call__(self, *args: Any) -> None:
        self.method(*args)


class UnusualHandlers:
    """A receiver whose handlers are callable, but not all of them are plain functions of its class."""

    def __init__(self) -> None:
        self.Assigned = functools.partial(self.answer, "Assigned")

    def answer(self, name: str, args: int, reply: JunkReply) -> None:
        reply.X = f"{name} {args}"

    Partial = functools.partialmethod(answer, "Partial")

    @functools.singledispatchmethod
    def Dispatched(self, args: Any, reply: JunkReply) -> None:
        raise TypeError(args)

    @Dispatched.register
    def _(self, args: int, reply: JunkReply) -> None:
        self.answer("Dispatched", args, reply)

    @Decorator
    def Decorated(self, args: int, reply: JunkReply) -> None:
        self.answer("Decorated", args, reply)

    @staticmethod
    def Static(args: int, reply: JunkReply) -> None:
        reply.X = f"Static {args}"

    @classmethod
    def OfClass(cls, args: int, reply: JunkReply) -> None:
        reply.X = f"OfClass {args}"

    @property
    def Property(self) -> None:
        raise AssertionError("the network must not run the code of a property")

    Entry = JunkArgs


@pytest.mark.parametrize("name", ["Assigned", "Partial", "Dispatched", "Decorated", "Static", "OfClass"])
def test_handler_can_be_any_callable(net: Network, name: str) -> None:
    server = MakeServer()
    server.AddService(MakeService(UnusualHandlers()))
    net.AddServer("server99", server)
    reply = JunkReply()
    assert connected(net).Call(f"UnusualHandlers.{name}", 1, reply)
    assert reply == JunkReply(f"{name} 1")


def test_annotations_of_a_handler_need_not_exist(net: Network) -> None:
    """Python evaluates an annotation only if a program asks for it."""

    def annotations(_: int) -> dict[str, Any]:
        raise NameError("name 'Args' is not defined")

    class Raft:
        def RequestVote(self, args, reply):  # type: ignore[no-untyped-def]
            reply.X = f"voted {args}"

    Raft.RequestVote.__annotate__ = annotations
    server, reply = MakeServer(), JunkReply()
    server.AddService(MakeService(Raft()))
    net.AddServer("server99", server)
    assert connected(net).Call("Raft.RequestVote", 1, reply)
    assert reply.X == "voted 1"


def test_properties_and_classes_are_no_handlers() -> None:
    assert repr(MakeService(UnusualHandlers())) == (
        "<Service UnusualHandlers: ['Decorated', 'Dispatched', 'OfClass', 'Partial', 'Static']>"
    )


# --- mistakes ---


@pytest.mark.parametrize(
    ("method", "args", "reply", "message"),
    [
        ("Raft.Handler2", 1, JunkReply(), "labrpc.Server.dispatch(): unknown service Raft in Raft.Handler2; expecting one of ['JunkServer']"),
        ("JunkServer.handler2", 1, JunkReply(), "labrpc.Service.dispatch(): unknown method handler2 in JunkServer.handler2; expecting one of ['Crashes', 'Echo', 'Handler1',"),
        ("JunkServer.lower", 1, JunkReply(), f"; lower (test_labrpc.py:{JunkServer.lower.__code__.co_firstlineno}) must begin with a capital letter"),
        ("JunkServer.ThreeArgs", 1, JunkReply(), f"; ThreeArgs (test_labrpc.py:{JunkServer.ThreeArgs.__code__.co_firstlineno}) must take (self, args, reply)"),
        ("Handler2", 1, JunkReply(), "called by service and name, as in Class.X, not 'Handler2'"),
        ("JunkServer.Handler2", 1, JunkReply, "must be a dataclass instance"),
        ("JunkServer.Handler2", 1, {}, "must be a dataclass instance"),
        ("JunkServer.Handler4", JunkArgs("no"), JunkReply(), f"JunkServer.Handler4 was called with args that do not fit their own class: labgob: cannot decode {__name__}.JunkArgs: Expected `int`, got `str` for the field X"),  # type: ignore[arg-type]
        ("JunkServer.Handler4", JunkArgs(threading.Lock()), JunkReply(), f"labgob: cannot encode {__name__}.JunkArgs: the field X holds _thread.lock"),  # type: ignore[arg-type]
    ],
    ids=["service", "method", "lower-case", "signature", "no dot", "reply class", "reply dict", "wrong type", "lock"],
)  # fmt: skip
def test_wrong_call_raises_in_the_caller_and_is_reported(
    net: Network, junk: JunkServer, crashes: list[BaseException], method: str, args: Any, reply: Any, message: str
) -> None:
    with pytest.raises((LabrpcError, labgob.LabgobError), match=re.escape(message)) as e:
        connected(net).Call(method, args, reply)
    assert crashes == [e.value]


@pytest.mark.parametrize(
    ("given", "message"),
    [
        (("JunkServer.Handler2", 1), "must be a dataclass instance, not None"),
        ((1, JunkReply()), "called by service and name, as in Class.X, not 1"),
    ],
    ids=["no reply", "no method"],
)
def test_call_with_missing_argument_is_reported(
    net: Network, crashes: list[BaseException], given: tuple[Any, Any], message: str
) -> None:
    with pytest.raises(LabrpcError, match=message) as e:
        connected(net).Call(*given)
    assert crashes == [e.value]


@pytest.mark.parametrize(("method", "error"), [("Crashes", ZeroDivisionError), ("SendsALock", labgob.LabgobError)])
def test_exception_in_handler_reaches_excepthook(
    net: Network, junk: JunkServer, crashes: list[BaseException], method: str, error: type[BaseException]
) -> None:
    assert connected(net).Call(f"JunkServer.{method}", 1, IntReply()) is False
    assert [type(e) for e in crashes] == [error]
    assert crashes[0].__traceback__ is not None
    assert call(net._ends["end1-99"], 1)[0]  # the worker thread continues


def test_duplicate_and_unknown_names_are_rejected(net: Network) -> None:
    net.MakeEnd("end")
    with pytest.raises(LabrpcError, match="MakeEnd: 'end' already exists"):
        net.MakeEnd("end")
    with pytest.raises(LabrpcError, match="no end named 'other'"):
        net.Connect("other", "server99")
    with pytest.raises(LabrpcError, match="no server named 'server99'"):
        net.GetCount("server99")
    net.DeleteEnd("end")
    net.MakeEnd("end")


def test_reprs_show_the_current_state(net: Network, junk: JunkServer) -> None:
    assert repr(connected(net)) == "<ClientEnd 'end1-99' to 'server99', enabled>"
    assert "1 ends, servers ['server99'], 0 calls" in repr(net)
    assert re.search(
        r"<Server: \[<Service JunkServer: \[.*'Handler2'.*\]>\], 0 requests", repr(net._servers["server99"])
    )


def test_sequential_calls_reuse_one_worker_thread(net: Network, junk: JunkServer) -> None:
    end = connected(net)
    before = threading.active_count()
    for i in range(50):
        assert call(end, i)[0]
    assert threading.active_count() == before + 1


def test_worker_keeps_its_name_after_a_handler_exception(net: Network, crashes: list[BaseException]) -> None:
    names = []

    class Moody:
        def Die(self, args: int, reply: IntReply) -> None:
            raise ValueError("bad mood")

        def Work(self, args: int, reply: IntReply) -> None:
            names.append(threading.current_thread().name)

    server = MakeServer()
    server.AddService(MakeService(Moody()))
    net.AddServer("moody", server)
    end = connected(net, "end", "moody")
    assert not end.Call("Moody.Die", 1, IntReply())
    assert end.Call("Moody.Work", 1, IntReply())
    assert names == ["labrpc handler"]
    assert [str(e) for e in crashes] == ["bad mood"]


def test_lock_of_the_network_goes_only_to_a_running_thread(net: Network, monkeypatch: pytest.MonkeyPatch) -> None:
    """A thread that receives the lock while it waits would make all later calls wait, too."""
    pausing, resume = threading.Event(), threading.Event()
    monkeypatch.setattr(time, "sleep", lambda seconds: (pausing.set(), resume.wait()))
    waiter = threading.Thread(target=net.GetTotalCount, daemon=True)
    with net._mu:
        waiter.start()
        assert pausing.wait(30)
    assert net.GetTotalCount() == 0  # overtakes the waiter
    resume.set()
    waiter.join()
