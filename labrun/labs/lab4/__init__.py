"""All code that knows about shards. Other code reaches it through `tools`."""
