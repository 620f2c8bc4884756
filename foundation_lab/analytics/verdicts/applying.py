"""Applies objectives to a recording that already exists."""

from __future__ import annotations

import linecache
import re
from typing import TYPE_CHECKING

from foundation_lab.analytics.objectives.indicators.readings import UNKNOWN_UNIT, Meter
from foundation_lab.analytics.objectives.indicators.subjects import Unmeasurable
from foundation_lab.analytics.verdicts.single_run import verdict_on
from foundation_lab.errors import DoubtfulUserWarning, warn_without_failing
from foundation_lab.recording.excerpt import copy_of
from foundation_lab.recording.frames.time_units import has_unknown_unit
from foundation_lab.recording.objectives.declaring import Limits, declare
from foundation_lab.recording.objectives.stored import with_applied
from foundation_lab.recording.source_model import made_by, model_of
from foundation_lab.recording.work.checks import with_limits_on_checks
from foundation_lab.units.model_time import has_unit, with_unit

if TYPE_CHECKING:
    from types import FrameType

    from foundation_lab.recording.events import AnyRun, Events
    from foundation_lab.units.clock import Moment


def with_objectives(
    run: AnyRun,
    at_most: Limits | None,
    at_least: Limits | None,
    start: Moment | None,
    until: Moment | None,
) -> AnyRun:
    """Implement `Recording.with_objectives`."""
    period = _time(run, start, "start"), _time(run, until, "until")
    at_most, at_least = with_limits_on_checks(run, at_most, at_least)
    objectives = declare(at_most, at_least, *period, time_unit=run.facts.time_unit)
    judged = copy_of(run)
    judged.facts = with_applied(run.facts, objectives)
    meter = Meter(judged)
    for objective in objectives:  # a mistake is raised at the line that made it
        try:
            meter.read(objective)
        except Unmeasurable as error:
            raise ValueError(f"Cannot measure {objective.name!r}: {error}.") from None
    model = model_of(run)
    return judged if model is None else made_by(model, judged)


def warn_if_asserted(run: Events, caller: FrameType) -> None:
    """Warn if the caller asserts a recording that misses an objective; ``if run:`` is harmless."""
    line = linecache.getline(caller.f_code.co_filename, caller.f_lineno)
    if re.search(r"(^|[:;])\s*assert\b", line) and verdict_on(run).fails:
        warn_without_failing(
            "An objective was not met, but a recording with events is always truthy. Use "
            "`assert lab.gate(run)` instead.",
            DoubtfulUserWarning,
        )


def _time(run: Events, moment: Moment | None, argument: str) -> float | None:
    if moment is None:
        return None
    time = run.clock.seconds(with_unit(moment, run.facts.time_unit), argument)
    if has_unknown_unit(run) and has_unit(moment):
        raise ValueError(f"Cannot use {argument}={moment!r}: {UNKNOWN_UNIT}.")
    return time
