"""The example of docs/own-lab.md."""

import re

from conftest import REPOSITORY

PAGE = (REPOSITORY / "docs/own-lab.md").read_text()
FILES = dict(re.findall(r"^```\w+ (\w+\.\w+)\n(.*?)^```$", PAGE, re.MULTILINE | re.DOTALL))


def write_example(folder):
    """Write the page's files, and the solution with the mistake that the page suggests."""
    for name, text in {**FILES, "hasty.py": FILES["backup.py"].replace("while not", "if not")}.items():
        (folder / name).write_text(text)
