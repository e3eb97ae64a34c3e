"""The base of all parts of the grader: the policy, errors, wording and paths."""
