"""The size of property tests: smaller in runs of the default tests."""

from __future__ import annotations

from hypothesis import settings

quick = False
"""Whether the smaller size applies; `conftest.py` sets it before tests are collected."""


def examples(number: int) -> settings:
    """Return the settings of a test with `number` examples, or a fifth of them in a quick run."""
    return settings(max_examples=scaled(number))


def scaled(number: int) -> int:
    """Return a number of random cases, or a fifth of it in a quick run."""
    return fifth(number) if quick else number


def fifth(number: int) -> int:
    """Return the size of a quick run's share of this many cases."""
    return max(1, number // 5)
