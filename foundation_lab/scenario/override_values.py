"""Writes the Python values of overrides as the text of a scenario file or of ``--set``."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping, Sequence, Set as AbstractSet
from datetime import timedelta
from os import PathLike, fspath
from typing import Any, TypeAlias

from foundation_lab.distributions.from_scipy import is_scipy, scipy_text

Overrides: TypeAlias = Mapping[str, Any] | Sequence[str] | str | None
"""Changes to a scenario: values by path, or texts such as ``services.db.concurrency=8``."""


def override_texts(overrides: Overrides) -> list[str]:
    """Return changes to a scenario as they are written after ``--set``.

    >>> override_texts({"services.db.concurrency": 8, "name": "true"})
    ['services.db.concurrency=8', 'name="true"']
    """
    if isinstance(overrides, Mapping):
        return [f"{path}={as_yaml(value)}" for path, value in overrides.items()]
    return (
        [overrides] if isinstance(overrides, str) else list(() if overrides is None else overrides)
    )


def as_yaml(value: Any) -> str:
    """Return a value as it is written in a scenario file."""
    return json.dumps(value, ensure_ascii=False, default=_as_data)


def as_text(value: Any) -> str:
    """Return a value as it is shown in tables, the same in every process."""
    if not isinstance(value, int | float | dict | list | tuple | None):
        value = _as_data(value)
    return value if isinstance(value, str) else as_yaml(value)


def _as_data(value: Any) -> Any:
    import numpy as np  # noqa: PLC0415  (slow to import, and plain values do not get here)

    if isinstance(value, timedelta):
        return value.total_seconds()
    if isinstance(value, np.generic | np.ndarray):
        return value.tolist()
    if isinstance(value, str | PathLike):
        return fspath(value)
    if isinstance(value, AbstractSet):
        return sorted(map(as_text, value))
    if name := getattr(value, "__name__", None):
        return name
    text = scipy_text(value) if is_scipy(value) else repr(value)
    return re.sub(r" at 0x[0-9a-fA-F]+", "", text)  # addresses differ between processes
