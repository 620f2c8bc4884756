"""The caution on work whose fields contradict the outcome with which it is counted.

A span with ``status=500`` succeeds unless it raises or sets an outcome. The error rate of such
work is unknown, and every result on it shows the `Recording.with_failures` line that declares it.
A run has one such caution, so that pasting one line corrects all of its streams.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab._interface.literals import literal
from foundation_lab.prose import Note, code
from foundation_lab.recording.cache.remembered import once_per_recording
from foundation_lab.recording.work.custom_events import own_ends, own_work_of
from foundation_lab.recording.work.disputes import CALLS, Dispute, disputes_in
from foundation_lab.recording.work.kinds import work_of
from foundation_lab.tables.roles.failure_marks import (
    marks_in,
    role_of,
)
from foundation_lab.units.formatting import count_text, first_few, joined

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from foundation_lab.recording.aggregates.aggregates import Aggregates
    from foundation_lab.recording.events import Events

_LISTED: Final = 3
"""The streams that the caution names, so that it stays one readable sentence."""


def cautions_on_failures(run: Events, kinds: Iterable[str] | None = None) -> list[Note]:
    """Return the run's caution, if it has one that concerns any of the named kinds of work."""
    disputed, caution = _caution(run)
    return [caution] if disputed.intersection(disputed if kinds is None else kinds) else []


def caution_on_totals(run: Aggregates, kind: str, failed: int) -> Note | None:
    """Return the caution for aggregates, in which `failed` of a span or custom event failed."""
    groups = run.groups(f"{kind}.stop" if f"{kind}.stop" in run.counts else kind)
    tallies: dict[str, Counter[str | float]] = defaultdict(Counter)
    for group in groups:
        for name in filter(role_of, group.labels):
            tallies[name].update(group.labels[name])
        for name in filter(role_of, group.measurements):
            moments = group.measurements[name].moments  # only the extremes are exact
            tallies[name].update({moments.low, moments.high} if moments.count else ())
    stopped_failures = failed - run.counts.get(f"{kind}.exception", 0)
    columns = (pl.Series(name, list(tally), strict=False) for name, tally in tallies.items())
    for mark in marks_in(column for column in columns if column.name != "outcome"):
        count = sum(tallies[mark.name][value] for value in mark.bad) - stopped_failures
        if count > 0:
            return Note(
                f"counted at least {_amount({kind: count})} as successful despite a sign of "
                f"failure in {code(mark.name)}",
                'set `outcome="error"` for failures, or keep the events and use `with_failures`',
            )
    return None


@once_per_recording
def _caution(run: Events) -> tuple[frozenset[str], Note]:
    """Return the kinds of work that are disputed, and the caution on all of them."""
    disputes = disputes_in(run)
    if not disputes:
        return frozenset(), Note("")
    fields = list(dict.fromkeys(field for each in disputes.values() for field in each.fields))
    clauses, has_gaps = [], any(each.has_gaps for each in disputes.values())
    if counts := {name: each.uncounted for name, each in disputes.items() if each.uncounted}:
        names = joined([code(field.removeprefix("event.")) for field in fields])
        gaps = "a missing value or " if has_gaps else ""
        sign = f"{gaps}a sign of failure in {names}"
        clauses.append(f"{_amount(counts)} as successful despite {sign}")
    if counts := {name: each.miscounted for name, each in disputes.items() if each.miscounted}:
        clauses.append(
            f"{_amount(counts)} as failed despite a sign of success in `outcome` or `error`"
        )
    # A condition applies to all work that has one of its fields, and all work has an `error`.
    if own_fields := {*fields} - {"error"}:
        others = (work for name, work in own_work_of(run).items() if name not in disputes)
        is_shared = any(own_fields.intersection(own_ends(run, work).columns) for work in others)
    else:
        is_shared = len(work_of(run)) > len(disputes)
    line = "run" + "".join(
        f".with_failures({each})" for each in _conditions(disputes, is_shared=is_shared)
    )
    when = "if they failed" if has_gaps else "to correct this"  # a cache hit may have no status
    return frozenset(disputes), Note(
        f"counted {', and '.join(clauses)}", f"{when}, analyse {code(line)}"
    )


def _amount(counts: Mapping[str, int]) -> str:
    total = sum(counts.values())
    if len(counts) > 1:
        return f"{total:,} events of {first_few(map(code, counts), _LISTED)}"
    (name,) = counts
    return count_text(total, "call" if name == CALLS else f"{code(name)} event")


def _conditions(disputes: Mapping[str, Dispute], *, is_shared: bool) -> list[str]:
    """Return the conditions that settle all disputes, and leave any other work alone."""
    kinds = defaultdict(list)
    for name, dispute in disputes.items():
        kinds[dispute.condition].append(name)
    if len(kinds) == 1 and not is_shared:
        return list(kinds)
    # A field may have another type in each kind of work, so each condition has a call of its own.
    return [
        f'pl.when(pl.col("work").is_in({literal(names)})).then({condition})'
        for condition, names in kinds.items()
    ]
