"""All code that knows Raft. Other code reaches it through `tools`."""
