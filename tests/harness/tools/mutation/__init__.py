"""Mutation testing: make small changes in a correct solution, and measure which step of the lab catches each one.

    changes          the changes that can be made in a Python file
    subject          a solution to change, and its copies with one change each
    steps            the lab's tests and a hunt for one copy, in a process of its own
    measurement      the steps and seeds that a change needs
    judgements       the lists of harmless changes and of missed mistakes
    results          the results on disk
    report           the table, and the changes that pass
    explanations     where the likely causes point

`python -m tests.harness.tools.mutation --help` shows the usage.
"""
