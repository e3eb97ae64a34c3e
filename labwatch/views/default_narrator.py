"""The narrator for a caller that names none, such as a program that draws the journal file of an earlier release."""

from __future__ import annotations

from typing import Any

from labwatch.views.narrator import Narrator, PlainNarrator


def narrator_for(protocol: str | None = None) -> type[Narrator[Any]]:
    """Return the narrator for the protocol in a journal's header. Earlier releases wrote none, and had only one."""
    from labwatch.released_names import ReleasedNarrator  # imports a lab

    return ReleasedNarrator if protocol in (None, ReleasedNarrator.protocol) else PlainNarrator
