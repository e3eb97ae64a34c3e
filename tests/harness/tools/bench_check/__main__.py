"""Measure what `pytest --check` finds. Run it on an otherwise idle machine.

    python -m tests.harness.tools.bench_check lists    # how many of a Raft's rare mistakes one check lists
    python -m tests.harness.tools.bench_check kinds    # what each kind of run finds in the same time
    python -m tests.harness.tools.bench_check first    # how soon a whole check lists a mistake

Without a command, it runs `lists`. Tune the check with `kinds`, and judge the result
with `first --set-aside`.
"""

import argparse
import sys

from . import first_finding, kinds, lists


def main() -> None:
    raw = argparse.RawDescriptionHelpFormatter
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=raw)
    commands = parser.add_subparsers(required=True)
    for name, module in {"lists": lists, "kinds": kinds, "first": first_finding}.items():
        command = commands.add_parser(name, description=module.__doc__, formatter_class=raw)
        command.add_argument("--seed", type=int, default=1, help="the seed of each run (default: 1)")
        command.set_defaults(run=module.run)
        module.add_arguments(command)
    arguments = sys.argv[1:]
    if not arguments or arguments[0] not in (*commands.choices, "-h", "--help"):
        arguments = ["lists", *arguments]
    options = parser.parse_args(arguments)
    options.run(options)


if __name__ == "__main__":
    main()
