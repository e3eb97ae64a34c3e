"""The command line: options, settings, seeds and the selection of tests."""
