"""Tests of shardkv."""
