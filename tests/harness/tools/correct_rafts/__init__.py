"""A generator of correct Rafts. If the lab fails or accuses one of these Rafts, it has raised a false alarm.

    plain_raft   the Raft that all others are made from
    variation    a change that keeps this Raft correct, and the source with several such changes
    designs      variations of the algorithm
    fields       variations of the data: other structures, other names, and fields that nothing reads
    styles       variations of the Python
    generator    the variations for a seed
    modes        the ways to run a Raft, the faults that they show, and shrinking

`python -m tests.harness.tools.correct_rafts --help` shows the usage.
"""
