"""A follower saves entries with the next request, and says in each success whether it has saved them.

The leader does not look at that flag, so it commits entries that only it has saved.

Cause: commits an unsaved entry
"""

from dataclasses import dataclass

import _plain as plain


@dataclass
class AppendEntriesReply(plain.AppendEntriesReply):
    IsSaved: bool = False


class Raft(plain.Raft):
    has_new_entries = is_saved = False

    def append(self, prev, entries):
        length = len(self.log)
        super().append(prev, entries)
        self.has_new_entries = len(self.log) > length

    def persist(self):
        if not self.has_new_entries:
            super().persist()
        self.is_saved, self.has_new_entries = not self.has_new_entries, False

    def AppendEntries(self, args, reply):
        super().AppendEntries(args, reply)
        with self.mu:
            reply.IsSaved = reply.Success and self.is_saved

    def replyFor(self, peer):
        return AppendEntriesReply()


def Make(peers, me, persister, applyCh):
    return plain.make(Raft, peers, me, persister, applyCh)
