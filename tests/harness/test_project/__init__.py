"""Tests of the project as a whole: its layout, its manual, and its promises to users of earlier releases."""
