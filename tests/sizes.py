"""The size of property tests: a fifth of their examples, or all with ``pytest --thorough``."""

from __future__ import annotations

from hypothesis import settings

thorough = False
"""Whether the full size applies; `selection.py` sets it before tests are collected."""


def examples(number: int) -> settings:
    """Return the settings of a test that has `number` examples in a thorough run."""
    return settings(max_examples=scaled(number))


def scaled(number: int) -> int:
    """Return this run's share of a number of random cases."""
    return number if thorough else fifth(number)


def fifth(number: int) -> int:
    """Return a default run's share of this many cases."""
    return max(1, number // 5)
