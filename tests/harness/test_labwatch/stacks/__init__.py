"""Tests of labwatch.stacks."""
