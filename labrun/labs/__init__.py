"""The labs, each with all knowledge of its protocol in one folder.

A lab has two places: its package for students, and its folder here. That folder's `description.py` defines LABS, and
names the lab's `tools`. All other code knows the lab only through these two. `policies/` has its built-in policies.
"""
