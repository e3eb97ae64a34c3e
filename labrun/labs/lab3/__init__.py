"""All code that knows the key/value service. Other code reaches it through `tools`."""
