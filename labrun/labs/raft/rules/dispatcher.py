"""Read the events of a trial, and pass them to the rules."""

from collections.abc import Iterable

from labrpc.harness.wording import joined
from labrun.labs.raft.model.cluster import PAPER_KINDS, Leader, RaftCall
from labrun.labs.raft.model.learning import LearningModel
from labrun.labs.raft.model.message_fields import Fields, RaftMessage, Vocabulary
from labrun.labs.raft.rules.acknowledged import Acknowledged
from labrun.labs.raft.rules.applying import Applying
from labrun.labs.raft.rules.catching_up import CatchingUp
from labrun.labs.raft.rules.commitment import Commitment
from labrun.labs.raft.rules.elections import Elections
from labrun.labs.raft.rules.findings import Findings
from labrun.labs.raft.rules.logs import OTHER_INDICES, Logs
from labrun.labs.raft.rules.methods import Methods
from labrun.labs.raft.rules.storage import SavedSnapshots, Storage
from labrun.labs.raft.rules.terms import Terms
from labrun.labs.raft.rules.timers import Timers
from labrun.labs.raft.rules.traffic import Traffic
from labwatch import journal as j
from labwatch.findings.finding import Finding
from labwatch.trial_model import handlers_of

RULES_OF_SUCCESSES = ("vote for an older log", "entry not saved", "loses acknowledged entries")
"""The rules that assume that a success acknowledges the entries up to RaftCall.acknowledged."""


