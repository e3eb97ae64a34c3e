"""All that the machinery knows about the key/value service."""
