name: Grade
on: [push, workflow_dispatch]
concurrency: # a newer push cancels the run for an older one
  group: grade-${{ github.ref }}
  cancel-in-progress: true
permissions:
  contents: read
jobs:
  grade:
    runs-on: ubuntu-24.04 # a fixed image, which does not change during a course
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version: "@PYTHON@"
      - run: python -m pip install -q -e .
      - run: python .github/grade.py
