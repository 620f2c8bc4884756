"""Leave the idle time of a connection out of the requests that HAProxy logs.

HAProxy's clock starts when it accepts a connection, or when the previous response on it ends.
Its manual ("Timing events") divides the time that follows:

    t         tr
    | Th | Ti | TR | Tw | Tc | Tr | Td |
    |----- Tq -----|
              |---------- Ta ----------|
    |--------------- Tt ---------------|

``Th`` is the handshake, ``Ti`` the idle time, and ``Tu`` is ``Tt`` without ``Ti``. A request begins
at ``tr`` and lasts ``Ta``. If a format lacks these two, other timers may give them.
"""

from __future__ import annotations

from typing import Final, NamedTuple

import polars as pl

from foundation_lab.formats.logs.layouts.variables import LineField

IDLE: Final = "idle_before_request"
"""The heading of the milliseconds from ``t`` to ``tr``."""

_IDLE_TIMES: Final = (
    {"Tt": 1, "Ta": -1},
    {"Th": 1, "Ti": 1},
    {"Tq": 1, "TR": -1},
    {"Tt": 1, "Tu": -1},  # without the handshake
    {"Ti": 1},  # likewise
    {"Tq": 1},  # with the time in which the headers arrive, which is usually one packet
)
"""The timers that add up to the time before a request, with their signs; the exact ones first."""

_OF_HTTP: Final = frozenset({"Ta", "Ti", "Tq", "TR", "Tr"})
"""Timers that a log of TCP lacks. There, a call is a whole connection."""

_ACTIVE: Final = LineField("active_time", role="duration", unit="ms", rank=1)
_INCLUDES_IDLE: Final = (
    "the duration is %Tt, which includes the idle time of a kept-alive connection before the "
    "request; log %Ta"
)
_STARTS_EARLY: Final = (
    "on a kept-alive connection, the start is too early by the idle time before the request; "
    "log %tr or %Ti"
)


class Correction(NamedTuple):
    """How to read a format without the idle time.

    Attributes:
        variables: The variables of the format, with corrected roles and remarks.
        columns: The columns to compute, by their headings.
        inputs: The fields from which they are computed.
    """

    variables: list[LineField]
    columns: dict[str, pl.Expr]
    inputs: tuple[str, ...] = ()


def without_idle_time(variables: list[LineField]) -> Correction:
    """Return the correction for a format. Formats of other servers need none."""
    timers = {each.timer: each for each in variables if each.timer and each.name}
    terms = next((each for each in _IDLE_TIMES if each.keys() <= timers.keys()), {})
    has_requests = any(each.role in {"outcome", "operation"} for each in variables)
    if not (terms or has_requests) and _OF_HTTP.isdisjoint(timers):
        return Correction(variables, {})
    # %tr has milliseconds, and the better rank. %trg and %trl have whole seconds, so they are read
    # only if the start cannot be computed from %t and the timers.
    is_computable = bool(terms) and "t" in timers
    has_own_date = "tr" in timers and (timers["tr"].rank < 0 or not is_computable)
    unused_date = "t" if has_own_date else "tr"
    variables = [
        each._replace(role="") if each.timer == unused_date else each for each in variables
    ]
    if not terms:
        remarks = {"t": _STARTS_EARLY, "Tt": _INCLUDES_IDLE}
        remarked = [
            each._replace(remark=remarks.get(each.timer, each.remark)) for each in variables
        ]
        return Correction(remarked, {})

    parts = [sign * _milliseconds(timers[timer]) for timer, sign in terms.items()]
    idle = sum(parts, pl.lit(0)).fill_null(0)
    columns, inputs = {}, set()
    if "t" in timers and not has_own_date:
        columns[IDLE] = idle
        inputs |= set(terms)
    if "Tt" in timers and timers.keys().isdisjoint(("Ta", "Tu")):
        active = (_milliseconds(timers["Tt"]) - idle).clip(0).cast(pl.String)
        is_lower_bound = pl.col(timers["Tt"].name).str.starts_with("+")
        columns[_ACTIVE.name] = pl.when(is_lower_bound).then("+" + active).otherwise(active)
        inputs |= {"Tt", *terms}
        variables.append(_ACTIVE)
    return Correction(variables, columns, tuple(timers[each].name for each in sorted(inputs)))


def _milliseconds(timer: LineField) -> pl.Expr:
    """Return the values of a timer; null for a phase that was not reached."""
    value = pl.col(timer.name).cast(pl.Int64, strict=False)
    return pl.when(value >= 0).then(value)
