"""The work that was under way when a period of a longer run began.

A period has only the events of the work that started in it. Its throughput also counts the earlier
work that ended in it, so it stores the ends of that work with its facts.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.recording import excerpt
from foundation_lab.recording.manifest.schema import EarlierWork
from foundation_lab.recording.missing_data.unknown_outcomes import HAS_FAILED
from foundation_lab.recording.work.kinds import REQUESTS, Work, work_named, work_of
from foundation_lab.stream_metrics.items import ROUNDING

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.recording.events import Events

_REQUEST: Final = "foundation.request.finished"


def earlier_than(work: Work) -> Sequence[EarlierWork] | None:
    """Return the work of a kind that began before its recording, or ``None`` if that is unknown."""
    run, kind = work.recording, work.kind.name
    facts, whole = run.facts, excerpt.whole_run(run)
    if facts.whole_run is None or (facts.is_simulated and facts.since <= 0):
        return ()
    if kind in facts.whole_run.earlier:
        return facts.whole_run.earlier[kind]
    if whole is run or facts.files:
        return None
    return _under_way(work_named(whole, kind), facts.since)  # derived work, such as journeys


def under_way_at(run: Events, time: float) -> dict[str, tuple[EarlierWork, ...]]:
    """Return the work that spans a time, for each kind of which that can be known."""
    if not run.facts.files:
        found = {work.kind.name: _under_way(work, time) for work in work_of(run)}
    elif _REQUEST in run.counts:  # finding all the work of an import would take too long
        spans = (pl.col("time") >= time) & (pl.col("time") - pl.col("duration") < time)
        rows = run.lazy().filter(spans, event=_REQUEST).select("sequence")
        sequences = rows.collect(engine="streaming").to_series().sort().to_numpy()
        requests = work_named(excerpt.of_events(run, sequences), REQUESTS.name)
        found = {REQUESTS.name: _under_way(requests, time)}
    else:
        found = {}
    return {kind: work for kind, work in found.items() if work is not None}


def _under_way(work: Work, time: float) -> tuple[EarlierWork, ...] | None:
    if (inherited := earlier_than(work)) is None:
        return None
    return (*_own(work, time - ROUNDING), *(_from(each, time - ROUNDING) for each in inherited))


def _own(work: Work, time: float) -> Iterator[EarlierWork]:
    end = pl.col("time")
    ended = work.timings.filter(end >= time, end - pl.col("duration").fill_null(0) < time)
    is_ok = ~HAS_FAILED
    groups = ended.group_by("group", maintain_order=True)
    for group, ok, failed in groups.agg(ok=end.filter(is_ok), failed=end.filter(~is_ok)).rows():
        yield EarlierWork(str(group), tuple(ok), tuple(failed))
    unfinished = work.final_states.filter(pl.col("start") < time)
    for group, count in unfinished.group_by("group", maintain_order=True).len().rows():
        yield EarlierWork(str(group), unfinished=count)


def _from(work: EarlierWork, time: float) -> EarlierWork:
    ok, failed = (tuple(end for end in own if end >= time) for own in (work.succeeded, work.failed))
    return EarlierWork(work.group, ok, failed, work.unfinished)
