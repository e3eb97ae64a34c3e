"""The facts about a student's Python file that parsing reveals. Nothing is executed."""

import ast
import functools
import hashlib
import symtable
import sys
from dataclasses import dataclass
from typing import Any, NamedTuple, cast

from labrun.solution.needed_files import statements_of
from labwatch.stacks.source_files import no_syntax_warnings
from labwatch.wording import shown


class Outline(NamedTuple):
    """A digest of a syntax tree without its names and texts. Comments and layout do not change it, either."""

    digest: str
    nodes: int


@dataclass(frozen=True)
class ParsedFile:
    """A Python file. If it has a problem, it has no tree."""

    problem: str = ""  # the rest of a sentence about the file: "is not valid in Python ..."
    tree: ast.Module | None = None
    defined: frozenset[str] = frozenset()  # the global names, by def, class or assignment

    @classmethod
    def of(cls, code: bytes) -> ParsedFile:
        if problem := encoding_problem(code):
            return cls(problem)
        try:
            with no_syntax_warnings():
                tree = ast.parse(code)
                symbols = symtable.symtable(cast(Any, code), "solution.py", "exec").get_symbols()  # it takes bytes, too
        except SyntaxError as e:
            line = f", line {e.lineno}" if e.lineno else ""
            version = "{}.{}".format(*sys.version_info)
            return cls(f"is not valid in Python {version}{line}: {shown(str(e.msg), 100)}")
        except (ValueError, RecursionError, MemoryError) as e:  # too many nested brackets
            return cls(f"cannot be read as Python: {shown(str(e), 100) or type(e).__name__}")
        return cls("", tree, frozenset(symbol.get_name() for symbol in symbols if symbol.is_assigned()))

    def has_function(self, name: str, parameters: int) -> bool:
        functions = [node for node in self.tree.body if isinstance(node, ast.FunctionDef)] if self.tree else []
        return any(f.name == name and len(f.args.posonlyargs) + len(f.args.args) == parameters for f in functions)

    @property
    def absolute_imports(self) -> set[str]:
        nodes = list(statements_of(self.tree)) if self.tree else []
        modules = {alias.name for node in nodes if isinstance(node, ast.Import) for alias in node.names}
        return modules | {n.module for n in nodes if isinstance(n, ast.ImportFrom) and n.module and not n.level}

    @functools.cached_property
    def outline(self) -> Outline:
        todo: list[ast.AST] = [self.tree] if self.tree else []
        whole, nodes = hashlib.sha256(), 0
        while todo:
            node = todo.pop()
            children = [child for child in ast.iter_child_nodes(node) if not _is_boilerplate(child)]
            number = node.value if isinstance(node, ast.Constant) and not isinstance(node.value, str | bytes) else ""
            whole.update(f"{type(node).__name__} {number} {len(children)}\n".encode())
            todo += children
            nodes += 1
        return Outline(whole.hexdigest(), nodes)

    @property
    def code_digest(self) -> str:
        """A digest of the outline and the names. Comments, layout and texts do not change it."""
        nodes = list(ast.walk(self.tree)) if self.tree else []
        names = [getattr(node, field, None) for node in nodes for field in ("id", "name", "attr", "arg")]
        return hashlib.sha256(" ".join([self.outline.digest, *filter(None, names)]).encode()).hexdigest()


@functools.lru_cache(maxsize=100)
def outline_of(code: bytes) -> Outline:
    """Return the outline of one of the lab's or the course's files, which each submission is compared with."""
    return ParsedFile.of(code).outline


def encoding_problem(code: bytes) -> str:
    """Say why Python refuses a file with NUL bytes, as the rest of a sentence about the file; "" if it has none."""
    if b"\0" not in code:
        return ""
    if code.startswith((b"\xff\xfe", b"\xfe\xff")) or code[:4].count(0) == 2:
        return "is saved as UTF-16: save it as UTF-8"
    line = code.partition(b"\0")[0].count(b"\n") + 1
    return f"has NUL bytes in line {line}, as a crash or a full disk leaves them: remove them, or restore the file"


def _is_boilerplate(node: ast.AST) -> bool:
    """Whether a node is one in which the skeletons of two releases differ, although no student has worked on them."""
    match node:
        case ast.Expr(ast.Constant()):  # a docstring
            return True
        case ast.ImportFrom("__future__"):  # until 2.0
            return True
        # The advice for an editor's Run button, which the first skeletons lack.
        case ast.If(ast.Compare(ast.Name("__name__")), [ast.Raise(ast.Call(ast.Name("SystemExit"), [ast.Constant()]))]):
            return True
    return False
