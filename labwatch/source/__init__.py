"""Facts from a solution's source, found without running it."""
