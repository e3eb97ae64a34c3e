"""A session of pytest, as labrun.plugin leads it.

command_line  options, settings, seeds, and the selection of tests
items         run, judge and explain the trial of each item
hunts         the same for the items of --hunt
terminal      the lines of each trial, and the last screen
debugging     the times of captured prints, the place of --pdb, and the line of progress
result_store  the results of earlier trials, which --check and --seed failed read
"""
