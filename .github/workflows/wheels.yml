# Builds the files of a release, and keeps them as artifacts of the run. Nothing is published.
name: Wheels

on:
  push:
    tags: ["v*"]
  pull_request:
    paths:
      - .github/workflows/wheels.yml
      - foundation_lab/_core/**
      - hatch_build.py
      - pyproject.toml
  workflow_dispatch:

permissions:
  contents: read

jobs:
  compiled:
    name: Compiled wheels on ${{ matrix.runner }}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-latest, ubuntu-24.04-arm, macos-latest, windows-latest]
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: pypa/cibuildwheel@v4.2.0  # pyproject.toml says which wheels it builds and how it tests them
      - uses: actions/upload-artifact@v7
        with:
          name: wheels-${{ matrix.runner }}
          path: wheelhouse/*.whl
          if-no-files-found: error

  pure:
    name: Source distribution and pure-Python wheel
    runs-on: ubuntu-latest
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version: "3.11"
      - run: python -m pip install --constraint constraints.txt uv
      - run: uv build
        env:
          FOUNDATION_LAB_PURE: "1"
      - uses: actions/upload-artifact@v7
        with:
          name: sources-and-pure-wheel
          path: dist/*
          if-no-files-found: error
