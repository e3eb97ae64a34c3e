"""Tests of how the diagnoses find the functions of a solution by their jobs."""

from pathlib import Path

import pytest

from labrun.labs.raft.model.history import History
from labrun.labs.raft.places import Places
from labrun.labs.raft.variables import find_variables
from labrun.labs.service.places import ServicePlaces
from labwatch.source import Source
from labwatch.source.lines import Line, describe
from support.fakes.raft_trial import FakeTrial
from support.paths import SOLUTIONS
from support.solutions import find_service

RAFT = """
def Make():
    return Raft()

class Raft:
    def __init__(self):
        self.term = self.votes = 0
        Thread(target=self.ticker).start()

    def sendRequestVote(self, args, reply):  # from the skeleton
        return self.peer.Call("Raft.RequestVote", args, reply)

    def ticker(self):
        self.stand()

    def stand(self):
        self.term += 1
        def ask():
            self.peer.Call("Raft.RequestVote", RequestVoteArgs(self.term), reply)
            self.follow(reply.Term)
        ask()

    def follow(self, term):
        self.term = max(self.term, term)

    def RequestVote(self, args, reply):
        reply.Term = self.term
"""
START = "        Thread(target=self.ticker).start()\n"


def source_of(folder: Path, text: str) -> Source:
    (folder / "r.py").write_text(text)
    return Source([folder / "r.py"])


def places_in(source):
    return Places(source, find_variables(source), History([]))


def names(lines: list[Line]) -> list[str]:
    return [line.function for line in lines]


def test_call_in_an_unused_helper_is_not_the_one_to_look_at(tmp_path: Path) -> None:
    places = places_in(source_of(tmp_path, RAFT))
    (used,), unused = places.calls("RequestVote"), places.source.head("sendRequestVote")
    assert describe(places.way_to(used)) == "__init__ (r.py:8), ticker (r.py:14) and stand (r.py:19)"
    assert (places.unused_before(used), places.unused_before(unused).function) == (None, "sendRequestVote")


@pytest.mark.parametrize(
    ("start", "unused"),
    [
        ("        self.name = 'ticker'\n", "ticker"),
        ("        getattr(self, 'ticker')()\n", None),
        ("        getattr(self, f'{self.role}er')()\n", None),
        ("        pass\n    JOBS = [ticker]\n", None),
        ("    def run(self):\n        self.stand()\n", None),
    ],
    ids=["forgotten", "by its name", "by a computed name", "in a table", "a Thread gets there in another way"],
)
def test_function_is_unused_only_if_nothing_can_call_it(tmp_path: Path, start: str, unused: str | None) -> None:
    source = source_of(tmp_path, RAFT.replace(START, start))
    found = places_in(source).unused_before(source.calls("RequestVote")[-1])
    assert (found and found.function) == unused


def test_functions_are_found_by_their_jobs(tmp_path: Path) -> None:
    places = places_in(source_of(tmp_path, RAFT))
    assert names(places.setters("term")) == ["stand", "follow"]  # not the constructor, nor the reply's Term
    assert names(places.after_call("vote")) == ["ask", "follow"]
    assert places.election().function == "stand"
    assert names(places.starters(places.source.head("ticker"))) == ["__init__"]
    assert places.setters("commit") == []


def test_election_without_an_increment_begins_where_the_requests_are_made(tmp_path: Path) -> None:
    trial = FakeTrial()
    trial.vote(0, 1, 1)
    history = History(trial.journal.events)
    args = next(history.calls_of("vote")).sent.request.args_type.__name__
    source = source_of(tmp_path, RAFT.replace("self.term += 1", "pass").replace("RequestVoteArgs", args))
    assert Places(source, find_variables(source), history).election().function == "stand"


def test_function_that_restores_the_term_is_no_setter() -> None:
    places = places_in(Source([SOLUTIONS / "styles/without_kill.py"]))
    assert "isCurrent" in names(places.setters("term"))
    assert "readPersist" not in names(places.setters("term"))


def test_clerk_and_server_may_have_methods_of_the_same_name() -> None:
    places = ServicePlaces(Source(find_service("kvraft").modules()), "StartKVServer")
    found = [*places.clerk("Put"), *places.handler("KVServer.PutAppend"), *places.applying()]
    assert [f"{line.name} {line.function}" for line in found] == [
        "client.py PutAppend",
        "server.py PutAppend",
        "server.py commit",
        "server.py applier",
        "server.py execute",
    ]
