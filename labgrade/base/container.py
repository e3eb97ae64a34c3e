"""The container in which Gradescope grades a submission, and the limits that it adds to a policy."""

from dataclasses import dataclass, replace

from labgrade.base.policy import Grading

SECONDS, MEMORY = 600, 768  # Gradescope's defaults, in s and MB
MAX_SECONDS = 2400  # the highest time limit that Gradescope's settings offer
GRADER = 128  # MB for the grader itself
SIDE_BY_SIDE = 2  # trials in real time at once
PROCESSORS = 0.5  # Gradescope's default
RESERVE = 0.07  # share of the time for starting and for writing results,
MIN_RESERVE = 10.0  # but at least as many s


@dataclass(frozen=True)
class Container:
    """The time and the memory that Gradescope gives one submission."""

    seconds: int = SECONDS
    memory: int = MEMORY

    @property
    def seconds_for_trials(self) -> float:
        return self.seconds - max(self.seconds * RESERVE, MIN_RESERVE)

    def fit(self, policy: Grading) -> Grading:
        """Return the policy as the autograder applies it."""
        rest = max(self.memory - GRADER, GRADER)
        at_once = 1 if policy.virtual("trials") else SIDE_BY_SIDE
        policy = replace(policy, memory=min(policy.memory, rest), memory_in_all=rest // at_once)
        if policy.virtual("trials"):
            # CPU time: on half a CPU, four tests may hang, and a slow solution can still pass.
            policy = replace(policy, timeout=min(policy.limit, self.seconds / 10))
        if policy.scoring.needs_all_trials:
            policy = replace(policy, give_up=1)  # the test has lost its points, and the others need the time
        return policy

    def in_words(self, policy: Grading) -> str:
        """Tell students how a grading in this container differs from the policy."""
        fitted = self.fit(policy)
        late = (
            "count as failed"
            if policy.not_run == "fail"
            else "are left out, and a test without any trials gives no points"
        )
        hunt = " There is no hunt with walks." if policy.hunt and policy.hunt_cost else ""
        return (
            f"If your course grades on Gradescope, a trial may take {fitted.limit:g} s, and all its servers together "
            f"{fitted.memory_in_all} MB. Grading is limited to {self.seconds} s there: trials that do not fit "
            f"{late}.{hunt}"
        )
