"""Recognise the paper's methods and fields by their names.

A name is read as a set of words. Case, underscores, the order of the words, synonyms, abbreviations and one typing
error in a word do not matter, so `PriorLogTerm`, `term_of_prev_entry` and `PervLogTerm` all mean PrevLogTerm. A name
with an unknown word has no meaning, and neither has a name that solutions use for different things, such as `Index` or
`Ok`.
"""

import functools
import re

from labwatch.messages import plainly

FIGURE = {
    "vote": ("term", "candidateid", "lastlogindex", "lastlogterm"),
    "vote reply": ("term", "votegranted"),
    "append": ("term", "leaderid", "prevlogindex", "prevlogterm", "entries", "leadercommit"),
    "append reply": ("term", "success"),
    "install": ("term", "leaderid", "lastincludedindex", "lastincludedterm", "offset", "data", "done"),
    "install reply": ("term",),
    "entry": ("term", "command"),
    "other": ("term",),
}
"""The fields of each kind of message."""

UNUSED_FIELDS = ("leaderid", "offset", "data", "done", "lastincludedterm")  # fields that no rule requires

METHODS = {"requestvote": "vote", "appendentries": "append", "installsnapshot": "install"}

_SEVERAL_WORDS = (
    "CandidateId LastLogIndex LastLogTerm VoteGranted PrevLogIndex PrevLogTerm LeaderCommit LastIncludedIndex"
)
SPELT = {name.lower(): name for name in _SEVERAL_WORDS.split()}
"""The paper's spelling of fields with several words."""

# Both values are guesses.
MAX_NAME = 40  # characters; a longer name is not split into words, and has no meaning
MIN_MISSPELT = 5  # in a word with at least so many letters, one wrong, missing or added letter is a typing error

_SYNONYMS = (
    "append|candidate cand candidates|command cmd|commit committed|current cur curr|data|done|follower|id|"
    "granted grant given|included include incl|index idx|install|last latest|leader leaders|new|offset|"
    "log logs entry entries|prev previous prior preceding pre|request req|snapshot snap|"
    "success succeeded successful succeed|term|vote votes|voter"
)
_WORDS = {word: group.split()[0] for group in _SYNONYMS.split("|") for word in group.split()}
_FILLERS = ("of", "the", "is", "rpc", "handle", "handler", "on")

_NAMES = {
    "term": "term|current term",
    "candidateid": "candidate|candidate id|candidate index",
    "lastlogindex": "last index|last log index|candidate last log index",
    "lastlogterm": "last term|last log term|candidate last log term",
    "votegranted": "granted|vote granted",
    "leaderid": "leader|leader id|leader index",
    "prevlogindex": "prev index|prev log index",
    "prevlogterm": "prev term|prev log term",
    "entries": "log|new log",
    "leadercommit": "commit|commit index|leader commit|leader commit index",
    "success": "success|append success",
    "lastincludedindex": "last included index|snapshot index|last snapshot index",
    "lastincludedterm": "last included term|snapshot term|last snapshot term",
    "offset": "offset",
    "data": "data",
    "done": "done",
    "command": "command",
    "requestvote": "request vote",
    "appendentries": "append log",
    "installsnapshot": "install snapshot",
}
_MEANINGS = {frozenset(name.split()): meaning for meaning, names in _NAMES.items() for name in names.split("|")}

_SENDERS = {
    "vote": ("candidate",),
    "vote reply": ("voter", "follower"),
    "append": ("leader",),
    "append reply": ("follower",),
    "install": ("leader",),
    "install reply": ("follower",),
    "entry": ("log",),
}
"""The words that may stand beside "term". LeaderTerm in a reply, for example, may repeat the request's term."""


@functools.lru_cache(maxsize=256)
def kind_of(method: str) -> str:
    """The kind of a request, by its method as in "Raft.AppendEntries": a value of METHODS, or "other"."""
    return METHODS.get(meaning_of(method.rpartition(".")[2]), "other")


def is_prevote(method: str) -> bool:
    """Whether the name of a method says that it only asks whether a server would vote."""
    return "prevote" in plainly(method)


@functools.lru_cache(maxsize=1024)
def meaning_of(name: object, kind: str = "") -> str:
    """The paper's name for a method, or for a field in a kind of message, or "" if it has none."""
    words = words_of(str(name))
    if any(words - {"current"} == {"term", sender} for sender in _SENDERS.get(kind, ())):
        return "term"
    return _MEANINGS.get(words, "")


def words_of(name: str) -> frozenset[str]:
    """The words of a name, each as the first of its synonyms. An unknown word stays as it is."""
    if len(name) > MAX_NAME:
        return frozenset()
    words = _split(plainly(name))
    if not words:
        # Known words do not make up the whole name. Divide it at capitals and underscores, and read each part.
        parts = re.findall(r"[A-Z]+(?![a-z])|[A-Z]?[a-z]+|[^_]", name)
        for part in map(str.lower, parts):
            words += _split(part) or _corrected(part)
    return frozenset(_WORDS.get(word, word) for word in words if word not in _FILLERS)


def _split(text: str) -> list[str]:
    """Split a text such as "prevlogidx" into known words. Return [] if that is impossible."""
    for word in (*_WORDS, *_FILLERS):
        if text == word:
            return [word]
        if text.startswith(word) and (rest := _split(text[len(word) :])):
            return [word, *rest]
    return []


def _corrected(text: str) -> list[str]:
    """The known word that a typing error has turned into this text, or the text itself."""
    meant = {_WORDS[word] for word in _WORDS if _is_misspelt(text, word)}
    return list(meant) if len(meant) == 1 else [text]


def _is_misspelt(text: str, word: str) -> bool:
    """Whether two neighbouring letters are swapped, or one letter of a long word is wrong, missing or added."""
    if text[0] != word[0]:
        return False
    same = max(n for n in range(len(word) + 1) if text[:n] == word[:n])
    typed, meant = text[same:], word[same:]
    if len(word) > 3 and typed == meant[1:2] + meant[:1] + meant[2:]:
        return True
    return len(word) >= MIN_MISSPELT and (typed[1:] in (meant, meant[1:]) or typed == meant[1:])
