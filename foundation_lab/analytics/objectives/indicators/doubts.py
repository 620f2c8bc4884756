"""The caveats on objectives whose limit, outcomes or custom services may be misread."""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.analytics.objectives.indicators.subjects import Unmeasurable, stream_of
from foundation_lab.errors import UnknownName
from foundation_lab.prose import code
from foundation_lab.recording.declared_outcomes.cautions import cautions_on_failures
from foundation_lab.recording.objectives import names
from foundation_lab.recording.work import kinds
from foundation_lab.recording.work.custom_services import doubtful_utilisations
from foundation_lab.telemetry.events.simpy import is_simpy_model

if TYPE_CHECKING:
    from foundation_lab.prose import Note
    from foundation_lab.recording.events import Events
    from foundation_lab.recording.objectives.declaring import Objective


def doubt_on(run: Events, objective: Objective) -> Note | None:
    """Return the first reason to distrust the value of an objective."""
    if names.is_of_resources(objective.key):
        return doubtful_utilisations(run.facts).get(objective.client)
    if objective.key in names.OF_PROCESSES or not cautions_on_failures(run):
        return None
    try:
        work, _ = stream_of(run, objective)
    except (UnknownName, Unmeasurable):  # the verdict says so
        return None
    return next(iter(cautions_on_failures(run, [work.kind.name])), None)


def on_limits_beyond_the_run(run: Events, objectives: list[Objective]) -> list[str]:
    """Flag a latency limit that is longer than the run, such as 500 meant as milliseconds."""
    length = run.horizon[1] - run.horizon[0]
    plain = (each for each in objectives if not each.has_units)
    limits = [each.at_most for each in plain if names.quantile_of(each.key) is not None]
    longest = max((limit for limit in limits if limit is not None), default=0)
    if longest <= length or is_simpy_model(run.counts):  # SimPy time has no unit
        return []
    return [on_limit_in_seconds(longest)]


def on_limit_in_seconds(limit: float) -> str:
    """Return the caution on a latency limit that is longer than the run."""
    return (
        f"the latency limit of {limit:g} s is longer than the run; plain numbers are "
        f'seconds, so write `"{limit:g}ms"` for milliseconds'
    )


def on_unnamed_work(run: Events, objectives: list[Objective]) -> list[str]:
    """Say what an objective without a stream covers, in a run without clients."""
    unnamed = next((objective for objective in objectives if not objective.client), None)
    if unnamed is None or kinds.has_clients(run) or len(kinds.work_of(run)) <= 1:
        return []
    try:
        kind = stream_of(run, unnamed).work.kind
    except UnknownName:
        return []
    return [f"objectives that name no stream cover only {code(kind.name)}"]
