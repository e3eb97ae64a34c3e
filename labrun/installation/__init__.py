"""This copy of the lab: its folders, its files, its labs, its version, and the pytest and the cores that it finds."""
