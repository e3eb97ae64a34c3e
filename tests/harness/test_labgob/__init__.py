"""Tests of labgob."""
