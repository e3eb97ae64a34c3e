"""Mistakes that usually pass the lab's tests, each as a change in Rafts of several styles."""

from typing import NamedTuple

from support.changes import REFERENCE
from support.paths import SOLUTIONS

STYLES = {"reference": REFERENCE} | {
    name: (SOLUTIONS / f"styles/{name}.py").read_text() for name in ("ticker", "events", "conditions")
}


class Mistake(NamedTuple):
    sign: str  # a regular expression for a report of it, also in release 1.2
    edits: dict[str, dict[str, str]]  # by style


def without(line: str, after: str) -> dict[str, str]:
    return {f"{after}\n{line}\n": f"{after}\n"}


MISTAKES = {
    "old vote": Mistake(
        r"counted a vote for term|votes for this term",
        {
            "reference": {"CANDIDATE and self.currentTerm == args.Term": "CANDIDATE"},
            "ticker": {"if args.Term == self.currentTerm:": 'if args.Term == self.currentTerm or "Vote" in method:'},
            "events": {'"candidate" and self.state.CurrentTerm == args.Term': '"candidate"'},
            "conditions": {"reply.vote_granted and self.current_term == args.term": "reply.vote_granted"},
        },
    ),
    "unsaved vote": Mistake(
        r"granted its vote .* no Save|without saving its vote|both in term|answered RequestVote .* no Save",
        {
            "reference": without("                self.persist()", after="self.votedFor = args.CandidateId"),
            "events": without("            self.changed = True", after="self.state.VotedFor = args.CandidateId"),
            "conditions": without("                self.save()", after="self.voted_for = args.candidate_id"),
        },
    ),
    "old entry": Mistake(
        r"Figure 8",
        {
            "reference": {" and self.term(majority) == self.currentTerm": ""},
            "ticker": {" and self.term(agreed) == self.currentTerm": ""},
            "events": {" and self.term(agreed) == self.state.CurrentTerm": ""},
            "conditions": {" and self.log[agreed].term == self.current_term": ""},
        },
    ),
    "old reply": Mistake(
        r"set matchIndex|when its followers had acknowledged",
        {
            "reference": {"LEADER and self.currentTerm == requestTerm": "LEADER"},
            "events": {'"leader" and self.state.CurrentTerm == args.Term': '"leader"'},
            "conditions": {"if self.current_term == args.term:": 'if self.role == "leader":'},
        },
    ),
    "conflict after a snapshot": Mistake(
        r"installed a snapshot",
        {
            "reference": {"self.lastIndex() or self.term(index) != term": "self.lastIndex()"},
            "ticker": {" and self.term(index) == term": ""},
            "events": {" and self.term(index) == term": ""},
            "conditions": {" and self.log[index].term == term": ""},
        },
    ),
    "candidate stays": Mistake(
        r"stayed a candidate",
        {
            "reference": {"self.stepDown()  # a candidate has lost the election": "pass"},
            "ticker": without('        self.role = "follower"', after="return False"),
            "events": without('        self.role = "follower"', after="False, 0"),
            "conditions": without('            self.role = "follower"', after="args.term == self.current_term:"),
        },
    ),
    "vote resets no timer": Mistake(
        r"needless election|after it had granted a vote",
        {
            "reference": {"self.resetElectionTimer()\n\n    def followNewerTerm": "pass\n\n    def followNewerTerm"},
            "ticker": without("                self.heard()", after="args.CandidateId, True"),
            "events": {
                "self.putOff()\n        return self.state.CurrentTerm, yes": "\n        return self.state.CurrentTerm, yes"
            },
            "conditions": {
                "reply.vote_granted:\n                self.put_off()": "reply.vote_granted:\n                pass"
            },
        },
    ),
    "half of the copies": Mistake(
        r"2 of 4|when its followers had acknowledged",
        {
            "reference": {"[(len(self.peers) - 1) // 2]": "[len(self.peers) // 2]"},
            "ticker": {"[(len(self.peers) - 1) // 2]": "[len(self.peers) // 2]"},
            "events": {"have[len(self.ends) // 2]": "have[(len(self.ends) - 1) // 2]"},
            "conditions": {"stored[len(self.peers) // 2]": "stored[(len(self.peers) - 1) // 2]"},
        },
    ),
    "term of a reply": Mistake(
        r"stayed in term|ignores a newer term",
        {
            "reference": {"self.followNewerTerm(reply.Term)": "pass"},
            "events": without("        self.follow(reply.Term)", after="def onVote(self, peer, args, reply):"),
            "conditions": {"self.follow(reply.term)\n                if reply.vote": "if reply.vote"},
        },
    ),
}
