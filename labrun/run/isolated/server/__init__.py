"""The process of one server. This code runs the submission, so the judge does not trust it."""
