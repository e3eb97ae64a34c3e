"""The part of the grader that runs inside its pytest processes. A sandbox shows no other code of labgrade."""
