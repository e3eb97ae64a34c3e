"""The files with which a student begins lab 3."""
