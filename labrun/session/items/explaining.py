"""The second stage in the life of a trial: explain its verdict.

A lab test's hidden runs start here, unless they serve the verdict. They take time, so a trial first claims their
subject (labrun.session.items.claims). Only Ctrl-C escapes from this stage, so it cannot change the verdict.

Start a hidden run inside `no_output()`, and only after `keep_unexplained` has stored the failure.
"""

from dataclasses import dataclass, replace

from labrun.explain import Explanation, explain
from labrun.explain.reruns import rerun
from labrun.explain.similar_failure import find_similar, symptom_of
from labrun.explain.which_half import TRIALS, compare_pieces
from labrun.installation.description import Piece
from labrun.record import COSTLY, Kind, Record, cause_of, message_of
from labrun.report.files import MOST_JOURNALS
from labrun.run.busy_machine import TooBusy
from labrun.run.evidence import has_facts
from labrun.run.trial_result import TrialResult
from labrun.run.trial_run import run_trial
from labrun.run.watchers.polling import Polling, find_polling
from labrun.run.watchers.rule_check import PaperBroken
from labrun.session.command_line.seeds import Seeds
from labrun.session.command_line.settings import report_folder
from labrun.session.items import time_limit
from labrun.session.items.claims import EarlierExplanation, claims_of
from labrun.session.items.judging import Verdict
from labrun.session.items.lab_item import LabItem
from labrun.session.items.trial_report import whole_message
from labrun.session.items.unexplained import plain_failure
from labrun.stored_finding import StoredFinding
from labwatch.findings.finding import no_cause
from labwatch.stacks.thread_report import describe_deadlock
from labwatch.wording import shown
lazy from labrun.explain.inspection import inspect_trial

__tracebackhide__ = True

EDITORS = ("no_summary", "xmlpath")  # pytest's options with which a program shows each failure by itself


@dataclass
class Explained:
    """The results of explaining a trial or a hunt."""

    failure: tuple[StoredFinding, ...] = ()  # the failure itself, and its causes
    similar: Record | None = None  # a trial in virtual time that fails like this one on real threads
    broken_rule: Record | None = None  # the failure that a passed trial would have with --paper
    warning: tuple[StoredFinding, ...] = ()  # like `failure`, for a warning of the lab's own test
    findings: tuple[StoredFinding, ...] = ()  # of --inspect
    uninspected: tuple[str, ...] = ()  # why --inspect may have missed some
    polling: Polling | None = None  # of --inspect

    def inspect(self, result: TrialResult) -> None:
        """Run the lab's inspections on a recorded trial, and keep their results."""
        self.findings, unchecked = inspect_trial(result)
        self.uninspected = tuple(dict.fromkeys([*self.uninspected, *unchecked]))  # a hunt inspects several trials
        if result.seen.wake_ups and not self.polling:
            self.polling = find_polling(result.seen.wake_ups, result.settings.solutions.owns, result.source)


