"""The files of the GitHub workflow, which labgrade.handout copies into the template repository."""
