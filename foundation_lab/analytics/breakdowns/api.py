"""The latency breakdown as `lab` offers it."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import Any

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.analytics.breakdowns import stages
from foundation_lab.analytics.explore.dispatch import study_of
from foundation_lab.analytics.explore.result import Analysis
from foundation_lab.analytics.explore.source import Query
from foundation_lab.analytics.runs import Runs, Sweep
from foundation_lab.clock import Moment
from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.recording.recording import Recording


@explains_keywords
def breakdown(
    run: Recording | Runs[Any] | Sweep,
    *,
    stream: str | Sequence[str] | None = None,
    start: Moment | None = None,
    end: Moment | None = None,
) -> Analysis:
    """Return where end-to-end latency is spent: by stage, split into waiting and service.

    A *journey* is a request with all the work that it caused, or an entity's time in a SimPy model.
    Each moment of a journey counts for exactly one stage on its critical path, so the parts add up
    to its duration. `lab.plot` draws the result as stacked bars.

    Args:
        run: A simulated run, a dict of runs, or the results of `lab.sweep`.
        stream: The clients or SimPy entities to show; by default all, the slowest first.
        start: Keep the journeys that started at this time or later: ``120`` or ``"2m"``.
        end: Keep the journeys that started before this time.

    Returns:
        A result with the columns `stream`, `stage`, `phase` (``waiting`` or ``service``),
        `typical`, `typical_share`, `slowest` and `slowest_share`. The times are means over
        successful journeys: `typical` over those from p40 to p60, and `slowest` over the top 5 %.
        A sweep averages its seeds.

    Raises:
        ValueError: A name is unknown, or the run has no journeys, as an import does not.
        TypeError: The argument is a dataframe, or the aggregates of a run.

    Examples:
        >>> from foundation_lab import lab
        >>> stages = lab.breakdown(lab.run("food_delivery", until="5m"), stream="orders").frame
        >>> stages.sort("slowest")["stage", "phase"].row(-1)
        ('dispatch_jobs', 'waiting')
    """
    if isinstance(run, Aggregates):
        raise TypeError("a breakdown needs the events of a run; use lab.run, not lab.aggregate")
    names = (stream,) if isinstance(stream, str) else tuple(stream or ())
    examine = partial(stages.examine, names=names)
    return stages.conclude(study_of(run, Query(start=start, end=end), examine))
