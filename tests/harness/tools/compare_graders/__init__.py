"""Run generated terms with two versions of the grader, and list each student who is worse off with the newer one.

The newer version plays each term of support/course/attempts_term.py, which also knows the true scores. The older
version then gets the same downloads and commands. Each version runs in a process of its own, and starts no trials.

The status is 1 if a student's grade after an upload is lower with the newer version, if a question before a lower grade
is gone, or if the newer version makes a mistake by the term's own rules.

    python -m tests.harness.tools.compare_graders                                 this checkout, and the last release
    python -m tests.harness.tools.compare_graders --old d24cef73 --new adf01596 --events edits
    python -m tests.harness.tools.compare_graders --show 17                       all that both print in term 17
"""
