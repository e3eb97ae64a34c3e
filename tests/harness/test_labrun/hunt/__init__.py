"""Tests of hunts."""
