"""The fixed scenarios of lab 2 (labrun.hunt.fixed): a module for each part, for long outages, and for each sweep.

Many of them end without a check of their own, because the paper's rules judge every message.
"""
