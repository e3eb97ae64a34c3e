"""Mutation testing: make small changes in a correct solution, and measure which step of the lab catches each one.

    changes          the changes that can be made in a Python file
    subject          a solution to change, and its copies with one change each
    steps            the lab's tests and a hunt for one copy, in a process of its own
    measurement      the steps and seeds that a change needs
    judgements       the lists of harmless changes and of missed mistakes
    results          the results on disk
    report           the table, and the changes that pass
    explanations     where the likely causes point
    variations       other names (renaming), times (retiming) or designs (redesigning) for a Raft
    variation_check  whether a variation has its effect on a Raft
    varied_sample    a command: the share of a fixed sample of changes that is caught under each variation
    reach            a command: the share of situations that hunts reach in each correct Raft
    arguments        types of the commands' arguments

`python -m tests.harness.tools.mutation --help` shows the usage.
"""
