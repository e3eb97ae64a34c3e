"""The written scenarios of lab 2 (labrun.hunt.written).

Many of them end without a check of their own, because the paper's rules judge every message.
"""
