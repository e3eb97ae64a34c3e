"""Measure the processor time until `pytest --check` reports a mistake. It needs Linux.

    python -m tests.harness.tools.bench_check results.jsonl
    python -m tests.harness.tools.bench_check results.jsonl --beside CHECKOUT --also 2C:my_mistake.py

The mistakes are those in the galleries of both checkouts that one run of the tests usually misses, and the files of
--also. Each gets `pytest -m PART --check -n 2`. The figure covers all processes of the check, until it ends with a
failure. A warning or a wrong step counts from the moment at which Ctrl-C shows it. The check's clocks count processor
time (processor_clock.py), so it makes about the same plans on a busy machine as on two quiet cores.

The results file has a line for each check. A second run with the same file adds only the missing lines, and
repeats the checks that a lower cap has ended.
"""
