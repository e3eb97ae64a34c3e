"""Tests of labrun.labs.shards."""
