"""The next upload: which scores and pages it has, and what the staff must do with it."""
