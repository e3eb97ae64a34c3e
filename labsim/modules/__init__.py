"""The modules of a world: its imports, and its replacements for parts of the standard library."""
