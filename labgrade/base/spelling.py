"""Names in a form that ignores accents, case and punctuation."""

import functools
import re
import unicodedata


@functools.cache
def words(text: str) -> tuple[str, ...]:
    """The words of a name without accents and case, so that "Bos, Björn" and "bjorn_bos" have the same."""
    plain = unicodedata.normalize("NFKD", text.casefold())
    if not plain.isascii():
        plain = "".join(c for c in plain if not unicodedata.combining(c))
    return tuple(re.findall(r"[^\W_]+", plain))


def letters(text: str) -> str:
    """The words of a name without spaces between them."""
    return "".join(words(text))
