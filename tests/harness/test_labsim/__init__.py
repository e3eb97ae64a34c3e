"""Tests of labsim."""
