"""Convert a grades folder of version 1.0 to 2.0. No other package knows these formats."""

from labgrade.migration.folder_swap import convert_folder

__all__ = ["convert_folder"]
