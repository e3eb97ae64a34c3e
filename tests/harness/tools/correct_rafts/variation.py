"""A change that keeps the plain Raft correct, and the files of a Raft with several such changes."""

import re
import textwrap
from collections.abc import Callable, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field
from pathlib import Path

PLAIN = Path(__file__).with_name("plain_raft.py").read_text()
MAIN_FILE = "myraft.py"
END_OF_CLASS = "\n\ndef Make("


@dataclass(frozen=True, eq=False, repr=False)
class Variation:
    """A variation's parts. `files_of` applies each part of all variations before the next part."""

    name: str
    subject: str = ""  # a Raft has at most one variation of each subject
    _: KW_ONLY
    imports: str = ""
    top: str = ""  # code before the class Raft
    methods: str = ""  # each replaces the method with its name, or is added
    first: Mapping[str, str] = field(default_factory=dict)  # by method: code for its beginning
    last: Mapping[str, str] = field(default_factory=dict)  # by method: code for its end
    edits: Mapping[str, str] = field(default_factory=dict)  # new text for old text, which must occur
    patterns: Mapping[str, str] = field(default_factory=dict)  # arguments of re.sub, which need not match
    finish: Callable[[str], str] | None = None  # changes the whole source
    files: Mapping[str, str] = field(default_factory=dict)  # further modules, by file name
    hides_a_field: bool = False  # whether the lab may say that it finds no usual name
    doubt: str = ""  # the one of SIGNS_OF_DOUBTS (modes.py) that is true of this design
    library: str = ""  # a package that must be installed

    def __repr__(self) -> str:
        return self.name


def files_of(variations: Sequence[Variation]) -> dict[str, str]:
    """Return the sources of the Raft with these variations, by file name."""
    source = PLAIN
    for apply in (_add_definitions, _extend_methods, _edit, _substitute, _finish):
        for variation in variations:
            source = apply(source, variation)
    files = {MAIN_FILE: source}
    for variation in variations:
        files |= {name: _block(code, 0) for name, code in variation.files.items()}
    return files


def write_raft(folder: Path, variations: Sequence[Variation]) -> Path:
    """Write the Raft with these variations, and return its main file."""
    folder.mkdir(parents=True, exist_ok=True)
    for name, source in files_of(variations).items():
        (folder / name).write_text(source)
    return folder / MAIN_FILE


def _add_definitions(source: str, variation: Variation) -> str:
    if variation.imports:
        source = source.replace("import labgob\n", f"{_block(variation.imports, 0)}import labgob\n")
    if variation.top:
        source = source.replace("class Raft:\n", f"{_block(variation.top, 0)}\n\nclass Raft:\n")
    if variation.methods:
        for code in textwrap.dedent(variation.methods).strip().split("\n\n"):
            source = _put_method(source, _block(code, 1))
    return source


def _put_method(source: str, code: str) -> str:
    name = re.findall(r"def (\w+)", code)[0]
    if f"    def {name}(" not in PLAIN:
        return source.replace(END_OF_CLASS, f"\n{code}{END_OF_CLASS}")
    start, end = _find_method(source, name).span()
    return source[:start] + code + source[end:]


def _extend_methods(source: str, variation: Variation) -> str:
    for name, code in variation.first.items():
        start = _find_method(source, name).start("body")
        source = source[:start] + _block(code, 2) + source[start:]
    for name, code in variation.last.items():
        end = _find_method(source, name).end("body")
        source = source[:end] + _block(code, 2) + source[end:]
    return source


def _edit(source: str, variation: Variation) -> str:
    for old, new in variation.edits.items():
        if old not in source:
            raise LookupError(f"{variation.name}: the Raft has no {old!r}")
        source = source.replace(old, new)
    return source


def _substitute(source: str, variation: Variation) -> str:
    for pattern, replacement in variation.patterns.items():
        source = re.sub(pattern, replacement, source)
    return source


def _finish(source: str, variation: Variation) -> str:
    return variation.finish(source) if variation.finish else source


def _find_method(source: str, name: str) -> re.Match[str]:
    """Find a method of the class Raft. A method ends at the first empty line."""
    method = re.compile(rf"    def {name}\(.*\n(?P<body>(.+\n)+)").search(source, source.index("class Raft:"))
    if method is None:
        raise LookupError(f"the Raft has no method {name}")
    return method


def _block(code: str, depth: int) -> str:
    return textwrap.indent(textwrap.dedent(code).strip("\n"), "    " * depth) + "\n"
