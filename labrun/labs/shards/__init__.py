"""Lab 4, a sharded service and its controller. Part 4A is examined as a system that has no groups yet."""
