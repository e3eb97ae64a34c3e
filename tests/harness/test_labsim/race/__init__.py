"""Tests of labsim.race."""
