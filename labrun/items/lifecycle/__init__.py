"""The stages in the life of a trial that run something (see labrun.items.lab_test_runner).

lab_item    prepares the visible run and the hidden ones
judging     runs the trial, and decides its verdict
explaining  starts all other hidden runs, and cannot change the verdict
claims      lets a run explain each subject only once
"""
