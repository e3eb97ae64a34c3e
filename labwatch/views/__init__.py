"""Views of a journal: indexes for diagnoses, and its events in words."""
