"""Adds the values that a model function or `measure` returned to the outcome of a run."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping
from datetime import timedelta
from numbers import Integral
from typing import TYPE_CHECKING, Any, Final

import msgspec
import numpy as np
import polars as pl

from foundation_lab.analytics.results.captions import about_of
from foundation_lab.analytics.run_metrics.outcome import (
    BUILT_IN,
    LATENCY,
    RESULT,
    RUN_COLUMNS,
    Figure,
    Outcome,
)
from foundation_lab.recording.aggregates.sketch import Sample

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.recording.aggregates.sketch import Floats

_MOST_LABELS: Final = 100
"""A longer series is a sample, whose labels identify observations, such as patients."""


def add_values(outcome: Outcome, result: Any) -> None:
    """Add a number, a list of numbers, or several of them by name.

    Raises:
        TypeError: There is no value, or one has another type.
    """
    if result is None:
        raise TypeError(
            "The model function returned nothing. Return a number, a dict or the simulation. For a "
            "SimPy model, end the function with `return env`."
        )
    for name, value in _by_name(result).items():
        heading = RESULT + name if name in RUN_COLUMNS else str(name)
        if heading not in outcome.measured:
            outcome.measured += (heading,)
            if heading in outcome.figures:
                outcome.figures[BUILT_IN + heading] = outcome.figures[heading]
        _add_value(outcome, heading, value)


def collisions(outcome: Outcome) -> Iterator[str]:
    """Yield a sentence on each measured value that has the name of something else."""
    columns = outcome.columns
    for name in outcome.measured:
        if name.startswith(RESULT) and (column := name.removeprefix(RESULT)) in RUN_COLUMNS:
            yield (
                f"The custom metric {column!r} was renamed to {name!r}, because that column name "
                "is reserved."
            )
        elif BUILT_IN + name in columns:
            yield (
                f"The custom metric {name!r} replaces the built-in one, which is now "
                f"{BUILT_IN + name!r}."
            )
        elif name in outcome.samples and f"{name}.{LATENCY}" in outcome.samples:
            yield (
                f"The custom metric {name!r} has the same name as a client, so metrics such as "
                f"'{name}.p99' refer to that client's latency."
            )


def lists_in(result: object) -> dict[str, Floats]:
    """Return the lists of numbers among a function's results, by the names of their samples."""
    return {
        RESULT + name if name in RUN_COLUMNS else str(name): np.asarray(value, dtype=np.float64)
        for name, value in _by_name(result).items()
        if isinstance(value, Iterable) and np.ndim(value) == 1  # type: ignore[arg-type]
    }


def _by_name(result: Any) -> Mapping[Any, Any]:
    """Return a function's results by name; those of an inner row get names such as ``wait.icu``."""
    row = _row(result)
    # The mean of a row of a frame would mix its columns. Such a series has its number as its name.
    if row and _is_sample(result) and not isinstance(result.name, Integral):
        return {"value": result} | row
    named = result._asdict() if hasattr(result, "_asdict") else row or result
    if not isinstance(named, Mapping):
        return {"value": result}
    found = {}
    for name, value in named.items():
        row = _row(value)
        if not row or _is_sample(value):
            found[name] = value
        found |= {f"{name}.{label}": figure for label, figure in row.items()}
    return found | {name: named[name] for name in found if name in named}


def _is_sample(labelled: Any) -> bool:
    """Return whether a row is a series of numbers, such as the waits of a hospital's wards."""
    return np.ndim(labelled) == 1 and labelled.dtype.kind in "biuf"


def _row(value: Any) -> dict[str, Any]:
    """Return the values of a frame of one row, a series with labels or a NumPy record by name."""
    if isinstance(value, pl.DataFrame):
        return value.row(0, named=True) if len(value) == 1 else {}
    if isinstance(value, np.void | np.ndarray) and value.dtype.names and value.size == 1:
        return dict(zip(value.dtype.names, value.item(), strict=True))
    if not hasattr(value, "iloc"):  # this finds the classes of pandas without its slow import
        return {}
    if value.ndim > 1:
        rows = value.to_dict("records") if len(value) == 1 else [{}]
        return {_dotted(label): figure for label, figure in rows[0].items()}
    if len(value) > _MOST_LABELS or not value.index.is_unique:
        return {}
    row = value.to_dict()
    parts = (part for label in row for part in (label if type(label) is tuple else [label]))
    has_labels = any(isinstance(part, str) for part in parts)
    return {_dotted(label): figure for label, figure in row.items()} if has_labels else {}


def _dotted(label: object) -> str:
    return ".".join(map(str, label)) if isinstance(label, tuple) else str(label)


def _add_value(outcome: Outcome, name: str, value: Any) -> None:
    if isinstance(value, timedelta):
        value = value.total_seconds()
    elif isinstance(value, np.generic):
        value = value.item()
    if isinstance(value, Figure):
        is_nan = isinstance(value, float) and math.isnan(value)
        outcome.figures[name] = None if is_nan else msgspec.to_builtins(value)
    elif isinstance(value, Iterable) and np.ndim(value) == 1:  # type: ignore[arg-type]
        given = np.asarray(value, dtype=np.float64)
        values = given[~np.isnan(given)]
        outcome.figures[name] = float(values.mean()) if len(values) else None
        left_out = len(given) - len(values)
        is_taken = outcome.digest is not None and name in outcome.samples
        key = RESULT + name if is_taken else name
        outcome.samples[key] = msgspec.structs.replace(Sample.of(values), left_out=left_out)
    else:
        message = f"The result {name!r} has unsupported type {type(value).__name__}"
        remedy = "Return a number, a boolean, a string or a list of numbers"
        if about_of(value) is not None:
            remedy += ", or pass the sweep's results to the analysis"
        raise TypeError(f"{message}. {remedy}.")
