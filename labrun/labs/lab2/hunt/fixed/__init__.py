"""The fixed scenarios of lab 2 (labrun.hunt.fixed): one module for each part, and one for long outages.

Many of them end without a check of their own, because the paper's rules judge every message.
"""
