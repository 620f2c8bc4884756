"""Extracts a period as a separate recording, in which work keeps its outcome from the full run."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, cast

import polars as pl
from msgspec.structs import replace

from foundation_lab.recording import excerpt
from foundation_lab.recording.event_causes.request_attributes import is_described
from foundation_lab.recording.manifest.followed_work import FollowedWork, packed
from foundation_lab.recording.manifest.schema import WholeRun
from foundation_lab.recording.work.earlier import under_way_at
from foundation_lab.recording.work.estimates import estimates_in
from foundation_lab.recording.work.kinds import Work, has_clients, work_named, work_of
from foundation_lab.recording.work.period_filter import Interval, events_in
from foundation_lab.recording.work.rows import unread_queues
from foundation_lab.stream_metrics.items import ROUNDING, UNKNOWN, State

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.recording.events import AnyRun, Events
    from foundation_lab.recording.manifest.followed_work import Estimate, StateName


def period_between(run: AnyRun, start: float, end: float) -> AnyRun:
    """Implement `Recording.between` for times that lie within the run."""
    first, last = run.horizon
    earlier = under_way_at(run, start)
    if run.facts.files:  # finding all the work of an import would take as long as reading it
        period = excerpt.between(run, start, end)
        whole = run.facts.whole_run or WholeRun(last)
        period.facts = replace(period.facts, whole_run=replace(whole, earlier=earlier))
        return period

    interval = Interval(
        -math.inf if start <= first else start - ROUNDING,
        math.inf if end >= last - ROUNDING else end - ROUNDING,
    )
    period = excerpt.with_events(run, events_in(run, interval), start, min(end, last))
    kinds = tuple(work.kind.name for work in work_of(run))
    followed = tuple(each for work in work_of(run) for each in _followed(work, interval))
    whole = run.facts.whole_run or WholeRun(last, kinds, unread_queues(run), has_clients(run))
    period.facts = replace(
        period.facts,
        whole_run=replace(whole, earlier=earlier),
        followed=followed,
        estimates=tuple(_estimates(run, interval)),
    )
    return period


def _followed(work: Work, interval: Interval) -> Iterator[FollowedWork]:
    """Yield the full run's states of unfinished work, which a period alone cannot judge."""
    for (group,), own in _inside(work, interval).group_by("group", maintain_order=True):
        states = own.partition_by("state", as_dict=True)
        items = {
            cast("StateName", State(state).name): packed(rows["start", "final"].rows())
            for (state,), rows in states.items()
        }
        ids = tuple(pl.concat(states.values())["id"]) if is_described(work.recording) else ()
        since = work.open_work[group].standstill
        standstill = since if since is not None and since < interval.end else None
        yield FollowedWork(work.kind.name, group, items, standstill=standstill, ids=ids)


def _estimates(run: Events, interval: Interval) -> Iterator[Estimate]:
    """Yield the run's estimates that affect a period, recounted for that period."""
    for estimate in estimates_in(run):
        rows = _inside(work_named(run, estimate.kind), interval)
        states = (rows.filter(group=estimate.group) if estimate.group else rows)["state"]
        if len(states):
            unknown = int(states.is_in(UNKNOWN).sum())
            yield replace(estimate, in_flight=len(states), overdue=unknown)


def _inside(work: Work, interval: Interval) -> pl.DataFrame:
    rows = work.final_states.with_columns(id=work.open_ids.fill_null(""))
    return rows.filter(interval.holds(rows["start"]))
