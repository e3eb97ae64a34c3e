"""The judge, which runs the test and the network. It never executes a line of the submission."""
