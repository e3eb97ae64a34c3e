"""Run one trial: `trial_run.run_trial` turns TrialSettings into a TrialResult.

The trial runs on real threads, in virtual time, or with `isolated` servers. The `watchers` observe it meanwhile.
"""
