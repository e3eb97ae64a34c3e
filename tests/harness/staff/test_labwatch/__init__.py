"""Tests of journals, the paper's rules, diagnoses and pictures."""
