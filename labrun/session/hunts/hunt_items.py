"""A hunt as items of pytest: one for each written scenario, and one for the walks of each part and worker of xdist.

The walks of worker k use the seed of trial k. For --check and the grader, a part has only one item, which runs all.
"""

from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

import pytest

from labrun.hunt.plan import hunts_of
from labrun.hunt.written import Subject
from labrun.installation.description import Lab
from labrun.session.command_line.collection import hunted_parts, wanted_labs
from labrun.session.command_line.options import get_option
from labrun.session.hunts.hunt_runner import HuntFailure, HuntRunner
from labrun.session.hunts.user_hunts import WalksHunt, WrittenHunt
from labrun.session.hunts.worker_hunts import CheckHunt, GradedHunt, GradedScenarios
from labrun.session.items import RUNNER, WORKER
from labrun.session.items.identities import TRIAL
from labrun.solution.locate import SolutionError
from labrun.trial_id import TrialId, hunt_of, id_of_trial
from labsim import Unsupported

__tracebackhide__ = True


class HuntFile(pytest.File):
    def collect(self) -> Iterable[pytest.Item]:
        for lab in wanted_labs(self.config):
            if lab.has_hunts:
                yield from self._items_of(lab)

    def _items_of(self, lab: Lab) -> Iterator[pytest.Item]:
        """A part repeats the scenarios of an earlier part only if that part is not hunted itself."""
        workers = getattr(self.config, "workerinput", {}).get("workercount", 1)
        covered: set[Subject] = set()
        for part in hunted_parts(self.config, lab):
            plan = hunts_of(lab)[part]
            if WORKER not in self.config.stash:
                for written in plan.written.values():
                    is_named = any(path.endswith(f"::{written.name}[{part}]") for path in self.config.args)
                    if written.subject not in covered or is_named:
                        item = self._item(f"{written.name}[{part}]", written.name, part, case=f"[{part}]")
                        item.extra_keyword_matches.add(written.subject.name)
                        yield item
            covered.update(plan.subjects)
            for k in range(workers if get_option(self.config, "--hunt") else 0):  # an editor lists no walks
                name = f"{hunt_of(part)}[{id_of_trial(k)}]" if workers > 1 else hunt_of(part)
                yield self._item(name, hunt_of(part), part, trial=k)

    def _item(self, name: str, function: str, part: str, *, case: str = "", trial: int = 0) -> pytest.Item:
        item = HuntItem.from_parent(self, name=name, nodeid=f"{self.nodeid}::{name}")  # --lf needs the brackets parsed
        item.stash[TRIAL] = TrialId(
            test=function + case,
            trial=trial,
            file=self.path.as_posix(),
            function=function,
            case=case,
            part=part,
            is_hunt=True,
        )
        item.add_marker(part)
        if self.config.pluginmanager.hasplugin("timeout"):
            item.add_marker(pytest.mark.timeout(0))  # it has its own limit
        return item


class HuntItem(pytest.Item):
    """A written scenario, or the walks of one part in one process."""

    def runtest(self) -> None:
        self.stash[RUNNER] = runner = self._runner_class()(self)
        runner.run()

    def _runner_class(self) -> type[HuntRunner]:
        if worker := self.config.stash.get(WORKER, None):
            if worker.is_of_check:
                return CheckHunt
            return GradedScenarios if worker.seeks_harm else GradedHunt
        return WalksHunt if self.stash[TRIAL].is_walks else WrittenHunt

    def reportinfo(self) -> tuple[Path, int | None, str]:
        return self.path, 0, self.name  # pytest needs a line for a skip

    def repr_failure(self, excinfo: pytest.ExceptionInfo[BaseException], style: Any = None) -> Any:
        if isinstance(excinfo.value, (HuntFailure, SolutionError, Unsupported)):
            return str(excinfo.value)
        return super().repr_failure(excinfo, style)
