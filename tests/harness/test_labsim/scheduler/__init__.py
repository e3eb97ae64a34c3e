"""Tests of labsim.scheduler."""
