"""Liveness checks for a key/value service after faults, as `cfg.duties` (see raft._harness.scenarios.duties).

cfg.duties.check_leader(2, "x")   # server 2 becomes the leader, and answers a clerk that puts the value "x"
cfg.duties.check_clerks()         # clerks leave a leader that is cut off, and get their answers from the majority
"""

from __future__ import annotations

import itertools
import math
import threading
from collections.abc import Callable, Collection
from typing import Any, NoReturn

from kvraft._harness.client import Client
from kvraft._harness.operation import Operation
from kvraft._harness.service_config import ServiceConfig
from raft._harness.scenarios.duties import MAX_DELAY, Due, Duties, Looks

__tracebackhide__ = True

KEY = "duty"
FIRST_CLIENT = 10  # the number in the history. The clients of a scenario have lower ones
CATCH_UP_TIME = 0.25  # s in which a leader sends its last entries to all followers


class ServiceDuties(Duties):
    """The duties of key/value servers and their clerks. `make_client` is Config.makeClient."""

    def __init__(self, cfg: ServiceConfig, make_client: Callable[[Collection[int], int], Client]) -> None:
        super().__init__(cfg, cfg._services, cfg.one)
        self._cfg = cfg
        self._make_client = make_client
        self._client_numbers = itertools.count(FIRST_CLIENT)
        self._awaited: Operation | None = None  # the operation that was due last

    def check_clerks(self) -> None:
        """From part 3A on: cut the leader off from its peers. A Put and a Get of its clerks must still return."""
        writer, reader = self._new_client(), self._new_client()
        writer.Put(KEY, "before")
        reader.Get(KEY)
        majority, minority = self._cfg.make_partition()
        self._cfg.partition(majority, minority)
        operations = [self._spawn(writer, writer.Put, KEY, "after"), self._spawn(reader, reader.Get, KEY)]
        self._watch("clerks find the majority", self._answering(operations, majority))
        self._cfg.ConnectAll()

    def check_leader(self, server: int, command: Any = None) -> None:
        """Let a server become the leader, and answer a clerk that puts `command` as a value, if there is one."""
        self._cfg.sleep(CATCH_UP_TIME)
        self._lead(server, command)

    def _fail(self, server: int, message: str, facts: str) -> NoReturn:
        if self._awaited and self._awaited.returned == math.inf:
            self._cfg._trial.note_hang(self._awaited, self._cfg.seconds() - MAX_DELAY)
        super()._fail(server, message, facts)

    def _has_whole_log(self, server: int) -> bool:
        """Return False: the harness does not read applyCh here, so it does not know."""
        return False

    def _committing(self, server: int, term: int, command: Any) -> Looks:
        if command is not None:
            client = self._new_client()
            yield from self._answering([self._spawn(client, client.Put, KEY, command)], [server])

    def _answering(self, operations: list[tuple[Client, threading.Thread]], servers: Collection[int]) -> Looks:
        """Look at operations until they have returned. They are due while one of the servers leads."""
        while waiting := [client for client, thread in operations if thread.is_alive()]:
            call, newest = waiting[0].call, self._newest_leader()
            if call and newest and newest[1] in servers:
                facts = f"client {call.client} reaches server {newest[1]}, which leads term {newest[0]} with a majority"
                self._awaited = call
                yield Due(newest[1], f"{call.as_call} has not returned", facts)
            else:
                yield None

    def _new_client(self) -> Client:
        return self._make_client(self._cfg.All(), next(self._client_numbers))

    def _spawn(self, client: Client, operation: Callable[..., Any], *args: str) -> tuple[Client, threading.Thread]:
        return client, self._cfg.spawn(f"client {client.number}", operation, *args)
