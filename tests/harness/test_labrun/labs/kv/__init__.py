"""Tests of the description of lab 3."""
