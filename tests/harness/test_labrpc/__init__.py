"""Tests of labrpc."""
