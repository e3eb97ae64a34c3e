"""The grader's side of a worker process (labrun.worker): the folder through which both exchange data."""
