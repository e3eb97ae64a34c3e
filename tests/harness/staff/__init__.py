"""The tests, solutions and tools that a handout leaves out."""
