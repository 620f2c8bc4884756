"""The warm-up of a run: its events are kept, but its figures count only from a time on."""

from __future__ import annotations

import math
from copy import copy
from typing import TYPE_CHECKING, Any

import msgspec

from foundation_lab.experiments.harness.failures import UnusableModel
from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.recording.missing_data.cautions import ends_early
from foundation_lab.recording.recording import Recording
from foundation_lab.units.model_time import from_seconds, in_seconds, warn_if_warm_up_is_idle
from foundation_lab.units.quantities import seconds

if TYPE_CHECKING:
    from datetime import timedelta


def checked_warm_up(warm_up: float | str | timedelta | None) -> float | None:
    """Return the end of a warm-up as a number, or ``None`` if there is none."""
    end = 0.0 if warm_up is None else seconds(warm_up, "warm_up")
    if not 0 <= end < math.inf:
        raise ValueError(
            f"warm_up={warm_up!r} is invalid. Expected a non-negative duration, such as '30s'."
        )
    return end or None


def with_warm_up(result: Any, warm_up: float) -> Recording:
    """Return a copy of a recording whose figures count from a time on."""
    if isinstance(result, Aggregates):
        raise UnusableModel("warm_up needs individual events. Use keep='events' in the model.")
    if not isinstance(result, Recording):
        raise UnusableModel(
            "Cannot apply warm_up to numbers returned by a function. Return the simulation, or "
            "drop the early values inside the function."
        )
    if warm_up >= result.facts.until:
        given, end = (
            from_seconds(t, result.facts.time_unit) for t in (warm_up, result.facts.until)
        )
        raise UnusableModel(
            f"warm_up={given:g} covers the entire run, which ends at {end:g}. Use a shorter "
            "warm-up or a longer run."
        )
    warmed = copy(result)
    warmed.facts = msgspec.structs.replace(result.facts, warm_up=max(warm_up, result.facts.since))
    return warmed


def warmed_up(result: Any, warm_up: float | str | timedelta | None) -> Any:
    """Apply a warm-up as the user wrote it, but keep a run that Ctrl-C has ended during it."""
    if warm_up is None or not isinstance(result, Recording | Aggregates):
        return result
    facts = result.facts
    end = in_seconds(warm_up, "warm_up", facts.time_unit)
    warn_if_warm_up_is_idle(*(from_seconds(time, facts.time_unit) for time in (end, facts.since)))
    return result if ends_early(facts) and end >= facts.until else with_warm_up(result, end)
