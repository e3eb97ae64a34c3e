"""The grader's side of a worker process (labrun.check.worker): the folder through which both exchange data."""
