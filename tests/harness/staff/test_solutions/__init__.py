"""Tests that correct solutions pass, and that broken ones are caught."""
