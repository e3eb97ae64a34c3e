"""Tests of shardctrler."""
