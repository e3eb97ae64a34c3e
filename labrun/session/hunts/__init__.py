"""Run the items of a hunt (labrun.session.hunts.hunt_items).

hunt_runner    what all hunts share: the explanation, the printed command and the record
user_hunts     the written scenarios and the walks of `pytest --hunt`, with the earlier failures and the visible run
budget         how these items share the hunt's time, and when they stop after a failure
worker_hunts   the hunts of --check and of the grader
checklist      the list of subjects in the terminal
"""
