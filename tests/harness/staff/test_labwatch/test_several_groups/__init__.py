"""Tests of the columns and the picture of a trial with several groups of servers."""
