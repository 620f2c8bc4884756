"""Durations, numbers, texts and labels as PromQL writes them."""

from __future__ import annotations

import re
from typing import Final, TypeAlias

from foundation_lab.units import quantities

Duration: TypeAlias = str | float
"""A duration: seconds, or a text such as ``5m`` or ``1h30m``."""

METRIC_NAME: Final = re.compile(r"[a-zA-Z_:][a-zA-Z0-9_:]*")
"""The names of metrics that need no quotes."""

LABEL_NAME: Final = re.compile(r"[a-zA-Z_][a-zA-Z0-9_]*")
"""The names of labels."""

STRICT_DURATION: Final = re.compile(r"0|(\d+y)?(\d+w)?(\d+d)?(\d+h)?(\d+m)?(\d+s)?(\d+ms)?")
"""The durations in files of Prometheus and Alertmanager; `seconds` reads many more."""

_UNITS_MS: Final = {"d": 86_400_000, "h": 3_600_000, "m": 60_000, "s": 1000, "ms": 1}


def seconds(duration: Duration) -> float:
    """Return a duration in seconds.

    Raises:
        ValueError: The value is not a length of time for `units.quantities.as_seconds`.

    >>> seconds("1h30m"), seconds("500ms"), seconds(90)
    (5400.0, 0.5, 90.0)
    """
    return float(quantities.seconds(duration))


def duration_text(duration: float) -> str:
    """Return seconds as a duration of Prometheus, to the millisecond.

    >>> duration_text(5400), duration_text(-0.5), duration_text(0)
    ('1h30m', '-500ms', '0s')
    """
    left, text = abs(round(duration * 1000)), ""
    for unit, size in _UNITS_MS.items():
        # Prometheus has no fractions; a week or a year is written in days.
        if left >= size:
            text += f"{left // size}{unit}"
            left %= size
    return ("-" if duration < 0 else "") + (text or "0s")


def number_text(value: float) -> str:
    """Return a number as in PromQL.

    >>> number_text(10.0), number_text(0.1), number_text(float("inf"))
    ('10', '0.1', '+Inf')
    """
    if value != value:  # noqa: PLR0124  (only NaN differs from itself)
        return "NaN"
    if value in (float("inf"), float("-inf")):
        return "+Inf" if value > 0 else "-Inf"
    return str(int(value)) if value == int(value) and abs(value) < 1e15 else repr(float(value))


def quoted(text: str) -> str:
    r"""Return a text in double quotes, escaped as in PromQL.

    >>> print(quoted('a"b\\'))
    "a\"b\\"
    """
    escaped = text.replace("\\", r"\\").replace('"', r"\"").replace("\n", r"\n")
    return f'"{escaped}"'


def label_text(name: str) -> str:
    """Return the name of a label, in quotes if it needs them."""
    return name if LABEL_NAME.fullmatch(name) else quoted(name)


def is_label(name: str) -> bool:
    """Return whether a rule may write a label; Prometheus 3 allows the dots of OpenTelemetry."""
    return LABEL_NAME.fullmatch(name.replace(".", "_")) is not None
