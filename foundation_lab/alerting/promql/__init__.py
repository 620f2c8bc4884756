"""A PromQL evaluator with the semantics of Prometheus 3 or Prometheus 2.42.

Start with `parsing`, then read `evaluation`. The samples that it queries are kept in `store`.
"""

from __future__ import annotations

from typing import Final

PROMETHEUS: Final = 3
"""The major version of Prometheus whose results are calculated by default."""


def checked_version(prometheus: int) -> int:
    """Return a major version of Prometheus.

    Raises:
        ValueError: It is neither 2 nor 3.
    """
    if prometheus not in (2, 3):
        raise ValueError(
            f"prometheus must be the major version number, 2 or 3, got {prometheus!r}."
        )
    return int(prometheus)
