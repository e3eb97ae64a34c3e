"""The names that kvraft.config offered in an earlier release, and no longer needs itself."""

# ruff: noqa: F401
from kvraft._harness.clerk_calls import MAX_CLERK_CALLS, ClerkCall
from kvraft._harness.history import Judgement, Operation, describe, judge
from kvraft._harness.observed_raft import RaftMaker
from kvraft._harness.workers import Workers
from labrpc.harness.failures import LabFailure
from labrpc.harness.persister import Persister
from labrpc.harness.stacks.leaks import threads_using
from labrpc.harness.without_kill import threads_of
from labrpc.harness.wording import short_repr
from raft._harness.differences import around_difference
from raft._harness.observed_raft import check_methods
from raft.api import Raft
