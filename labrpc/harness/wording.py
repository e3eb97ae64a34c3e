"""Shorten values, and count and list things, for the messages of failures."""

from collections.abc import Callable, Iterable, Mapping

MAX_TEXT = 2000  # characters of a message, or of a line in the log
MAX_VALUE = 60  # characters of a value that is shown whole


def short_repr(value: object, show: Callable[[object], str] = repr) -> str:
    """Return a value as `show` writes it; of a long value, its beginning and its length."""
    text = value if isinstance(value, str) else show(value)
    if len(text) > MAX_VALUE:
        text = f"{text[:20]}... of {len(text)} characters"
    return show(text) if isinstance(value, str) else text


def short_end(text: str) -> str:
    """Return the repr of a text that grows at its end; of a long one, its end and its length."""
    return repr(text) if len(text) <= MAX_VALUE else f"...{text[-MAX_VALUE:]!r} of {len(text)} characters"


def counted(number: int, noun: str, plural: str = "") -> str:
    """Count things: "1 trial", "20 trials", or with a `plural` "2 entries"."""
    return f"1 {noun}" if number == 1 else f"{number} {plural or noun + 's'}"


def joined(words: Iterable[object], last_word: str = "and") -> str:
    """Join all words as a sentence does: "a", "a and b", "a, b and c". "" for none."""
    *most, last = [str(word) for word in words] or [""]
    return f"{', '.join(most)} {last_word} {last}" if most else last


def named_servers(servers: Iterable[int]) -> str:
    """Name servers in a sentence: "server 0", or "servers 0, 1 and 2"."""
    in_order = sorted(servers)
    return f"{'server' if len(in_order) == 1 else 'servers'} {joined(in_order)}"


def by_servers(descriptions: Mapping[int, str]) -> dict[str, str]:
    """Name the servers that share each description: {"term 2": "servers 0 and 1", "term 3": "server 2"}."""
    servers: dict[str, list[int]] = {}
    for server, description in descriptions.items():
        servers.setdefault(description, []).append(server)
    return {description: named_servers(numbers) for description, numbers in servers.items()}
