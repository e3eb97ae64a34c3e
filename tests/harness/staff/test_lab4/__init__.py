"""Tests of lab 4: its harness, its reference solutions, and the tools that know about shards."""
