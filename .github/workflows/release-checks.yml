# The release jobs of CONTRIBUTING.md. tests.yml already runs the default tests on the newest Python.
name: Release checks

on:
  workflow_dispatch:

permissions:
  contents: read

jobs:
  check:
    name: ${{ matrix.job }}
    runs-on: ubuntu-latest
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        job: [search, latest, coverage, floors-all, test-trials, verdicts]
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version: | # the last one is the default; `latest` uses the other
            3.15
            3.14
      - run: make setup
      - run: .ci/release ${{ matrix.job }}
