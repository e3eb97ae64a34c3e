"""Tests of labrpc.harness."""
