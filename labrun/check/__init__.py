"""`pytest --check`: run all of the lab's checks, print each mistake when it is found, and answer "Am I done?".

session        the pytest plugin, which runs the check in place of the collected tests
selection      the selected tests, by their parts, and the files of their code
checks         the kinds of runs: the tests, a hunt or inspections, the race detector, isolated servers, real threads
queue          the trials that "Done" needs, in the order in which they run
runner         runs the queue on all cores, until it is empty or the check must stop
jobs           a job is a session of pytest in a worker (labrun.check.worker)
workers        the processes, each of which runs one job after another
used_files     the other files on which passes depend, as the workers observe them
interruptions  signals and changed files, which end the check early
results        this check's entries and verdicts, and their connection to the store (labrun.session.result_store)
entries        what a record shows, and which entries belong to one mistake
listing        the report of each mistake, and their index
live_view      the output while the check runs: the checklist and the reports
estimate       the points that a handout's policy gives for these results
course_python  the note that the course grades with another Python
screen         the end of the output, and the exit status
junit          the same for --junitxml
"""
