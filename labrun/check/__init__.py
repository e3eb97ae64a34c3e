"""`pytest --check`: run all of the lab's checks for a limited time, and answer "Am I done?" with a list of mistakes.

session        the pytest plugin, which runs the check in place of the collected tests
checks         the kinds of runs: the tests, a hunt or inspections, the race detector, isolated servers, real threads
runner         runs the planner's jobs on all cores, until it has none left or the time is over
repetitions    decides when known failures run again, and whether they prevent "Done"
planner        chooses the next job: the trials that "Done" needs, and then further ones
jobs           a job is a session of pytest in a worker (labrun.worker)
workers        the processes, each of which runs one job after another
interruptions  signals and changed files, which end the check early
results        adds up the records, and keeps the counts for the next check
entries        what a record shows, and which entries belong to one mistake
listing        the report of each mistake, and their index
estimate       the points that a handout's policy gives for these results
screen         the end of the output, and the exit status
junit          the same for --junitxml
"""
