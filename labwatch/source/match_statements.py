"""Rewrite each `match` as an `if` with its `elif`s, so that the index and its users know only one kind of branch.

    match self.role:                    self.role
        case "idle" if late: A          if self.role == "idle" and late: A
        case Vote(term): B              elif matches(self.role, Vote(term)): B
        case _: C                       else: C

Each `if` has the line of its case. The result is only read, and never executed.
"""

import ast
import copy

from labwatch.stacks.source_files import SourceFile


def without_match(file: SourceFile) -> SourceFile:
    if not any(isinstance(node, ast.Match) for node in file.nodes):
        return file
    return SourceFile(_Rewriter().visit(copy.deepcopy(file.tree)))


def matches_all(pattern: ast.pattern) -> bool:
    """Whether a pattern takes every subject: `_` or a name, also before `as` or as an alternative."""
    if isinstance(pattern, ast.MatchOr):
        return any(map(matches_all, pattern.patterns))
    if isinstance(pattern, ast.MatchAs):
        return pattern.pattern is None or matches_all(pattern.pattern)
    return False


class _Rewriter(ast.NodeTransformer):
    def visit_Match(self, node: ast.Match) -> list[ast.stmt]:
        self.generic_visit(node)
        rest: list[ast.stmt] = []
        for case in reversed(node.cases):
            test = _test_of(case, copy.deepcopy(node.subject))
            rest = [ast.copy_location(ast.If(test, case.body, rest), case.pattern)] if test else case.body
        return [ast.fix_missing_locations(each) for each in (ast.copy_location(ast.Expr(node.subject), node), *rest)]


def _test_of(case: ast.match_case, subject: ast.expr) -> ast.expr | None:
    """Return the condition of a case, or None if the case takes every subject."""
    if matches_all(case.pattern):
        return case.guard
    test: ast.expr
    if isinstance(case.pattern, ast.MatchValue):
        test = ast.Compare(subject, [ast.Eq()], [case.pattern.value])
    else:
        test = ast.Call(ast.Name("matches", ast.Load()), [subject, ast.Name(ast.unparse(case.pattern), ast.Load())], [])
    return ast.BoolOp(ast.And(), [test, case.guard]) if case.guard else test
