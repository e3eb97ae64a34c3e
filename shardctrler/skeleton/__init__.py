"""The files with which a student begins part 4A."""
