"""Helpers of the staff's tests."""
