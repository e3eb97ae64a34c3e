"""Tests of the invariants of Figure 2."""
