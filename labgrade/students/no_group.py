"""The words that people and platforms write into the column Group for a student who has no group."""

import re

from labgrade.base.spelling import words

FILLERS = {"group", "groups", "team", "partner", "gruppe", "groupe", "grupo", "work", "works", "working", "yet"}
NO_GROUP = re.compile(
    "0|na|nan|null|nil|none|no|false|tba|tbd|unknown|unassigned|ungrouped|notassigned|notapplicable|notina|"
    "solo|single|alone|self|individual|individually|independent|"
    "default|standardgruppe|notamemberofany|memberofmorethanone.*|"  # Moodle's
    "keine?r?|ohne|allein|einzeln?|einzelabgabe|einzelarbeit|aucune?|sans|seule?|individuel|"
    "ninguno|sin|nenhum|sem|nessuno|geen"
)


def means_no_group(cell: str) -> bool:
    """Whether a cell is "N/A", "none", "works alone", "-1" or the like, or has no letter or digit."""
    telling = "".join(word for word in words(cell) if word not in FILLERS)
    return cell == "-1" or not words(cell) or bool(NO_GROUP.fullmatch(telling))
