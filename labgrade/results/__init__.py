"""The results of a grading: scores, pages and the files to upload."""
