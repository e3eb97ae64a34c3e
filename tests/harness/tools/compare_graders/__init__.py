"""Run generated terms with two versions of the grader, and list each difference between them.

The newer version plays each term of support/course/attempts_term.py, which also knows the true scores. The older
version then gets the same downloads and commands. Each version runs in a process of its own, and starts no trials. Only
the older version's files have their true modification times.

A difference is a higher or lower grade, a row or a question that is gone or new, or an input that only one version
accepts. intended.py lists the differences that a version is meant to have, each with its reason. The status is 1 if
there is any other difference, or if the newer version makes a mistake by the term's own rules.

    python -m tests.harness.tools.compare_graders                                 this checkout, and the last release
    python -m tests.harness.tools.compare_graders --terms 50 --events edits groups
    python -m tests.harness.tools.compare_graders --show 17                       all that both print in term 17
"""
