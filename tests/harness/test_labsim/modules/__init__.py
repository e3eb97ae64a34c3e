"""Tests of labsim.modules."""
