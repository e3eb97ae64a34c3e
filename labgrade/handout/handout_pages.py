"""Fit the manual's pages to a handout, in which students edit the lab's packages and need no option to name a file.

Three kinds of comments mark the passages of a page that differ:

    <!-- not in a handout -->text for the repository<!-- end -->
    <!-- in a handout
    text that only a handout shows
    -->
    <!-- with PART -->text that needs a part<!-- end -->

A section whose heading names a part, and a row of a table that names one, appear only in handouts with this part.
"""

import re
from collections.abc import Collection

from labrun.installation.labs import DEFAULT_LAB, PARTS, PIECES

_OPTIONS = "|".join(piece.option for piece in PIECES)
_MAIN_FILE, _USUAL_NAME = DEFAULT_LAB.subject.main_file, DEFAULT_LAB.subject.usual_files[0]
_OWN_COPY = re.escape(f"my{_USUAL_NAME}")  # the manual's name for a student's file outside a handout

LINK = re.compile(r"\[(?P<text>[^\]]+)\]\((?P<page>[\w-]+\.md)[^)]*\)")
PART = re.compile(rf"({'|'.join(PARTS)})\b")  # also at the end of a test's name
PASSAGES = (  # each needs the parts that its group `parts` names
    re.compile(r"(?sm)^\n<!-- with (?P<parts>\w+) -->(?P<text>\n.*?)<!-- end -->\n"),  # paragraphs
    re.compile(r"(?s)<!-- with (?P<parts>\w+) -->(?P<text>.*?)<!-- end -->"),  # a part of a paragraph
    re.compile(r"(?sm)^(?P<text>## (?P<parts>[^\n]*).*?)(?=^## |\Z)"),  # a section
    re.compile(r"(?m)^(?P<text>\|(?P<parts>.*)\n)"),  # a row
)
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
    page = only_parts(page, parts)
    for pattern, replacement in REPLACEMENTS:
        page = re.sub(pattern, replacement, page)
    return LINK.sub(lambda link: link[0] if link["page"] in pages else link["text"], page)


def only_parts(page: str, parts: Collection[str]) -> str:
    """Return a page without the passages about other parts."""
    for passage in PASSAGES:
        page = passage.sub(lambda found: found["text"] if set(PART.findall(found["parts"])) <= set(parts) else "", page)
    return page.rstrip() + "\n"
