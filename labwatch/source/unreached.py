"""Find lines that have never run, and where the threads have turned away from them."""

import ast

from labwatch.source.code import Code
from labwatch.source.index import Source
from labwatch.source.lines import Line


def last_reached(line: Line, source: Source, code: Code) -> Line | None:
    """Return the last line that has run on the way to a line, following its callers. The source needs a recording.

    This is the condition that no thread has passed, or else the last statement before the line or its call.
    """
    queue, seen = [line], {line.function}
    for unreached in queue:  # which grows meanwhile
        if source.has_run(unreached):  # it passes the function on, or has not returned from an earlier call
            return unreached
        if source.function_has_run(unreached):
            guards = [guard for guard, _ in code.guards(unreached) if source.has_run(guard)]
            executed = source.executed(ast.stmt, inside=source.functions_at(unreached)[0])
            return max(guards or (at for _, at in executed if at.number < unreached.number), default=None)
        for function in source.functions_at(unreached)[:1]:
            uses = source.piece_of(unreached).uses(function.name)
            queue += [use for use in uses if use.function not in seen]
            seen.update(use.function for use in uses)
    return None