class Explaining:
    """Decides which hidden runs a verdict needs, and adds their journal and recording to `result`."""

    def __init__(self, lab_item: LabItem, verdict: Verdict) -> None:
        self.result = verdict.result.without_plain_recording()
        self._lab_item = lab_item
        self._item = lab_item.item
        self._settings = lab_item.settings
        self._verdict = verdict
        self._claims = claims_of(lab_item.item.config)
        self._explained = Explained()

    def explain(self, *, has_lab_warning: bool) -> Explained:
        try:
            if self.result.error is None:
                with self._lab_item.hidden_runs("examining the trial"):
                    self._explain_pass(has_lab_warning=has_lab_warning)
            else:
                self._explain_failure(self.result.error)
        except Exception as e:
            self._explained.uninspected += (shown(no_cause(e)),)
            self._explained.failure += Explanation(self.result).with_first_cause(no_cause(e)).causes
        return self._explained

    def _explain_pass(self, *, has_lab_warning: bool) -> None:
        broken = self._claim_broken_rule()
        explains_warning = has_lab_warning and self._settings.trials == 1
        if broken or explains_warning or self._is_inspectable:
            self.result = rerun(self.result, self._lab_item.test())
        if self._settings.inspect:
            self._explained.inspect(self.result)
        if explains_warning:
            self._explained.warning = explain(self.result).findings
        if broken:
            self._explained.broken_rule = self._explain_broken_rule(broken)

    def _claim_broken_rule(self) -> PaperBroken | None:
        """Return the error that --paper would raise, if this is the first trial of a user's run that breaks a rule."""
        rules = self.result.rules
        if not rules or not rules.broken:
            return None
        if self._settings.paper == "off" or self._lab_item.is_job:
            return None
        if not self._claims.claim(self._item, "first broken rule", in_all_processes=True):
            return None
        return PaperBroken((rules.failing or rules.broken)[0])

    def _explain_broken_rule(self, error: PaperBroken) -> Record:
        if self._may_try_virtual_time(error) and (similar := self._similar_failure(error, which_half="")):
            return similar.changed(message=f"the paper forbids this (repeated in virtual time): {similar.message}")
        record = plain_failure(self._item, self._settings, "paper", f"the paper forbids this: {message_of(error)}")
        return record.with_findings(explain(replace(self.result, error=error)).findings)

    def _explain_failure(self, error: BaseException) -> None:
        explanation = None
        which_half = ""
        if isinstance(error, Exception) and not isinstance(error, TooBusy) and not self._verdict.is_of_subtest:
            with self._lab_item.hidden_runs("explaining the failure"):
                explanation = self._explain_with_reruns(error)
                which_half = self._compare_pieces(error)
        if explanation is None:  # the trial cannot run again, or its hidden run has timed out
            explanation = explain(self.result)
        self.result, failure, causes = explanation.with_first_cause(which_half)
        has_evidence = failure.facts or failure.code
        if not has_evidence and (advice := self._how_to_get_facts(error)):
            failure = failure.with_note(advice)
        self._explained.failure = (failure, *causes)
        if self._may_try_virtual_time(error) and self._claims.claim(self._item, "first failure", in_all_processes=True):
            with self._lab_item.hidden_runs("trying the failure in virtual time"):
                similar = self._similar_failure(error, which_half)
                if similar:
                    explains_more = similar.found_by("diagnosis") or not causes
                    if explains_more:
                        self._explained.similar = similar

    @property
    def _is_inspectable(self) -> bool:
        return self._settings.inspect and self.result.trial is not None and has_facts(self.result.error)

    def _kind_of(self, error: Exception) -> Kind:
        return Kind.of(self._lab_item.node.test, cause_of(error), message_of(error))

    # --- the same trial with a recording ---

    def _how_to_get_facts(self, error: BaseException) -> str:
        if self.result.settings.can_record or not has_facts(error) or cause_of(error) == "deadlock":
            return ""
        options = "--sim --trials 20" + (", and without --isolate" if self._settings.isolate else "")
        return f"to see which lines changed the servers' fields, run this test with {options}"

    def _explain_with_reruns(self, error: Exception) -> Explanation:
        """Explain a failure, and repeat its trial with a recording if that is worth its time."""
        result = self.result
        if not self._claim_failure(error):  # earlier trials have explained this kind of failure
            if self._is_inspectable:
                result = rerun(result, self._lab_item.test())
                self._explained.inspect(result)
            return explain(replace(result, journal=None))

        needs_facts = self._settings.sim and result.trial is not None and cause_of(error) not in COSTLY
        if needs_facts and self._may_refer_to_other_test():
            return self._refer_or_record(error)
        explanation = self._explain_recorded() if needs_facts or self._is_inspectable else explain(result)
        if self._settings.inspect:
            self._explained.inspect(explanation.result)
        return explanation

    def _explain_recorded(self) -> Explanation:
        shows_all_fields = self._settings.inspect or bool(report_folder(self._item.config))  # a report has a picture
        return explain(self.result, self._lab_item.test(), all_pieces=shows_all_fields)

    def _claim_failure(self, error: Exception) -> bool:
        """Whether a failure is among the first ones of its kind, which are explained."""
        if self._settings.trials == 1:
            return True
        limit = MOST_JOURNALS if report_folder(self._item.config) else 1
        return self._claims.claim(self._item, str(self._kind_of(error)), limit=limit)

    def _may_refer_to_other_test(self) -> bool:
        """Whether the user reads all failures in one place, and a reference to another one would save a recording."""
        config = self._item.config
        if report_folder(config) or any(config.getoption(option, None) for option in EDITORS):
            return False
        lacks_only_recording = self.result.journal is not None and not self.result.recording
        needs_own_run = self._settings.which_half or self._settings.inspect
        return self.result.settings.can_record and lacks_only_recording and not needs_own_run

    def _refer_or_record(self, error: Exception) -> Explanation:
        """Refer to an earlier test whose journal has shown the same mistake. If there is none, record this trial.

        Only a failure with the symptom of an earlier one is examined before its recording, and then again after it.
        """
        answers = self._claims.answers
        symptom = f"{symptom_of(error)}: "
        names = []
        if any(subject.startswith(symptom) for subject in answers):
            explanation = explain(self.result)
            failure = explanation.failure
            if failure.kind and (answer := answers.get(symptom + failure.name)):
                note = f"this looks like the failure of {answer.test}; run this test alone to see the field changes"
                return explanation._replace(
                    failure=replace(failure.with_note(note), kind=answer.kind, place=answer.place)
                )
            names.append(failure.name)

        explanation = self._explain_recorded()
        failure = explanation.failure
        for name in (*names, failure.name):  # a recording may change the name of the mistake
            answers.setdefault(
                symptom + name, EarlierExplanation(self._lab_item.node.test, failure.kind, failure.place)
            )
        return explanation

    # --- other solutions, for --which-half ---

    def _compare_pieces(self, error: Exception) -> str:
        """Return the sentence that says which piece of the solution makes the difference, or ""."""
        solutions = self.result.settings.solutions
        if not (self._settings.which_half and len(solutions.lab.pieces) > 1 and self.result.trial):
            return ""
        if not self._claims.claim(self._item, f"which half, {self._kind_of(error)}"):
            return ""
        time_limit.stop(self._item)
        return compare_pieces(solutions.lab, self._first_failure_of, own=solutions.own)

    def _first_failure_of(self, piece: Piece) -> int | None:
        """Run the test with one piece of the user's. Return the first seed that fails, or None."""
        for trial in self._lab_item.hidden_trials(self._lab_item.solutions.with_references(but=piece), TRIALS):
            if run_trial(trial, self._lab_item.test()).error is not None:
                return trial.seed
        return None

    # --- virtual time, for a failure on real threads ---

    def _may_try_virtual_time(self, error: BaseException) -> bool:
        """Simulating a flood of messages or a busy loop would take long, and a deadlock has its lines already."""
        result = self.result
        if self._settings.sim or self._settings.isolate or self._lab_item.is_job:
            return False
        if result.journal is None or result.journal.dropped or result.seen.busy_loop:
            return False
        return has_facts(error) and result.trial is not None and not describe_deadlock(result.trial.threads)

    def _similar_failure(self, error: BaseException, which_half: str) -> Record | None:
        """Look for a trial in virtual time that fails like this one, and return its record."""
        test = self._lab_item.test()
        is_warning = self.result.error is None  # a broken rule that only --paper would make a failure
        trials = self._lab_item.hidden_trials(self._lab_item.solutions, TRIALS, paper="fail" if is_warning else None)
        similar = self._verdict.confirmation or find_similar(error, test, trials)
        if similar is None or similar.error is None:
            return None
        explanation = explain(similar, test)
        if explanation.result.difference:
            return None
        settings = replace(self._settings, sim=True, seeds=Seeds(similar.settings.seed - self._lab_item.node.trial))
        record = plain_failure(self._item, settings, cause_of(similar.error), whole_message(similar.error))
        return record.with_findings(explanation.with_first_cause(which_half).findings)
