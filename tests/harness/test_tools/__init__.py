"""Tests of the programs in tests/harness/tools."""
