"""The rules of terms (section 5.1): they never decrease, servers adopt newer ones, and refuse older ones."""

from collections import defaultdict

from labrun.labs.raft.model.cluster import REACTION_TIME, ClusterModel, RaftCall
from labrun.labs.raft.model.message_fields import RaftMessage
from labrun.labs.raft.rules.findings import Findings
from labrun.labs.raft.rules.newer_terms import MAX_REPLY_TIME, NewerTerm, NewerTerms
from labwatch import journal as j
from labwatch.findings.finding import STRICT
from labwatch.wording import time_of


class Terms:
    def __init__(self, cluster: ClusterModel, findings: Findings) -> None:
        self._cluster = cluster
        self._findings = findings
        self._newer_terms = NewerTerms()
        self.see_call = self._newer_terms.see_call
        self._terms: dict[int, tuple[int, j.Delivered]] = {}  # by server: the highest term in its replies, that reply
        self._kinds_with_terms: set[str] = set()  # of requests, if a reply to one had a term
        self._missing_terms: dict[str, str] = {}  # by kind of request: a reply that should have had a term
        self._shown: dict[int, tuple[int, j.OfCall]] = {}  # by running server: its highest term, and the first sign
        self._silent_refusals: dict[str, tuple[str, j.Began, j.Delivered]] = {}  # by kind of request: the first one
        self._state_calls: dict[tuple[int, int], list[float]] = defaultdict(list)  # by instance: times of GetState
        self._unadopted: dict[tuple[int, int, int], j.Ended] = {}  # by instance and term: first reply with an older one
        self._first_replies: dict[int, tuple[RaftCall, int, j.Delivered]] = {}  # by candidate: with the reply's term
        self._last_call_ended: dict[int, float] = {}  # by server

    def see_crash(self, e: j.Crash) -> None:
        self._newer_terms.see_crash(e)
        self._first_replies.pop(e.server, None)
        self._shown.pop(e.server, None)

    def see_end_of_call(self, call: RaftCall, e: j.OfCall, *, is_live: bool) -> None:
        self._newer_terms.see_end_of_call(call.sent, e)
        if is_live:
            self._last_call_ended[e.server] = e.time

    def see_term_in_reply(self, call: RaftCall) -> None:
        self._kinds_with_terms.add(call.known_kind)

    def see_reply(self, call: RaftCall, began: j.Began, reply: RaftMessage, e: j.Delivered) -> None:
        """Check a delivered reply to a request of the paper."""
        term = reply.term if reply.term and reply.term > 0 else 0
        has_agreed = reply.votegranted or reply.success
        if term > call.term and has_agreed:
            self._check_refusal(call, began, term)
        if term <= call.term and not has_agreed:
            self._see_refusal(call, began, reply, e)
        if not term and call.newer_term:
            self._see_missing_term(call, e)
        elif term != call.term or has_agreed:  # a refusal may repeat the request's term
            self._see_reply_term(call, began, term, e)
        if call.known_kind == "vote" and self._cluster.is_live(e):
            first = self._first_replies.get(e.server)
            if first is None or first[0].term < call.term:
                self._first_replies[e.server] = call, term, e

    def _see_reply_term(self, call: RaftCall, began: j.Began, term: int, e: j.Delivered) -> None:
        """5.1: the current term "increases monotonically over time"; Figure 2, State: the same of currentTerm.

        A handler that began after the delivery of an earlier reply must know the term in that reply. But if the
        request may have an identifier, a server may repeat its first reply to it.
        """
        server = call.sent.to
        before, earlier = self._terms.get(server, (0, e))
        if before > term > 0 and earlier.number < began.number and not call.args.says_more:
            message = (
                f"server {server} answered with term {before} at {time_of(earlier)}, and with term {term} to a "
                f"{call.sent.request.method} that came later, at {time_of(began)} "
                f"(Figure 2, State: currentTerm increases monotonically; for a reply alone, {STRICT})"
            )
            self._findings.report("older term", message, earlier, e)
        if term > before:
            self._terms[server] = term, e
        is_news = term > before or server not in self._shown
        if is_news and self._cluster.is_live(began):
            self._see_own_term(server, term, e)
        # A leader may ignore replies to requests from before its election.
        if term > call.term > 0 and call.known_kind != "vote" and call.term == self._cluster.term_sent[e.server]:
            self._newer_terms.see_reply(term, call.sent, (other.sent for other in self._cluster.open_calls.values()), e)

    def _check_refusal(self, call: RaftCall, began: j.Began, term: int) -> None:
        """Figure 2, RequestVote and AppendEntries, rule 1: "Reply false if term < currentTerm".

        This is a warning, because the sender steps down when it sees the newer term in the reply.
        """
        before, earlier = self._terms.get(began.server, (0, began))
        if min(before, term) > call.term and earlier.number < began.number and not call.args.says_more:
            text = (
                f"server {began.server} was in term {before} and accepted a {call.sent.request.method} of term "
                f"{call.term} at {time_of(began)}; refuse requests of older terms (Figure 2, rule 1 of each RPC)"
            )
            self._findings.warn("accepts an older term", text, began)

    def see_handled(self, call: RaftCall, began: j.Began, reply: RaftMessage, e: j.Ended) -> None:
        """Figure 2, All Servers, rule 2: a server adopts a newer term in a request.

        A handler may fill in its reply before it adopts the term, so only a later reply counts. Requests for votes do
        not count, because a server that has a leader may ignore them (section 6).
        """
        has_older_term = 0 < (reply.term or 0) < call.term
        is_detailed_refusal = reply.says_more and not reply.success  # a further field may have the term
        if call.leader is None or not has_older_term or is_detailed_refusal:
            return
        first = self._unadopted.setdefault((e.server, e.incarnation, call.term), e)
        if began.time >= first.time + REACTION_TIME:
            text = (
                f"server {e.server} answered a request of term {call.term} at {time_of(first)}, and was still in term "
                f"{reply.term} when it answered a {call.sent.request.method} at {time_of(e)}; adopt the newer term of "
                "every request (Figure 2, All Servers, rule 2)"
            )
            self._findings.warn("ignores a newer term", text, first, e)

    def see_election(self, term: int, e: j.Sent) -> None:
        """Figure 2, All Servers, rule 2: a candidate adopts a newer term in a reply.

        A candidate may ignore late replies, and all replies after its election is decided. It may also look at none
        until all Calls have ended. So only a prompt first reply counts.
        """
        self._see_own_term(e.server, term, e)
        if e.server not in self._first_replies or not self._cluster.virtual:
            return
        call, newer, reply = self._first_replies[e.server]
        is_prompt = reply.time <= call.sent.time + MAX_REPLY_TIME
        has_had_time = e.time >= self._last_call_ended[e.server] + REACTION_TIME
        should_know_newer = is_prompt and has_had_time
        if call.term < term < newer and should_know_newer and not self._cluster.is_calling(e):
            text = (
                f"server {e.server} asked for votes in term {term} at {time_of(e)}, though server {call.sent.to} had "
                f"answered it with term {newer} at {time_of(reply)}; adopt the newer term of every reply (Figure 2, "
                "All Servers, rule 2)"
            )
            self._findings.warn("ignores a newer term", text, e)

    def _see_missing_term(self, call: RaftCall, e: j.Delivered) -> None:
        """Figure 2, RequestVote and AppendEntries, Results: "term: currentTerm, for [the sender] to update itself".

        Some solutions set the term only in refusals, so `see_end` decides. Such a Raft can be safe: an old leader
        learns the newer term from later requests.
        """
        if call.known_kind not in self._missing_terms and call.method.reply.has("term"):
            self._missing_terms[call.known_kind] = (
                f"server {call.sent.to} was in term {call.newer_term} and answered a {call.sent.request.method} of "
                f"term {call.term} with Term 0 at {time_of(e)}"
            )

    def _see_own_term(self, server: int, term: int, e: j.OfCall) -> None:
        if server not in self._shown or term > self._shown[server][0]:
            self._shown[server] = term, e

    def _see_refusal(self, call: RaftCall, began: j.Began, reply: RaftMessage, e: j.Delivered) -> None:
        """Figure 2, Results: a refusal has "currentTerm, for leader to update itself". This one has no newer term.

        A further field may have the term, a request with an identifier may get its first reply again, and a handler
        that has waited long may give up with an empty reply.
        """
        term, since = self._shown.get(began.server, (0, e))
        if term <= call.term or since.number > began.number or call.known_kind in self._silent_refusals:
            return
        may_have_term = any(type(value) is dict or (type(value) is int and value >= term) for value in reply.own)
        has_waited = call.ended is None or call.ended.time > began.time + MAX_REPLY_TIME
        is_excused = may_have_term or call.args.says_more or has_waited
        if reply.term is not None and not is_excused:
            text = (
                f"server {began.server} was in term {term} at {time_of(since)}, and refused a "
                f"{call.sent.request.method} of term {call.term} with Term {reply.term} at {time_of(began)}"
            )
            self._silent_refusals[call.known_kind] = text, began, e

    def see_end(self) -> None:
        advice = "return the current term, so that an old leader or candidate steps down (Figure 2, Results)"
        for kind, text in self._missing_terms.items():
            if self._cluster.calls_other_methods:
                break  # the servers may answer with requests of their own
            if not self._kinds_with_terms:
                self._findings.hint("no term in replies", f"{text}, as all servers do in every reply; {advice}")
            elif kind not in self._kinds_with_terms:
                self._findings.warn("no term in replies", f"{text}, as in every reply to this method; {advice}")
        for kind, (text, *events) in self._silent_refusals.items():
            if kind in self._kinds_with_terms:
                question = "does the handler set the reply's term before each `return`?"
                self._findings.warn("refusal without the term", f"{text}; {advice}", *events, question=question)

    def see_asked(self, e: j.Asked) -> None:
        self._state_calls[e.server, e.incarnation].append(e.time)

    def see_said(self, e: j.Said) -> None:
        # If several threads have called GetState, it is unknown which one got this answer. Assume the earliest call,
        # and keep its time until all calls have returned.
        asking = self._state_calls[e.server, e.incarnation]
        asked = asking[0] if asking else e.time
        del asking[-1:]
        if e.term is None or not e.leads or not self._cluster.is_live(e):
            return
        if newer := self._newer_terms.ignored_by_leader(e.term, asked, e):
            self._report_old_leader(newer, e)

    def _report_old_leader(self, newer: NewerTerm, e: j.Said) -> None:
        """5.1: a leader has not reacted to a newer term in time (see newer_terms)."""
        message = (
            f"server {e.server} said at {time_of(e)} that it leads term {e.term}, and had been answered with term "
            f"{newer.term} at {time_of(newer.event)} (Figure 2, All Servers, rule 2; {STRICT})"
        )
        if self._cluster.virtual:
            self._findings.report("leads an old term", message, newer.event, e)
        else:
            self._findings.hint(f"server {e.server} may lead an old term", message)
