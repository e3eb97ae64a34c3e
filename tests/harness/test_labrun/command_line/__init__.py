"""Tests of labrun.command_line."""
