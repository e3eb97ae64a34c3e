# Runs the README's commands, the linters and the type checker. `.ci/run` checks much more.
name: README

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  lint:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - uses: actions/setup-node@v7
        with:
          node-version-file: .node-version
      - run: python -m pip install -c .ci/constraints.txt -e ".[dev]"
      - run: ruff check .
      - run: ruff format --check .
      - run: .ci/biome
      - run: mypy

  linux:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - name: Allow user namespaces, which Chromium's sandbox needs
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - name: Install the lab, and run the quick tests
        shell: bash
        run: |
          grep -A1 'sh set-up$' README.md | grep -F .venv >"$RUNNER_TEMP/commands"
          while read -r command; do
            bash -xc "$command" </dev/null
          done <"$RUNNER_TEMP/commands"

  students:
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - run: python -m pip install -e .
      - run: pytest -m 2A
      - run: cp raft/raft.py myraft.py
      - run: pytest -m 2A --raft myraft.py --sim
      - run: pytest -m 2A --raft myraft.py --check
