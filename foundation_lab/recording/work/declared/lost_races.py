"""Flags the journeys and spans that count as successful although they gave up on a timeout.

Only a wait in a queue that is given up is inferred to be a failure. This one is not::

    def request():
        yield env.process(work()) | env.timeout(1)  # `request` succeeds either way

`simulation.simpy_models.races` decides which races were lost, and this module whom they concern.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.formatting import count_text, share_text
from foundation_lab.presentation.prose import Note, code
from foundation_lab.recording.entities.arrays import Array, Timeline, integers, marked, spread
from foundation_lab.recording.entities.journeys import journeys
from foundation_lab.recording.entities.links import links_of
from foundation_lab.recording.entities.tables import (
    items_of,
    once_per_recording,
    processes_of,
    relations_of,
)
from foundation_lab.recording.work.custom_events import own_rows, own_work_of
from foundation_lab.recording.work.declared.entities import declared_work, leading_work
from foundation_lab.recording.work.declared.span_table import span_table

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording

_SET: Final = 'call `span.set(outcome="timeout")` when the timer wins'


@once_per_recording
def timed_out_journeys(run: Recording) -> dict[str, Note]:
    """Return a caveat for each kind of journey with timeouts whose outcome is not declared."""
    if not relations_of(run).lost_races:
        return {}
    rows = journeys(run).with_columns(is_ok=pl.col("outcome") == "ok")
    part, links = rows["part"].to_numpy(), links_of(run)
    is_lost = _lost_parts(run)
    has_lost, is_declared = (
        spread(marks, links.child, links.parent)[part]
        for marks in (is_lost, is_lost & _declared_parts(run))
    )
    counts = (
        rows.with_columns(has_lost=has_lost, is_declared=is_declared)
        .group_by("client", maintain_order=True)
        .agg((pl.col("has_lost") & pl.col("is_ok")).sum(), pl.sum("is_ok"), pl.any("is_declared"))
        .filter(pl.col("has_lost") > 0, ~pl.col("is_declared"))
    )
    advice = f"to count them as failures, wrap the wait in {_span('entity')} and {_SET}"
    return {
        name: Note(_statement(lost, total, f"{code(name)} journey"), advice)
        for name, lost, total, _ in counts.iter_rows()
    }


def timed_out_work(run: Recording) -> dict[str, Note]:
    """Return a caveat for each declared span or event whose successes include timeouts."""
    if not (relations_of(run).lost_races or relations_of(run).lost_spans):
        return {}
    found, lost = {}, _lost_spans(run)
    for name in declared_work(run):
        work = own_work_of(run)[name]
        rows = own_rows(run, work)
        successes = rows.filter(outcome="ok")
        if work.start is None:
            # An event names no process, so it shares the caveat until any reports a failure.
            if name in leading_work(run) and (doubts := timed_out_journeys(run)):
                found[name] = next(iter(doubts.values()))
            continue
        successes = successes.filter(pl.col("start") >= (run.facts.warm_up or -np.inf))
        own = lost.filter(name=name)
        count = len(successes.join(own, on="span_id", how="semi"))
        if count and own["is_ok"].all():  # otherwise the model has decided which ones fail
            advice = f"to count them as failures, write {_span(name)} and {_SET}"
            found[name] = Note(_statement(count, len(successes), f"{code(name)} span"), advice)
    return found


def _statement(lost: int, total: int, noun: str) -> str:
    return (
        f"{lost:,} of {count_text(total, f'successful {noun}')} ({share_text(lost / total)}) "
        "timed out: a timer fired before the work had finished"
    )


def _span(name: str) -> str:
    return f'`with telemetry.span("{name}") as span:`'


def _lost_parts(run: Recording) -> Array:
    """Return which processes and items gave up, or were given up."""
    process, item, request = integers(relations_of(run).lost_races).reshape(-1, 3).T
    links, items, first_item = links_of(run), items_of(run), len(processes_of(run).kind)
    # A worker or a closed-loop user is in no journey; the item that it took or sent stands in.
    is_outside = ~(links.is_root | marked(len(links.label), links.child))[process]
    taken = items.positions(item[is_outside & (item != 0)])
    is_of_reply = is_outside & (request > 0)
    sent = Timeline(items.putter, items.put).before(process[is_of_reply], request[is_of_reply] + 1)
    # A job that returns to the queue from which it came has only used up a time slice or attempt.
    kind = processes_of(run).kind
    is_requeued = (kind[items.putter] == kind[items.taker]) & items.is_queued & (items.get > 0)
    taken = taken[taken >= 0]
    resumes = np.isin(kind[items.taker[taken]], kind[items.taker[is_requeued]])
    stays = np.append(taken[~resumes], sent[sent >= 0])
    is_lost = marked(len(links.label), np.append(process, first_item + stays))
    is_lost[:first_item] &= ~np.isin(processes_of(run).starter, items.taker[taken[resumes]])
    return is_lost


def _lost_spans(run: Recording) -> pl.DataFrame:
    """Return the spans within which a race was lost, with their `process`."""
    process, decided, sequence = integers(relations_of(run).lost_spans).reshape(-1, 3).T
    ends = pl.DataFrame({"process": process, "decided": decided, "sequence": sequence})
    return span_table(run).join(ends, on="sequence").filter(pl.col("opened") < pl.col("decided"))


def _declared_parts(run: Recording) -> Array:
    """Return the parts for which the model may have declared a failure."""
    links, processes, items = links_of(run), processes_of(run), items_of(run)
    for name in declared_work(run):
        work = own_work_of(run)[name]
        if work.start is None and (own_rows(run, work)["outcome"] != "ok").any():
            return np.ones(len(links.label), bool)
    failed = _lost_spans(run).filter(~pl.col("is_ok"))
    declares = marked(len(processes.kind), failed["process"].to_numpy())
    declares[0] = False
    of_items = declares[items.putter] | declares[items.taker]
    return np.append(declares | declares[processes.starter], of_items)
