"""Tests of labrun.session.command_line."""
