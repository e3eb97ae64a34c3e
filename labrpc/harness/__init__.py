"""The harness that all labs share. It knows no protocol."""
