"""Fit the manual's pages to a handout, in which students edit `raft/raft.py` and need no option that names it.

Two kinds of comments mark the passages of a page that differ:

    <!-- not in a handout -->text for the repository<!-- end -->
    <!-- in a handout
    text that only a handout shows
    -->

A section with a heading such as `## Part 2C: persistence` appears only in handouts that contain this part.
"""

from __future__ import annotations

import re
from collections.abc import Collection

from labrun.parts import ALL_PARTS, PART_PATTERN

LINK = re.compile(r"\[(?P<text>[^\]]+)\]\((?P<page>[\w-]+\.md)[^)]*\)")
SECTION_OF_PART = re.compile(rf"(?sm)^## Part (?P<part>{PART_PATTERN}):.*?(?=^## |\Z)")
REPLACEMENTS = (  # regular expressions, in the order in which they are applied
    (r"(?sm)^<!-- not in a handout -->\n.*?<!-- end -->\n+", ""),  # paragraphs
    (r"(?s)<!-- not in a handout -->.*?<!-- end -->", ""),  # a part of a sentence
    (r"(?s)<!-- in a handout\n(.*?)-->\n", r"\1"),
    (r" --raft (myraft|skeleton)\.py| --service mykv", ""),
    (r"\b(myraft|skeleton)\.py(?=:\d)", "raft.py"),  # a place in a message
    (r"\bmyraft\.py", "raft/raft.py"),
)


def for_handout(page: str, pages: Collection[str], parts: Collection[str] = ALL_PARTS) -> str:
    """Return a page as a handout with these `parts` has it. Links to pages outside of `pages` become plain text."""
    page = SECTION_OF_PART.sub(lambda section: section[0] if section["part"] in parts else "", page).rstrip() + "\n"
    for pattern, replacement in REPLACEMENTS:
        page = re.sub(pattern, replacement, page)
    return LINK.sub(lambda link: link[0] if link["page"] in pages else link["text"], page)
