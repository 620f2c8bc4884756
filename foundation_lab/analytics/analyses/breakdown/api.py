"""`lab.breakdown`, which splits end-to-end latency by stage."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import Any

from foundation_lab.analytics.analyses.breakdown import stages
from foundation_lab.analytics.inputs.runs import Runs, Sweep
from foundation_lab.analytics.toolkit import (
    Analysis,
    DataPath,
    Moment,
    Query,
    as_names,
    explains_keywords,
    opens_paths,
    survey_of,
)
from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.recording.events import Events


@explains_keywords
@opens_paths
def breakdown(
    run: Events | Runs[Any] | Sweep | DataPath,
    *,
    stream: str | Sequence[str] | None = None,
    by: str | Sequence[str] | None = None,
    start: Moment | None = None,
    end: Moment | None = None,
) -> Analysis:
    """Break down end-to-end latency by stage, into waiting time and service time.

    The analysis covers *journeys*. A journey is a request together with all the work that it
    caused. In a SimPy model, it covers the declared spans and the processes instead. The time is
    attributed to the stages on its critical path without overlap, so the parts add up to its
    duration. A caveat names any stage whose waiting and service cannot be separated. `lab.plot`
    draws the result as stacked bars.

    In the recording of an application, a journey is an outermost span, and the stages are the self
    times of the spans within it. Of concurrent spans, the one that ended last counts. A span that
    outlives a successful parent does not. The phase is always ``service``, so give a wait its own
    span to see it separately.

    Args:
        run: A recording of a simulation or an application, a dict of them, sweep results, or
            the path of a saved run.
        stream: Clients, SimPy processes or spans to include. Defaults to all, slowest first.
        by: Attributes of the requests to split each stream by, such as ``tenant``.
        start: Include only journeys that started at or after this time, such as ``120`` (seconds)
            or ``"2m"``.
        end: Include only journeys that started before this time.

    Returns:
        An `Analysis` whose frame has the columns `stream`, `stage`, `phase` (``waiting`` or
        ``service``), `typical`, `typical_share`, `slowest` and `slowest_share`. `typical` is the
        mean time for successful journeys between p40 and p60, and `slowest` is the mean for the
        slowest 5%. For a sweep, values are averaged across seeds.

    Raises:
        ValueError: If a name is unknown or the run has no journeys. Imports never have any.
        TypeError: If `run` is a dataframe or contains only aggregates.

    Examples:
        >>> from foundation_lab import lab
        >>> stages = lab.breakdown(lab.run("food_delivery", until="5m"), stream="orders").frame
        >>> stages.sort("slowest")["stage", "phase"].row(-1)
        ('dispatch_jobs', 'waiting')

    Notes:
        **Sampling.** If a group has more than 250 journeys, its split is estimated from a
        stratified sample. Its total is exact.

        **Queues.** A message waits for a consumer during its `wait`. The result says how much of
        the slowest journeys' waiting lies before or between those waits, such as a visibility
        timeout, if that is at least 5% of their time.

        **Agents.** A message counts only if it led to an awaited reply or ended a session or the
        journey, so a quorum's slowest replica does not. Time in a mailbox is waiting for that
        agent, and queueing in a handler's call is waiting for that service. Transit and handling
        are service, and an unanswered request is waiting until the next try. Both are listed under
        the protocol, or under the agent if there is no session. When a timer ends a session, as in
        an auction, the timer's whole duration is waiting, since faster agents would not shorten it.

        **Spans.** Pass `stream` to break down an inner span. A child that outlives a failed parent
        counts until the parent ends. All levels of a recursion form one stage. A span in another
        thread is a child only if that thread has the caller's context, and an event with a
        `duration` is never a stage.

        **SimPy.** A process or span is followed into the processes that it awaits, but not through
        stores. Resources that are created under one name after time 0 share a stage.
    """
    if isinstance(run, Aggregates):
        raise TypeError(
            "A breakdown requires recorded events, which lab.aggregate does not keep. Use lab.run "
            "instead."
        )
    examine = partial(stages.examine, names=as_names(stream))
    query = Query(by=as_names(by), start=start, end=end)
    return stages.conclude(survey_of("breakdown", run, query, examine))
