"""Tests of labrun.labs.service.harness."""
