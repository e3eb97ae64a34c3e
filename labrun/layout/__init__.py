"""Lay out the report of a failure from its record: for the last screen, for --check, for hunts and for editors."""
