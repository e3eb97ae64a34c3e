"""The trial of a service, which may replace the solution's Raft by a stand-in (labrun.labs.service.stand_in)."""

from collections.abc import Callable, Mapping
from typing import Any, Protocol

from kvraft._harness.clerk_config import ClerkTrial
from labrpc.harness.failures import LabFailure
from labrun.harness.trial import SupervisedTrial
from labrun.labs.service.harness.clerk_calls import ClerkCall
from labrun.labs.service.harness.extras import Extras, LearnedExtras, ServedExtras
from labrun.labs.service.harness.history_picture import describe
from labrun.labs.service.harness.stand_in_raft import StandInGroup

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here


class Clock(Protocol):
    """The clock of one server, which only a simulator can set (labrun.run.server_clocks)."""

    def run(self, function: Callable[..., Any], *args: Any) -> Any:
        """Call a function as a thread of this server. Threads that it starts belong to the server, too."""

    def set_forward(self, seconds: float) -> None: ...


class ServiceTrial(SupervisedTrial, ClerkTrial):
    """The base of the Trials of labs 3 and 4."""

    violation: object = None  # of a service's invariant, if it has failed the test; for the diagnosis

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self.clerk_calls: list[ClerkCall] = []
        self.maxraftstate = -1

        # The code that runs the trial sets these.
        self.admits_stand_in: Callable[[], bool] = lambda: False
        self.in_place_of_base: Callable[[Callable[..., Any]], Callable[..., Any]] = lambda make: make
        self.is_at_prompt: Callable[[], bool] = lambda: False  # whether a debugger's command is running
        self.new_clock: Callable[[], Clock] | None = None  # for each own Raft, if the test has to do without a stand-in
        self.served_extras: Mapping[str, str] = {}  # the meanings of those extras that the stand-in has, by their names
        self.learns_extras = False  # whether the trial finds out these meanings

        self.stand_ins: dict[range, StandInGroup] = {}  # by the numbers of each group's servers
        self.extras: Extras | None = None  # serves or learns the extras
        self.extra = ""  # the first sign that the solution gets more from its Raft than the stand-in has
        self._controls_raft = False

    @property
    def has_own_clocks(self) -> bool:
        return self.new_clock is not None

    def choose_raft(self, controls_raft: bool) -> None:
        """Decide whether the servers get a stand-in for their Raft. Call this before they start."""
        self._controls_raft = controls_raft
        self.uses_stand_in = controls_raft and self.admits_stand_in()
        if self.uses_stand_in:
            self.extras = ServedExtras(self.note_extra, self.served_extras)
        elif self.learns_extras:
            self.extras = LearnedExtras(self.note_extra)

    def note_extra(self, reason: str) -> None:
        """Keep the first sign of an extra. On a stand-in, end the test, so that it can begin again without one."""
        if not self.extra and not self.is_at_prompt():
            self.extra = reason
            if self.uses_stand_in:
                self.fail_later(LabFailure("the solution cannot run on a stand-in", reason))

    def evidence(self) -> dict[str, Any]:
        evidence = self._history_evidence()
        if self._controls_raft:
            evidence["walk"] = True
        return evidence

    def _history_evidence(self) -> dict[str, Any]:
        return {"history": describe(self.history, self.judgement)}
