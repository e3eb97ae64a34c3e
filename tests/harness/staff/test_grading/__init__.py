"""Tests of grading: policies, sandboxes, clusters and scores."""
