"""Guards around a trial: they keep a solution from disturbing pytest, the harness and the student's files."""
