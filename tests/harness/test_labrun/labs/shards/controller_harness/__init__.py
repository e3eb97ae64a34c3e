"""Tests of labrun.labs.shards.controller_harness."""
