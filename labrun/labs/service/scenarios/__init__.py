"""The written scenarios of lab 3 (labrun.hunt.written)."""
