"""The plain Raft without any change, for benchmarks. Like a student's Raft, it encodes its whole log at each change."""

from _plain import Raft, make


def Make(*args):
    return make(Raft, *args)
