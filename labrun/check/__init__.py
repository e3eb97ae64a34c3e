"""`pytest --check`: run all of the lab's checks for a limited time, and answer "Am I done?" on one screen.

session        the pytest plugin, which runs the check in place of the collected tests
checks         the kinds of runs: the tests, their steps, a hunt, the race detector, isolated servers, real threads
runner         starts jobs on all cores, part by part, until something fails or the time is over
planner        chooses the next job
jobs           a job is a run of pytest in a worker (labrun.worker)
interruptions  signals and changed files, which end the check early
results        adds up the records, and keeps them for the next check
estimate       the points that a handout's policy gives for these results
screen         the end of the output
"""
