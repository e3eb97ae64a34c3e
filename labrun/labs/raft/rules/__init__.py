"""Check the rules of the Raft paper (Ongaro and Ousterhout, extended version) on the journal of a trial.

    monitor = Monitor(durable=True, virtual=True)
    journal.listen(monitor.see, monitor.kinds)    # during the trial, or afterwards: monitor.see(journal.events)
    monitor.broken                                # the first violation of each rule, in the order of their times
    monitor.warnings                              # safe behaviour with which a Raft disturbs itself
    monitor.hints                                 # inefficient behaviour, and probable but uncertain mistakes
    monitor.unchecked                             # which rules were not checked, and why

`dispatcher` passes each event to the modules with rules: `elections`, `terms`, `logs`, `commitment`, `acknowledged`,
`applying` and `storage`; with warnings: `timers`, `random_timeouts`, `refused_votes`, `catching_up` and `storage`;
and with hints: `traffic`. They share a ClusterModel (labrun.labs.raft.model), and report to `findings`.
`table` says which of them can cost points.

The rules read messages, so they hold only for the designs that the lab knows. A broken rule explains harm, but by
default it fails no trial. `rival_leaders` turns the messages of two leaders into a fact.

**Soundness.** The monitor must never report or warn of a correct Raft, however it is written and scheduled.
Where this conflicts with finding more mistakes, the monitor finds fewer. In particular:

- A reply counts when it is delivered. A handler may still run after its server has crashed, and its reply is lost.
- A request counts when a live instance sends it. An instance is dead from its crash on.
- Requests and replies can leave in another order than the server created them, and threads may react late to new data.
- A solution may use a name of the paper for something else. Rules that need this field apply only if the first messages
  show that it has the paper's meaning.

**Names.** Methods and fields are recognised by their names (`message_fields`) or by their values
(`recognition`). If a field of the paper stays unknown or has another type, the rules that need it are not
checked. If RequestVote's args have a field that may be a PreVote flag, no rule about RequestVote is checked.

**Conventions.** The rules read messages after `learning` has translated them: indices count as those of Start do, and
redundant fields of a successful reply do not count as further fields. The next two paragraphs are about these messages.

**Indices.** The rules about logs apply only to solutions that number entries as the lab does: the leader sends each
command that Start accepted at the index and in the term that Start returned. The rules apply from the first such
command on, until a leader sends a command at another index or in another term. They also end after a snapshot if a
field that Figure 2 does not have may tell from where PrevLogIndex counts. Rules that need LeaderCommit or LastLogIndex
apply only if the first message with this field has 0 there.

**Acknowledgements.** It is not always certain whether a reply acknowledges entries, so two kinds of rules differ:

- A leader may commit only entries that a majority has acknowledged. For this, every possible acknowledgement counts,
  also a reply to a heartbeat or a snapshot, or one without a Success flag. If a reply sets fields that Figure 2 does
  not have (such as a match index), it may acknowledge all entries that the leader has sent. But a refusal acknowledges
  only those before PrevLogIndex if a leader has committed entries on the basis of successes.
- A follower must keep the entries that it has acknowledged. For this, only successful replies to requests with entries
  count, and only up to the index in a field that may say how much is saved. No success may have a field of unknown
  meaning, and a leader must have committed an entry on the basis of successes.

**Crashes.** Parts 2A and 2B do not require that servers save anything. So without `durable`, the monitor stops at the
first restart.

Each message ends with the rule's place in the paper. "Figure 2, RequestVote, rule 2" means the second rule for the
receiver of RequestVote.
"""

from labrun.labs.raft.model.cluster import PAPER_KINDS, REACTION_TIME
from labrun.labs.raft.model.message_fields import UNUSED_FIELDS
from labrun.labs.raft.rules.monitor import Monitor
from labrun.labs.raft.rules.table import RULES
from labrun.labs.raft.rules.traffic import MAX_HEARTBEATS
from labwatch.findings.finding import Broken

__all__ = [
    "MAX_HEARTBEATS",
    "PAPER_KINDS",
    "REACTION_TIME",
    "RULES",
    "UNUSED_FIELDS",
    "Broken",
    "Monitor",
]
