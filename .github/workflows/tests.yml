# All test suites, on each system with the oldest and the newest Python.
name: Tests

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  tests:
    name: Python ${{ matrix.python }} on ${{ matrix.system }}
    runs-on: ${{ matrix.system }}-latest
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        system: [ubuntu, macos, windows]
        python: ["3.11", "3.14"]
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version: ${{ matrix.python }}
      - run: python -m pip install --constraint constraints.txt uv
      - run: uv venv --python python
      - run: uv pip install --constraints constraints.txt --editable ".[dev]"
      - name: Check that the core was compiled
        run: uv run --no-project python -c "from foundation_lab import _core; assert _core.IS_COMPILED, _core.DESCRIPTION"
      - run: uv run --no-project pytest -n auto

  static:
    name: Format, lint, types and the manual
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version: "3.11"
      - run: make setup static docs
