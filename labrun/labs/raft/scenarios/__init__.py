"""The written scenarios of lab 2 (labrun.hunt.written).

Many of them end without a check of their own, because the paper's rules judge every message. Those about safety go on
until a Raft that breaks their rule does harm: two servers say that they lead one term, or apply different commands.

After its faults, a scenario calls `scenario.check_progress` instead of `cfg.one`, because a new command can heal a
stuck server.
"""
