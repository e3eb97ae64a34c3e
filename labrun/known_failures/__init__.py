"""The failures that the user has seen, for --check, --hunt and `--seed failed` to repeat.

store         the failures, each with the way in which it ran, as files in pytest's cache
old_releases  moves the failures that earlier releases have kept into this store
"""
