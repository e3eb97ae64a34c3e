"""The hunts of lab 4.

    parts       the plan of each part. Part 4A is hunted like lab 3: Raft's faults while clients use the controller
    interpreter the steps of part 4B, and their lines of a lab test
    patterns    sequences of these steps that aim at the moments of a transfer
    extensions  longer and further faults for any scenario
    walks       the steps of the walks of both parts
    plan        random scenarios for part 4B, and the run of one

**Correct solutions pass.** A scenario of part 4B has few changes, and at least one group has always joined. The test
changes the configuration only while the controller is whole. Nothing has to answer before the last check, when all
servers run and reach each other again.
"""
