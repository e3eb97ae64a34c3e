"""Fit the manual's pages to a handout, in which students edit the lab's packages and need no option to name a file.

Two kinds of comments mark the passages of a page that differ:

    <!-- not in a handout -->text for the repository<!-- end -->
    <!-- in a handout
    text that only a handout shows
    -->

A section with a heading such as `## Part NAME: subject` appears only in handouts that contain this part.
"""

from __future__ import annotations

import re
from collections.abc import Collection

from labrun.labs import DEFAULT_LAB, PARTS, PIECES

_OPTIONS = "|".join(piece.option for piece in PIECES)
_MAIN_FILE, _USUAL_NAME = DEFAULT_LAB.subject.main_file, DEFAULT_LAB.subject.usual_files[0]
_OWN_COPY = re.escape(f"my{_USUAL_NAME}")  # the manual's name for a student's file outside a handout

LINK = re.compile(r"\[(?P<text>[^\]]+)\]\((?P<page>[\w-]+\.md)[^)]*\)")
SECTION_OF_PART = re.compile(rf"(?sm)^## Part (?P<part>{'|'.join(PARTS)}):.*?(?=^## |\Z)")
REPLACEMENTS = (  # regular expressions, in the order in which they are applied
    (r"(?sm)^<!-- not in a handout -->\n.*?<!-- end -->\n+", ""),  # paragraphs
    (r"(?s)<!-- not in a handout -->.*?<!-- end -->", ""),  # a part of a sentence
    (r"(?s)<!-- in a handout\n(.*?)-->\n", r"\1"),
    (rf" ({_OPTIONS}) (my\w+|skeleton)(\.py)?", ""),
    (rf"\b({_OWN_COPY}|skeleton\.py)(?=:\d)", _USUAL_NAME),  # a place in a message
    (rf"\b{_OWN_COPY}", _MAIN_FILE),
)


def for_handout(page: str, pages: Collection[str], parts: Collection[str] = PARTS) -> str:
    """Return a page as a handout with these `parts` has it. Links to pages outside of `pages` become plain text."""
    page = SECTION_OF_PART.sub(lambda section: section[0] if section["part"] in parts else "", page).rstrip() + "\n"
    for pattern, replacement in REPLACEMENTS:
        page = re.sub(pattern, replacement, page)
    return LINK.sub(lambda link: link[0] if link["page"] in pages else link["text"], page)
