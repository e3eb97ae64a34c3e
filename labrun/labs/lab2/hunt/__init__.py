"""The scenarios of hunts in lab 2."""
