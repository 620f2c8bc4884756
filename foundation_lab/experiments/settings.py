"""The settings of an experiment, and their columns in its tables."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Mapping, Sequence, Set as AbstractSet
from datetime import timedelta
from itertools import product
from os import PathLike, fspath
from typing import Any, Final, TypeAlias

import numpy as np
import polars as pl

Setting: TypeAlias = Mapping[str, Any]
"""Values by path in a scenario, or by argument of a function."""

Vary: TypeAlias = Mapping[str, Iterable[Any]] | Sequence[Setting]
"""The values of each name, which are combined in every way; or the settings themselves."""

VARIANT: Final = "variant"
"""The name under which a setting selects a variant of a scenario; ``None`` is the baseline."""


def grid(vary: Vary) -> list[Setting]:
    """Return all settings; the last name changes fastest.

    >>> grid({"size": [1, 2], "rate": [9]})
    [{'size': 1, 'rate': 9}, {'size': 2, 'rate': 9}]
    """
    if isinstance(vary, Mapping):
        lists = [listed(name, values) for name, values in vary.items()]
        return [dict(zip(vary, values, strict=True)) for values in product(*lists)]
    settings = listed("vary", vary)
    if not all(isinstance(each, Mapping) for each in settings):
        raise TypeError(f"vary={vary!r}; give names with their values, such as {{'size': [1, 2]}}")
    return [{name: scalar(value) for name, value in each.items()} for each in settings]


def listed(name: str, values: Iterable[Any]) -> list[Any]:
    """Return the values of an argument as a list.

    Raises:
        TypeError: They are a single value, or have no order.
        ValueError: There are none, or a number or text occurs twice.
    """
    if isinstance(values, str | Mapping | set | frozenset) or not isinstance(values, Iterable):
        raise TypeError(f"{name}={values!r}; give a list of values")
    found = [scalar(each) for each in values]
    if not found:
        raise ValueError(f"{name} has no values; give at least one")
    seen = set()
    for value in (each for each in found if isinstance(each, int | float | str | None)):
        if value in seen:
            raise ValueError(f"{name} has the value {value!r} twice; give each value once")
        seen.add(value)
    return found


def scalar(value: Any) -> Any:
    """Return a scalar of numpy as one of Python, and any other value unchanged."""
    return value.item() if isinstance(value, np.generic) else value


def as_yaml(value: Any) -> str:
    """Return a value as it is written in a scenario file."""
    return json.dumps(value, ensure_ascii=False, default=_as_data)


def as_text(value: Any) -> str:
    """Return a value as it is shown in tables, the same in every process."""
    value = (
        value if isinstance(value, int | float | dict | list | tuple | None) else _as_data(value)
    )
    return value if isinstance(value, str) else as_yaml(value)


def column(name: str, values: Sequence[Any]) -> pl.Series:
    """Return values as a column of flags, whole numbers or floats if possible, else of texts."""
    kinds = {type(each) for each in values if each is not None}
    if kinds == {bool}:
        return pl.Series(name, values, pl.Boolean)
    if kinds == {int} and all(each is None or -(2**63) <= each < 2**63 for each in values):
        return pl.Series(name, values, pl.Int64)
    if kinds <= {int, float} and (kinds or name != VARIANT):
        return pl.Series(name, [None if v is None else float(v) for v in values], pl.Float64)
    return pl.Series(name, [None if each is None else as_text(each) for each in values], pl.String)


def labels(settings: Sequence[Setting]) -> list[str]:
    """Return a short name for each setting; paths are shortened where they remain distinct.

    >>> labels([{"variant": None}, {"variant": "cached", "services.db.concurrency": 2}])
    ['baseline', 'cached, concurrency=2']
    """
    ends = {name: name.rpartition(".")[2] for setting in settings for name in setting}
    short = ends if len(set(ends.values())) == len(ends) else {name: name for name in ends}
    taken = any(as_text(setting.get(VARIANT)) == "baseline" for setting in settings)
    baseline = "baseline (no variant)" if taken else "baseline"

    def part(name: str, value: Any) -> str:
        if name != VARIANT:
            return f"{short[name]}={as_text(value)}"
        return baseline if value is None else as_text(value)

    return [", ".join(part(*each) for each in setting.items()) or baseline for setting in settings]


def _as_data(value: Any) -> Any:
    if isinstance(value, timedelta):
        return value.total_seconds()
    if isinstance(value, np.generic | np.ndarray):
        return value.tolist()
    if isinstance(value, str | PathLike):
        return fspath(value)
    if isinstance(value, AbstractSet):
        return sorted(map(as_text, value))
    return getattr(value, "__name__", None) or re.sub(r" at 0x[0-9a-fA-F]+", "", repr(value))
