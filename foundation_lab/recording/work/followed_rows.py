"""The rows of the work that was followed beyond the end of its run, for `Recording.work`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.recording.excerpt import whole_run
from foundation_lab.recording.storage.columnwise import conformed
from foundation_lab.recording.work.final_states import places_of
from foundation_lab.stream_metrics.items import State

if TYPE_CHECKING:
    from foundation_lab.recording.work.kinds import Work
    from foundation_lab.stream_metrics.items import Numbers

_OUTCOMES: Final = {State.LATE_OK: "ok", State.LATE_FAILED: "error", State.STUCK: "error"}

STUCK: Final = "stuck"
"""The `error` of work that never ends."""


def followed_rows(work: Work, schema: pl.Schema) -> pl.DataFrame:
    """Return a row for each unfinished item that the metrics count, in the order of their ends."""
    if not work.recording.facts.is_drained:
        return pl.DataFrame(schema=schema)
    _, starts, states, finals = work.final_states
    outcomes = np.array([_OUTCOMES.get(State(state)) for state in states], object)
    errors = np.where(states == State.STUCK.value, STUCK, None)  # type: ignore[call-overload]  # objects
    _name_failures(work, outcomes, errors)
    has_ended = states.is_in([State.LATE_OK.value, State.LATE_FAILED.value])
    durations = finals.set(~has_ended, None)
    rows = work.unfinished.with_columns(
        time=(starts + durations).fill_null(work.recording.horizon[1]),
        duration=durations,
        outcome=pl.Series(outcomes.tolist(), dtype=pl.String),
        error=pl.Series(errors.tolist(), dtype=pl.String),
    )
    counted = rows.filter(states != State.IN_FLIGHT.value)
    ordered = counted.sort(pl.col("duration").is_null(), "time", maintain_order=True)
    return conformed(ordered, schema)


def _name_failures(work: Work, outcomes: Numbers, errors: Numbers) -> None:
    """Fill in how each item failed after the run, where that was stored."""
    groups, starts, states, _ = work.final_states
    for followed in whole_run(work.recording).facts.followed:
        if followed.kind != work.kind.name or not followed.failures:
            continue
        is_own = (groups == followed.group) | (not followed.group)
        rows = (is_own & (states == State.LATE_FAILED.value)).arg_true().to_numpy()
        found, places = places_of(followed.items["LATE_FAILED"], starts.to_numpy()[rows])
        counts = [count for _, _, count in followed.failures]
        names = np.array([each[:2] for each in followed.failures], object).repeat(counts, axis=0)
        outcomes[rows[places]] = names[found, 0]
        errors[rows[places]] = [error or None for error in names[found, 1]]
