"""What all parts of the grader use: the policy, errors, wording and paths."""
