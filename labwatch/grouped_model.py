"""Run the detectors that know one group of servers on a trial that has several.

    class Model(GroupedModel[OneGroup]):
        def model_of_group(self, evidence): return OneGroup(evidence)

    DETECTORS = [a_detector_of_the_whole_trial, *in_each_group(a_detector_of_one_group)]

A group's model has the group's view of the journal (labwatch.groups), and its part of the recording.
"""

import functools
import heapq
import math
from abc import abstractmethod
from collections.abc import Iterator, Mapping
from dataclasses import replace
from itertools import islice, repeat

from labwatch.findings.evidence import Evidence
from labwatch.findings.examined_model import AnyModel, CallResult, PassedArgument, PlainModel
from labwatch.findings.finding import Detector, Finding
from labwatch.findings.locate import functions_of, locate
from labwatch.groups import GroupView, in_group

MAX_LOCATED = 50  # facts of a finding, from which a few are shown


class GroupedModel[OfGroup: AnyModel](PlainModel):
    """The model of a trial with all its Calls, and with a model of each group."""

    @abstractmethod
    def model_of_group(self, evidence: Evidence) -> OfGroup: ...

    @functools.cached_property
    def of_groups(self) -> Mapping[range, OfGroup]:
        """The models, by their servers."""
        models = {group: self.model_of_group(self._evidence_of(group)) for group in self.evidence.journal.groups}
        for model in models.values():
            model.named_servers = self.named_servers  # the same list, which grows
        return models

    def unchecked_steps(self) -> list[str]:
        return list(dict.fromkeys(line for model in self.of_groups.values() for line in model.unchecked_steps()))

    def explain_result(self, result: CallResult) -> str:
        sentences = (model.explain_result(result) for model in self.of_groups.values())
        return next(filter(None, sentences), "")

    def passed_argument(self, result: CallResult) -> PassedArgument | None:
        arguments = (model.passed_argument(result) for model in self.of_groups.values())
        return next(filter(None, arguments), None)

    def name_of_group(self, server: int) -> str:
        return self.evidence.journal.groups[self.group_of(server)]

    def _evidence_of(self, servers: range) -> Evidence:
        whole, groups = self.evidence, self.evidence.journal.groups
        if len(groups) == 1:
            return whole
        return replace(
            whole,
            group=servers,
            whole=whole,
            events_of_group=GroupView(servers).of(whole.events),
            of_rules=[finding for finding in whole.of_rules if finding.group == servers],
            threads=[thread for thread in whole.threads if thread.server is None or thread.server in servers],
        )


def in_each_group[OfGroup: AnyModel](*detectors: Detector[OfGroup]) -> list[Detector[GroupedModel[OfGroup]]]:
    """Return detectors that look at each group of a trial. Of the groups' findings, the earliest comes first."""

    def find(detector: Detector[OfGroup], trial: GroupedModel[OfGroup]) -> Iterator[Finding]:
        of_groups = (zip(detector.find(model), repeat(servers)) for servers, model in trial.of_groups.items())
        for finding, servers in heapq.merge(*of_groups, key=lambda pair: _time_of(pair[0])):
            located = _located(finding, trial.of_groups[servers])
            groups = trial.evidence.journal.groups
            yield in_group(located, servers, groups[servers]) if len(groups) > 1 else located

    return [Detector(functools.partial(find, d), d.kind, d.family, d.explains) for d in detectors]


def _time_of(finding: Finding) -> float:
    return finding.events[-1].time if finding.events else finding.facts[0].time if finding.facts else math.inf


def _located(finding: Finding, model: AnyModel) -> Finding:
    """Replace the events and variables of a finding by its places and facts, which only its group's model can find."""
    facts = list(islice(locate(finding, model), MAX_LOCATED))
    places = functions_of(finding, model)
    return replace(
        finding, events=(), times=finding.period or (), variables=(), places=places, facts=facts, recorded=()
    )
