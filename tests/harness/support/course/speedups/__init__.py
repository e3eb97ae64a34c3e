"""Ways to run the grader and its handouts in less CPU time."""
