"""A worker: a run of pytest that --check or the grader starts, and that runs only the trials of its task.

exchange  the files in the worker's folder
plugin    the pytest plugin in the worker's process
serve     the program of a worker of --check, which runs one session of pytest after another
"""
