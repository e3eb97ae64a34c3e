"""Benchmarks of --check.

lists          how many of a Raft's rare mistakes one check lists
kinds          what each kind of run costs, and which mistakes it finds
first_finding  how soon a whole check lists a mistake
mistakes       the mistakes of `kinds` and `first_finding`, and the third that is set aside
sharing        data races, and state that servers share
"""
