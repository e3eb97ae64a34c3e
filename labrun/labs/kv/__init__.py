"""Lab 3, a key/value service. It needs little beyond what all services share (labrun.labs.service)."""