class Dispatcher:
    """Checks the rules on one trial, with the names in `vocabulary`. Monitor describes the other arguments."""

    def __init__(self, vocabulary: Vocabulary, *, durable: bool, virtual: bool) -> None:
        self.findings = findings = Findings()
        self.methods = Methods(vocabulary, findings)
        self.cluster = cluster = LearningModel(vocabulary, durable=durable, virtual=virtual)
        self.bytes = 0  # of the messages so far
        self._elections = Elections(cluster, findings)
        self._terms = Terms(cluster, findings)
        self._logs = logs = Logs(cluster, findings)
        self._commitment = Commitment(cluster, logs, findings)
        self._applying = Applying(cluster, logs, findings)
        self._acknowledged = Acknowledged(cluster, logs, findings)
        self._catching_up = CatchingUp(cluster, logs, self._applying, findings)
        self._saved_snapshots = SavedSnapshots(findings)
        self._storage = Storage(cluster, logs, findings)
        self._timers = Timers(cluster, findings)
        self._traffic = Traffic(findings)
        self._handlers = handlers_of(self, "_see_")  # empty when the monitor has stopped

    @property
    def found(self) -> list[Finding]:
        """The findings, without the rules whose assumptions the trial has not confirmed."""
        return [finding for finding in self.findings.first.values() if not self._is_in_doubt(finding)]

    def _is_in_doubt(self, finding: Finding) -> bool:
        if finding.kind not in RULES_OF_SUCCESSES:
            return False
        if self._commitment.unexplained:
            return True
        return finding.certainty == "proved" and not self._commitment.trusts_successes

    @property
    def leader(self) -> int | None:
        return max(self.cluster.leader_of)[1] if self.cluster.leader_of else None

    @property
    def unchecked(self) -> list[str]:
        has_log = bool(self._logs.starts)
        reasons = [reason for reason, is_for_logs in self.findings.unchecked.items() if has_log or not is_for_logs]
        reasons += self.methods.unknown(has_log)
        # If these rules hold although each success counts in full, the meaning of a further field does not matter.
        if self._commitment.unexplained and any(map(self._is_in_doubt, self.findings.first.values())):
            reasons.append(
                "not checked: saving before a reply, and votes for older logs, because the meaning of "
                f"{self._commitment.unexplained} in successful replies is unknown; --inspect and --check look at the "
                "saved logs instead"
            )
        are_indices_unconfirmed = has_log and self._logs.trusts_indices is None
        if are_indices_unconfirmed and self._logs.has_entries and self.methods.can_read_logs():
            reasons.append(f"not checked: {OTHER_INDICES}")
        return reasons

    @property
    def kinds(self) -> tuple[type[j.Event], ...]:
        """The events that `see` needs."""
        return tuple(self._handlers)

    def see(self, events: Iterable[j.Event]) -> None:
        """Check the next events. The monitor needs all events of these kinds, in their order."""
        handlers = self._handlers
        for event in events:
            if handler := handlers.get(type(event)):
                handler(event)

    # --- servers ---

    def _see_begin(self, e: j.Begin) -> None:
        self.cluster.see_begin(e)

    def _see_group(self, e: j.Group) -> None:
        self.cluster.see_group(e)

    def _see_end(self, e: j.End) -> None:
        self._terms.see_end()
        self._timers.see_end()
        self._handlers.clear()

    def _see_start(self, e: j.Start) -> None:
        if e.incarnation > 1 and not self.cluster.durable:
            reason = "parts 2A and 2B do not require saved state"
            self.findings.skip(f"events after the restart of a server, because {reason}")
            self._handlers.clear()
        self.cluster.see_start(e)
        self._commitment.see_start(e)
        self._applying.see_start(e)
        self._acknowledged.see_start(e)
        self._timers.see_start(e)

    def _see_crash(self, e: j.Crash) -> None:
        self.cluster.see_crash(e)
        self._terms.see_crash(e)

    def _see_stalled(self, e: j.Stalled) -> None:
        """From now on, a thread can be as late as on a busy machine."""
        self.findings.has_stalls = True
        self.cluster.virtual = False

    def _see_saved(self, e: j.Saved) -> None:
        self._storage.see_saved(e)
        if self.cluster.is_live(e):
            if e.snapshot:  # the journal does not show a test's own call of Snapshot
                index = min(self._applying.covered(e.server), self._saved_snapshots.highest_index(e.snapshot))
                self.cluster.note_snapshot(e.server, int(index))
            self._applying.see_saved(e)
            self._acknowledged.see_saved(e)
            self._saved_snapshots.see_saved(e)

    # --- requests ---

    def _see_sent(self, e: j.Sent) -> None:
        self.bytes += len(e.request.args)
        call = self.cluster.see_sent(e)
        if call is None:
            return
        method, kind, term, args = call.method, call.known_kind, call.term, call.args
        if method not in self.methods.seen:
            self.methods.see(method)
        if method.kind == "append" and kind == "other":
            flags = joined(method.args.set_in(args.own))
            self.findings.skip(f"{e.method_name} with {flags}, because servers that do not lead send it, too")
        if kind != call.kind and method.args.has("candidateid"):
            name = method.args.name
            self.findings.skip(f"votes, because CandidateId in {name} is not the candidate's index in peers")
        self._terms.see_call(term, e)
        if call.leader is not None or self.cluster.is_live(e):  # only a live instance leads
            self._timers.see_sent(kind, term, e)
            if field := call.field_for_entries:
                self._logs.see_hidden_entries(field, method.args)
            if call.leader is not None:
                self._see_request_of_leader(method.args, args, call.leader, e)
            elif term and kind == "vote":
                self._see_request_for_vote(call, e)
            elif term:
                self._storage.see_prevote(term, e)
        call.commit_bound = args.leadercommit or 0
        if args.says_more:
            call.commit_bound = max(call.commit_bound, self._commitment.may_be_known_to(e.server))

    def _see_request_for_vote(self, call: RaftCall, e: j.Sent) -> None:
        self._logs.see_candidate(call.args)
        self._elections.see_request(call.term, e)
        if call.opens_term:
            self._terms.see_election(call.term, e)
            self._applying.see_election(call.term, call.args, e)
            self._acknowledged.see_election(call.term, call.args, e)

    def _see_request_of_leader(self, fields: Fields, args: RaftMessage, leader: Leader, e: j.Sent) -> None:
        """Most requests repeat the last one to the same peer. They have nothing new for the rules about logs."""
        if leader.first is e:
            self._elections.see_new_leader(leader.term, e)
            self._commitment.see_new_leader(leader)
        if fields.kind == "install":
            self._traffic.see_snapshot(args, leader, e)
            return
        is_new = leader.last_requests.get(e.to) is not args or bool(fields.own)
        if is_new:
            leader.last_requests[e.to] = args
            self._logs.see_append(args, fields, leader, e)
        if not args.entries:
            self._traffic.see_heartbeat(args, e)
        if args.last is None or args.leadercommit is None:
            return
        may_confirm_successes = args.leadercommit and not self._commitment.trusts_successes
        if is_new or may_confirm_successes:
            self._commitment.check_commit(leader, args.leadercommit, args.last, e)

    def _see_began(self, e: j.Began) -> None:
        call = self.cluster.see_began(e)
        if call is None:
            return
        if call.commit_bound:
            self._commitment.may_know(e, call.commit_bound)
        if call.leader is not None:
            self._commitment.see_began(call, call.leader)
        self._timers.see_began(call, e)
        if call.known_kind in ("append", "install"):
            self._applying.see_began(call, e)
            self._acknowledged.see_began(call, e)
            if call.args.entries != [] or call.args.says_more:
                self._catching_up.see_began(call, e)

    # --- replies ---

    def _see_ended(self, e: j.Ended) -> None:
        """Only warnings look at replies that may never be delivered, and only at those of live instances."""
        self.bytes += len(e.reply or b"")
        call = self.cluster.see_ended(e)
        if not (call and call.began and e.reply):  # no handler has replied
            return
        if not call.term or not self.cluster.is_live(call.began):
            return
        reply = call.reply
        self._terms.see_handled(call, call.began, reply, e)
        self._timers.see_handled(call, call.began, reply)
        if call.known_kind == "append" and reply.success:
            self._applying.see_success(call, call.began)
            if call.args.entries:
                self._acknowledged.see_success(call, call.began)
                self._storage.see_success(call.last, call.began)

    def _see_lost(self, e: j.Lost) -> None:
        if call := self.cluster.see_lost(e):
            self._see_end_of_call(call, None, e)

    def _see_end_of_call(self, call: RaftCall, reply: RaftMessage | None, e: j.OfCall) -> None:
        is_live = self.cluster.is_live(e)
        self._terms.see_end_of_call(call, e, is_live=is_live)
        if is_live:
            self._timers.see_end_of_call(call, reply, e)
            if call.leader is not None:
                self._catching_up.see_end_of_call(call, call.leader, reply, e)

    def _see_delivered(self, e: j.Delivered) -> None:
        call = self.cluster.see_delivered(e)
        if call is None:
            return
        reply = call.reply
        if call.known_kind == "vote":
            self._elections.see_reply(call, reply)
        if call.began is None:
            return
        self._see_end_of_call(call, reply, e)
        if reply.says_more:
            self._commitment.may_know(e, self._commitment.may_be_known_to(call.sent.to))
        term = reply.term if reply.term and reply.term > 0 else 0
        if term:
            self._terms.see_term_in_reply(call)
        if call.known_kind not in PAPER_KINDS or not call.term or reply.sent is None:
            return
        # A newer term is a refusal, even if the reply says success: some handlers set the term before they step down.
        is_current = term <= call.term
        if is_current and call.known_kind == "vote" and reply.votegranted:
            self._see_vote(call, call.began, e)  # first: a second vote is worse than the older term in it
        self._terms.see_reply(call, call.began, reply, e)
        if is_current and call.leader is not None:
            self._see_reply_to_leader(call, call.began, call.leader, reply, e)

    def _see_vote(self, call: RaftCall, began: j.Began, e: j.Delivered) -> None:
        voter, candidate = call.sent.to, call.sent.server
        may_decide = not self.cluster.may_have_won(candidate, call.term, call.ended or e)
        if may_decide:
            self._elections.see_vote(call, began, e)
        self._commitment.check_vote(call, e)
        if may_decide and self.cluster.durable and voter != candidate:
            self._storage.check_vote(voter, candidate, call.term, began, e)

    def _see_reply_to_leader(
        self, call: RaftCall, began: j.Began, leader: Leader, reply: RaftMessage, e: j.Delivered
    ) -> None:
        self._acknowledged.see_reply(call, began, reply, e)
        last = call.args.last
        is_plain_success = reply.success and not reply.says_more
        if is_plain_success and not call.args.entries and last == leader.acknowledged.get(began.server, 0):
            return  # a heartbeat has confirmed what the leader knew
        self._commitment.see_reply(call, leader, reply, e)
        if not reply.success or last is None:
            return
        index = call.acknowledged
        if self._commitment.see_success(call, index, leader, reply, e):
            self._acknowledged.see_acknowledgement(call, index, e)
            if self.cluster.durable:
                self._storage.check_entry(call.sent.to, index, leader, began, e)

    # --- the service ---

    def _see_asked(self, e: j.Asked) -> None:
        self._terms.see_asked(e)

    def _see_said(self, e: j.Said) -> None:
        self.cluster.see_said(e)
        if e.term is not None and self.cluster.is_live(e):
            if e.leads:
                self._elections.see_claim(e.term, e)
            else:
                self._timers.see_not_leading(e.term, e)
        self._terms.see_said(e)

    def _see_took(self, e: j.Took) -> None:
        self.cluster.see_took(e)
        self._logs.see_took(e)

    def _see_applied(self, e: j.Applied) -> None:
        if self.cluster.is_live(e) and type(e.index) is int:
            self.cluster.see_applied(e)
            self._logs.see_applied(e)
            self._commitment.see_applied(e)
            self._applying.see_applied(e)
            if self._commitment.successes_say_more and self.cluster.durable:
                self._storage.check_applied(e)

    def _see_made_snapshot(self, e: j.MadeSnapshot) -> None:
        self.cluster.see_made_snapshot(e)
        if type(e.index) is int:
            self._saved_snapshots.see_made(e)

    def _see_applied_snapshot(self, e: j.AppliedSnapshot) -> None:
        self.cluster.see_applied_snapshot(e)
        if type(e.index) is int and self.cluster.is_live(e):
            self._applying.see_applied_snapshot(e)
