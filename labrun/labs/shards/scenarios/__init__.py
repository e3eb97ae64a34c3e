"""The written scenarios of lab 4 (labrun.hunt.written)."""
