"""The faults, waits and checks that hunts use in their scenarios for lab 2. The Go lab has no counterpart."""
