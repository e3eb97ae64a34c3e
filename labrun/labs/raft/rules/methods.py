"""The methods that servers call, and the rules that their unknown names leave unchecked."""

from labrpc.harness.wording import joined
from labrun.labs.raft.model.message_fields import ANSWERS, SPELT, Fields, Method, Vocabulary
from labrun.labs.raft.rules.findings import Findings
from labrun.labs.raft.rules.logs import LOG_RULES

MAX_NAME = 60  # characters of a method in a message

RULES_OF_FIELDS = {
    ("vote", "term"): "votes",
    ("vote", "candidateid"): "votes",
    ("vote reply", "votegranted"): "votes",
    ("vote reply", "term"): "terms in replies",
    ("append", "term"): "leaders and their logs",
    ("append reply", "term"): "terms in replies",
    ("install", "term"): "senders of snapshots",
    ("install reply", "term"): "terms in replies",
}
RULES_OF_LOG_FIELDS = {
    ("vote", "lastlogindex"): "logs of candidates",
    ("vote", "lastlogterm"): "logs of candidates",
    ("append", "prevlogindex"): "logs",
    ("append", "prevlogterm"): "logs",
    ("append", "entries"): "logs",
    ("append", "leadercommit"): "commitment",
    ("append reply", "success"): "acknowledged entries",
    ("install", "lastincludedindex"): "snapshots",
}
"""The rules that need each field. Those about logs matter only in a trial in which Start has accepted a command."""

NEEDED_FOR_SAVING = ("prevlogindex", "entries", "leadercommit", "success")  # for the rule that entries are saved


class Methods:
    def __init__(self, vocabulary: Vocabulary, findings: Findings) -> None:
        self.vocabulary = vocabulary
        self.have_unknown_names = False
        self.seen: set[Method] = set()
        self._findings = findings

    def see(self, method: Method) -> None:
        """Note the first Call of a method."""
        kind, args = method.kind, method.args
        self.seen.add(method)
        self.have_unknown_names |= method.has_unknown_names
        if kind != "other":
            self._note_missing_fields(args, kind)
            self._note_missing_fields(method.reply, f"{kind} reply")
        if args.has("entries") and (args.entry is None or args.entry.missing):
            self._findings.skip_logs(
                f"{LOG_RULES}, because Term and Command are not recognised in the entries of {args.name}; "
                "use a dataclass with these fields"
            )
        if kind == "vote" and args.kind != "vote" and not args.missing:
            self._findings.skip(
                f"votes, because {args.name} has {args.own[0][0]}, which is not in Figure 2; remove it, or send "
                "PreVotes by a method PreVote"
            )

    def _note_missing_fields(self, fields: Fields, kind: str) -> None:
        if not fields.defaults:
            self._findings.skip(f"messages of the class {fields.name}, because it declares no fields")
            return
        may_be_prevote = kind == "vote" and fields.kind != kind  # then any unknown field leaves the votes unchecked
        for_logs = {} if may_be_prevote else RULES_OF_LOG_FIELDS
        always = dict.fromkeys(RULES_OF_FIELDS | RULES_OF_LOG_FIELDS, "votes") if may_be_prevote else RULES_OF_FIELDS
        for rules_of, skip in ((always, self._findings.skip), (for_logs, self._findings.skip_logs)):
            if missing := [name for name in fields.missing if (kind, name) in rules_of]:
                named = list(dict.fromkeys(rules_of[kind, name] for name in missing))
                if any(name in NEEDED_FOR_SAVING for name in missing):
                    named.append("saved entries")
                rules = joined(named)
                names = " or ".join(SPELT.get(name, name.capitalize()) for name in missing)
                advice = "use this name" if len(missing) == 1 else "use these names"
                if len(missing) == 1 and missing[0] in ANSWERS:
                    advice = "use a bool with this name"
                skip(f"{rules}, because no field of {fields.name} is recognised as {names}; {advice}")

    def can_read_logs(self) -> bool:
        """Whether the names in all methods allow the rules about logs. If not, another line says so."""
        appends = [method.args for method in self.seen if method.kind == "append"]
        if not appends:
            return not any(method.is_unknown for method in self.seen)
        return all(
            args.has("term") and args.has("prevlogindex") and args.entry and not args.entry.missing for args in appends
        )

    def unknown(self, has_log: bool) -> list[str]:
        """Say which rules are not checked because of methods that are not recognised."""
        unknown = {method for method in self.seen if method.is_unknown}
        of_service = unknown - self._of_raft()
        if of_raft := unknown - of_service:
            return self._advise_on_raft(_names(of_raft), has_log)
        if of_service and has_log:
            return [
                f"not checked: commitment and saved entries, because the service calls {_names(of_service)} in its own "
                "group; that is allowed, and the tests of lab 2 check these rules on your Raft"
            ]
        return []

    def _of_raft(self) -> set[Method]:
        """Return the methods of the class that has the paper's methods, or all methods if that class is unknown."""
        classes = {_class_of(method) for method in self.seen if not method.is_unknown}
        return {method for method in self.seen if not classes or _class_of(method) in classes}

    def _advise_on_raft(self, names: str, has_log: bool) -> list[str]:
        """Say what to change in a Raft that calls the unknown methods `names`."""
        kinds = {method.kind for method in self.seen}
        lines = [
            f"not checked: {rules}, because servers call {names}, and no method is recognised as {name}; use this name"
            for kind, name, rules in (
                ("vote", "RequestVote", "votes"),
                ("append", "AppendEntries", "leaders and their logs"),
            )
            if kind not in kinds
        ]
        if has_log and not lines:
            lines.append(
                f"not checked: commitment and saved entries, because servers also call {names}; call only RequestVote, "
                "AppendEntries and InstallSnapshot"
            )
        return lines


def _class_of(method: Method) -> str:
    """Return the class whose handler a method names, such as "Raft"."""
    return method.name.rpartition(".")[0]


def _names(methods: set[Method]) -> str:
    """Name up to three methods."""
    return " and ".join(sorted({method.name[:MAX_NAME] for method in methods})[:3])
