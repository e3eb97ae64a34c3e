"""The benchmark of the lab in virtual time. `python -m tests.harness.tools.bench_suite --help` shows the usage."""
