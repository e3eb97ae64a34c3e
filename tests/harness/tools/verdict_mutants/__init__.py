"""Mutation testing of the project itself: do the quick tests notice a change in the code for verdicts and points?

    subjects        the functions that decide verdicts and points, and their mutants
    probes          note which tests execute a line
    runs            run the quick tests in a copy of the project: once with probes, and then for each mutant
    report_plugin   tells `runs` which tests have failed, and how long each has taken

support/code_changes.py makes the changes. Tools that rewrite every function, to switch between mutants at run time, do
not fit: the lab reads its own stack frames, and loads modules again in simulated worlds and in other processes.

`python -m tests.harness.tools.verdict_mutants --help` shows the usage.
"""
