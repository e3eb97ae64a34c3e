"""The labs, as the machinery sees them: one folder for each lab."""
