"""Show a session in the terminal. `reporter` has the hooks, and labrun.report lays out each failure."""
