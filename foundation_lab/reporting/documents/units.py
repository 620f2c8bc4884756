"""The units of a sheet's columns."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.recording.objectives import names
from foundation_lab.reporting.sheet import on_clock
from foundation_lab.units.values import COUNT, NUMBER, PER_SECOND, SECONDS, SHARE

if TYPE_CHECKING:
    from foundation_lab.analytics.objectives.verdicts import Verdict

_OF_KIND: Final = {
    "seconds": SECONDS,
    "time": SECONDS,
    "rate": PER_SECOND,
    "share": SHARE,
    "count": COUNT,
}


def unit_of_kind(kind: str | None) -> str:
    """Return the unit for a kind of column or objective, such as ``seconds`` or ``rate``."""
    return _OF_KIND.get(kind or "", NUMBER)


def unit_of_name(metric: str) -> str:
    """Return the unit of a built-in metric, such as ``web.p99``."""
    return unit_of_kind(names.unit_of(names.split(metric)[1]))


def unit_of_verdict(verdict: Verdict) -> str:
    """Return the unit of an objective's limits and observed value."""
    return on_clock(unit_of_name(verdict.name), in_model_time=verdict.in_model_time is True)
