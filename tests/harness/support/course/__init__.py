"""Helpers of the tests that grade submissions and run courses."""
