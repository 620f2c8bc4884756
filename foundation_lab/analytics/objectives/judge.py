"""Decides whether a figure of a run meets a limit, for objectives, `gate`, `find` and sweeps.

Work of unknown outcome gives a figure bounds. If p99 is at least 66 s, it misses a limit of 50 s,
and a limit of 80 s is undecided. A figure that is within its limit must also be supported by the
run, because latencies look best when the worst work is missing from them; see `objection`.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import Final, NamedTuple

from foundation_lab.analytics.streams.account import Client
from foundation_lab.analytics.streams.backlog import estimate_backlog
from foundation_lab.recording.manifest.schema import Defect
from foundation_lab.stream_metrics.items import DECIMALS
from foundation_lab.units.formatting import number_text, share_text
from foundation_lab.units.instants import equal
from foundation_lab.units.values import Bounds

LEAST_SUCCESS: Final = 0.1
"""The share of successful work below which its latency is undecided."""

NOTABLE_SHARE: Final = 0.1
"""The share of the work that a figure may leave out. The value is a convention; it is enough to
hide all work beyond the true p90."""

TOO_LONG: Final = "take too long for this run to judge"
"""The words for work whose outcome is unknown."""

UNSURE: Final = "some outcomes were not recorded"

_MAJORITY: Final = 0.5

_LAST_ARRIVALS: Final = 10
"""Fewer open pieces of work than this may simply have arrived together just before the end."""


class RunFigure(NamedTuple):
    """A figure of one run, with the facts that decide whether it can be trusted.

    Sweeps store the fields by position.

    Attributes:
        value: The figure, unless it is undefined or its bounds differ visibly.
        work: The work that it describes, or else the main work of the run, if it has any.
        defects: The bugs and violated rules of the run.
        plural: The word for several items of that work.
        is_success: Whether the figure counts the successes or the failures of that work.
        quantile: If it is a latency of that work, its quantile; 0 for the mean.
        journeys: If that work is journeys or SimPy entities, each stream that the figure includes.
        is_error_rate: Unused; version 0.10.0 stored it.
        obstacle: Why it is undecided whatever its value.
        bounds: Its range, if work of unknown outcome could change it at all.
        why_bounded: The reason for the bounds, unless that work merely takes too long.
    """

    value: float | None
    work: Client | None = None
    defects: Sequence[Defect] = ()
    plural: str = "requests"
    is_success: bool = False
    quantile: float | None = None
    journeys: Sequence[Client] = ()
    is_error_rate: bool = False
    obstacle: str | None = None
    bounds: Bounds | None = None
    why_bounded: str | None = None


class Judgement(NamedTuple):
    """Whether a limit is met, with the `RunFigure.value` or why that is undecided."""

    met: bool
    observed: float | None = None
    undecided: str | None = None


def judge(reading: RunFigure, at_least: float | None, at_most: float | None) -> Judgement:
    """Return whether a figure meets its limits.

    >>> judge(RunFigure(0.95), at_least=0.99, at_most=None)
    Judgement(met=False, observed=0.95, undecided=None)
    """
    reason = objection(reading, at_least, at_most)
    low, high = reading.bounds or (reading.value, reading.value)
    if low is None or high is None or reading.obstacle:
        return Judgement(met=False, undecided=reason or "no value")
    if reason is None or (
        _misses(low, high, at_least, at_most) and not _is_unrepresentative(reading)
    ):
        return Judgement(_meets(low, high, at_least, at_most), reading.value)
    return Judgement(met=False, undecided=reason)


def is_within(value: float, at_least: float | None, at_most: float | None) -> bool:
    """Return whether a value is within limits, apart from rounding."""

    def is_at(limit: float) -> bool:
        # Latencies are rounded, so a limit that was copied from a raw duration must be too.
        return math.isfinite(value) and (equal(value, limit) or value == round(limit, DECIMALS))

    is_enough = at_least is None or value > at_least or is_at(at_least)
    return is_enough and (at_most is None or value < at_most or is_at(at_most))


def objection(
    reading: RunFigure, at_least: float | None = None, at_most: float | None = None
) -> str | None:
    """Return why a figure does not show that a limit is met, although it may be within it."""
    work, plural = reading.work, reading.plural
    if reading.obstacle:
        return reading.obstacle
    if reading.defects:
        reasons = {"violation": "a rule was violated", "undecided": "a rule is undecided"}
        return reasons.get(reading.defects[0].kind, "the model has a defect")
    if work is not None and work.standstill is not None:
        return f"{plural} {stood_still(work.standstill)}"
    if reading.bounds is not None:
        terms = (*reading.bounds, at_least, at_most)
        if not (_meets(*terms) or _misses(*terms)):
            return reading.why_bounded or _why_bounded(work, plural)
    if work is None or not (reading.is_success or reading.quantile is not None):
        return None
    return _too_much_left_out(reading, work)


def stood_still(since: float) -> str:
    """Return the words for a standstill.

    >>> stood_still(60.04)
    'stopped finishing at 60 s'
    """
    return f"stopped finishing at {number_text(since)} s"


def is_more_than(share: float, count: int, work: Client) -> bool:
    """Return whether `count` exceeds a share of the started work, and is not just a last burst."""
    return count > share * work.started and count >= min(_LAST_ARRIVALS, work.started)


def _why_bounded(work: Client | None, plural: str) -> str:
    if work is not None and work.unsure:
        return UNSURE
    return f"{plural} {TOO_LONG}"


def _meets(low: float, high: float, at_least: float | None, at_most: float | None) -> bool:
    return is_within(low, at_least, at_most) and is_within(high, at_least, at_most)


def _misses(low: float, high: float, at_least: float | None, at_most: float | None) -> bool:
    return not (is_within(high, at_least, None) and is_within(low, None, at_most))


def _too_much_left_out(reading: RunFigure, work: Client) -> str | None:
    """Return an objection if a latency or a success rate describes too little of the work."""
    if not work.count:
        return f"no {reading.plural.removesuffix('s')} finished"
    if _hides_latency(reading, work, work.stuck) or is_more_than(_MAJORITY, work.cut_off, work):
        return f"too many {reading.plural} never ended"
    if any(_hides_latency(reading, work, _backlog_of(each)) for each in reading.journeys):
        return f"too many {reading.plural} were still in flight"
    if _is_unrepresentative(reading):
        success = _success_at_best(work)
        return f"only {share_text(success)} succeeded" if success else "none succeeded"
    return None


def _hides_latency(reading: RunFigure, work: Client, left_out: int) -> bool:
    """Return whether a latency may lie within work that is slower than any that ended."""
    if reading.quantile is None:
        return False
    return left_out > min(1 - reading.quantile, NOTABLE_SHARE) * (work.latency.count + left_out)


def _backlog_of(stream: Client) -> int:
    """Return the work that was cut off, if it had piled up. Otherwise it is as fast as any.

    A plain SimPy model is not followed beyond its end, so its backlog gives no bounds.
    """
    tolerated = NOTABLE_SHARE if estimate_backlog(stream).has_built_up else _MAJORITY
    return stream.cut_off if is_more_than(tolerated, stream.cut_off, stream) else 0


def _is_unrepresentative(reading: RunFigure) -> bool:
    """Return whether a latency describes only the small part of the work that succeeded."""
    success = None if reading.work is None else _success_at_best(reading.work)
    return reading.quantile is not None and success is not None and success < LEAST_SUCCESS


def _success_at_best(work: Client) -> float | None:
    """Return the success rate. If the input omits some failures, the known ones give its bound."""
    if not work.finished or (work.failed is not None and not work.unsure):
        return work.success
    return 1 - (work.error + work.timeout + work.rejected + work.cancelled) / work.finished
