"""The messages between the judge and the server processes."""
