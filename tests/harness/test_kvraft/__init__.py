"""Tests of kvraft."""
