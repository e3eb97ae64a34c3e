"""The commands of `python -m labgrade`."""
