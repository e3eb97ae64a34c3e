"""The faults, waits and checks that hunts use in their scenarios for lab 3. The Go lab has no counterpart."""
