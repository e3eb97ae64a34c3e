"""Helpers of the harness's tests that students get, too."""
