"""The faults, waits and checks that hunts use in their scenarios for part 4B. The Go lab has no counterpart."""
