"""Read the stacks of a solution's threads, to report hangs and to end leaked threads. config.go has nothing like it."""
