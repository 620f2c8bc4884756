"""Functions of PromQL over vectors at the same instant."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any, Final

import numpy as np

from foundation_lab.alerting.promql.labels import Keys, labels_of
from foundation_lab.alerting.promql.vectors import Vector, merged
from foundation_lab.telemetry.promql.regex import expanded, pattern

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.alerting.promql.blocks import Flags, Floats
    from foundation_lab.alerting.promql.labels import Labels
    from foundation_lab.alerting.promql.vectors import Fail

VALUES: Final[dict[str, Callable[[Floats], Floats]]] = {
    "abs": np.abs,
    "acos": np.arccos,
    "acosh": np.arccosh,
    "asin": np.arcsin,
    "asinh": np.arcsinh,
    "atan": np.arctan,
    "atanh": np.arctanh,
    "ceil": np.ceil,
    "cos": np.cos,
    "cosh": np.cosh,
    "deg": lambda values: values * 180 / math.pi,
    "exp": np.exp,
    "floor": np.floor,
    "ln": np.log,
    "log10": np.log10,
    "log2": np.log2,
    "rad": lambda values: values * math.pi / 180,
    "sgn": np.sign,
    "sin": np.sin,
    "sinh": np.sinh,
    "sqrt": np.sqrt,
    "tan": np.tan,
    "tanh": np.tanh,
}
"""Functions of single values."""

LIMITS: Final[dict[str, Callable[..., Floats]]] = {
    "clamp": lambda values, least, most: np.maximum(least, np.minimum(most, values)),
    "clamp_max": lambda values, most: np.minimum(most, values),
    "clamp_min": lambda values, least: np.maximum(least, values),
    "round": lambda values, nearest=1.0: np.floor(values * (1 / nearest) + 0.5) / (1 / nearest),
}
"""Functions of single values with numbers as further arguments."""


def _dates(values: Floats, unit: str) -> np.ndarray[Any, np.dtype[np.datetime64]]:
    """Return seconds as dates of a lower resolution."""
    known = np.where(np.isfinite(values), values, 0)
    return known.astype("datetime64[s]").astype(f"datetime64[{unit}]")


def _date(values: Floats, unit: str) -> Floats:
    return _dates(values, unit).astype(np.float64)


def _day(values: Floats, unit: str) -> Floats:
    """Return the day of the month or year, from 1."""
    begins = _dates(values, unit).astype("datetime64[D]").astype(np.float64)
    day: Floats = _date(values, "D") - begins + 1
    return day


def _month_length(values: Floats) -> Floats:
    month = _dates(values, "M")
    following = (month + np.timedelta64(1, "M")).astype("datetime64[D]")
    length: Floats = (following - month.astype("datetime64[D]")).astype(np.float64)
    return length


DATES: Final[dict[str, Callable[[Floats], Floats]]] = {
    "day_of_month": lambda values: _day(values, "M"),
    "day_of_week": lambda values: (_date(values, "D") + 4) % 7,
    "day_of_year": lambda values: _day(values, "Y"),
    "days_in_month": _month_length,
    "hour": lambda values: _date(values, "h") % 24,
    "minute": lambda values: _date(values, "m") % 60,
    "month": lambda values: _date(values, "M") % 12 + 1,
    "year": lambda values: _date(values, "Y") + 1970,
}
"""Parts of a date in UTC; time 0 is the beginning of 1970."""


def scalar(vector: Vector) -> Floats:
    """Return the value of the only series at each tick; NaN if there are none or several."""
    value = np.where(vector.present, vector.values, 0.0).sum(axis=0)
    return np.where(vector.present.sum(axis=0) == 1, value, np.nan)


def absence(there: Flags, labels: Labels) -> Vector:
    """Return 1 at the ticks at which no series is there."""
    missing: Flags = np.logical_not(there.any(axis=0))[None]
    return Vector(Keys([labels]), np.ones(missing.shape), missing)


def relabelled(vector: Vector, texts: list[str], fail: Fail, version: int) -> Vector:
    """Return series with a label made from another one, by the arguments of ``label_replace``."""
    target, replacement, source, text = texts
    regex = pattern(text, dotall=version > 2)
    keys = []
    for labels in vector.keys:
        found = regex.fullmatch(dict(labels).get(source, ""))
        made = None if found is None else {**dict(labels), target: expanded(found, replacement)}
        keys.append(labels if made is None else labels_of(made))
    return merged(vector._replace(keys=Keys(keys)), fail)


def with_joined_label(
    vector: Vector, target: str, separator: str, sources: list[str], fail: Fail
) -> Vector:
    """Return series with a label made from the texts of others (``label_join``)."""
    keys = []
    for labels in vector.keys:
        values = dict(labels)
        joined = separator.join(values.get(source, "") for source in sources)
        keys.append(labels_of({**values, target: joined}))
    return merged(vector._replace(keys=Keys(keys)), fail)
