"""Check a trial with the names and conventions that its messages have turned out to use."""

from collections.abc import Iterable

from labrun.labs.raft.model.message_fields import Vocabulary
from labrun.labs.raft.model.recognition import recognise
from labrun.labs.raft.rules.dispatcher import Dispatcher
from labwatch import journal as j
from labwatch.findings.finding import HINT, Broken, Finding

STRIDE = 200  # events after which the monitor looks for new conventions, so that it has few events to check again


class Monitor:
    """Checks the rules on one trial.

    durable   whether servers must survive crashes with their state (parts 2C and 2D)
    virtual   whether the trial ran in virtual time. In real time, threads on a busy machine can need longer than
              REACTION_TIME

    The values in a trial can show the meaning of a method or field with an unknown name, and the solution's
    conventions. So the monitor keeps the events, as many as a journal does, and checks them again when it has learned
    something else.
    """

    def __init__(self, *, durable: bool, virtual: bool) -> None:
        self._how = {"durable": durable, "virtual": virtual}
        self._dispatcher = Dispatcher(Vocabulary(), **self._how)
        self.kinds = self._dispatcher.kinds  # the events that `see` needs
        self._events: list[j.Event] | None = []  # None after too many
        self._examined = 0  # the number of events from which the names were recognised

    def see(self, events: Iterable[j.Event]) -> None:
        """Check the next events. The monitor needs all events of its kinds, in their order."""
        new = list(events)
        if self._events is None:
            self._dispatcher.see(new)
            return
        for start in range(0, len(new), STRIDE):
            stride = new[start : start + STRIDE]
            self._dispatcher.see(stride)
            self._events += stride
            self._adopt_conventions(self._events)
        if len(self._events) > j.RING or self._dispatcher.bytes > j.MAX_BYTES:
            self._checked()  # while the events are there
            self._events = None

    def _adopt_conventions(self, events: list[j.Event]) -> None:
        vocabulary, learned = self._dispatcher.methods.vocabulary, self._dispatcher.cluster.learned()
        if learned != vocabulary.conventions:
            self._check_again(events, Vocabulary(vocabulary.recognised, conventions=learned))

    def _check_again(self, events: list[j.Event], vocabulary: Vocabulary) -> None:
        self._dispatcher = Dispatcher(vocabulary, **self._how)
        self._dispatcher.see(events)

    def _checked(self) -> Dispatcher:
        """Return the rules, after they have seen all events with the names that these events show."""
        methods, events = self._dispatcher.methods, self._events
        if not events or len(events) <= self._examined:  # there is nothing new
            return self._dispatcher
        if methods.have_unknown_names or methods.vocabulary.recognised:
            self._examined, recognised = len(events), recognise(events)
            if recognised != methods.vocabulary.recognised:
                self._check_again(events, Vocabulary(recognised, conventions=methods.vocabulary.conventions))
                self._adopt_conventions(events)
        return self._dispatcher

    @property
    def findings(self) -> list[Finding]:
        """The first finding of each kind and certainty, in the order in which they were found."""
        return self._checked().found

    @property
    def broken(self) -> list[Broken]:
        """The first violation of each rule, without the rules whose assumptions the trial has not confirmed."""
        return [Broken.of(finding) for finding in self.findings if finding.certainty == "proved"]

    @property
    def warnings(self) -> list[str]:
        """The first warning of each kind. Each begins with its kind, as in "needless election: ..."."""
        return [finding.with_kind for finding in self.findings if finding.certainty == "warning"]

    @property
    def hints(self) -> list[str]:
        """Inefficient behaviour, and probable but uncertain mistakes."""
        return [finding.with_kind for finding in self.findings if finding.family is HINT]

    @property
    def unchecked(self) -> list[str]:
        """Which rules were not checked, and why. Rules about logs are listed only if Start accepted a command."""
        return self._checked().unchecked

    @property
    def leader(self) -> int | None:
        """The server that has acted as leader of the newest term, or None if no message showed that."""
        return self._checked().leader
