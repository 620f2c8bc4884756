"""The call that a timeout interrupted.

A timer only says when a caller stopped waiting. The failure belongs to what it was waiting for,
which is the innermost call in flight at that instant::

    timeout  |-----------------x
    api       |----------------x
    cache      |--|                      ended earlier
    db             |-----------x.....|   in flight, whether it is then cancelled or served

With no call in flight, or several, nothing says who was too slow, so the timer keeps the failure.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.errors import DeadlinePassed
from foundation_lab.recording.calls.relays.wrappers import runs_code_of_caller
from foundation_lab.recording.calls.roles import has_role
from foundation_lab.recording.calls.unfinished import with_unfinished_calls
from foundation_lab.units.instants import latest

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events

_LABELS: Final = ("service", "kind", "operation")

_WAS_CANCELLED = pl.col("outcome").eq_missing("cancelled")
_GOT_DEADLINE = pl.col("error").eq_missing(DeadlinePassed.__name__)
_MAY_HAVE_GOT_DEADLINE = pl.col("outcome").eq_missing("timeout") & pl.col("error").is_null()
"""Some policies do not name their error, which may be the deadline of a timer around them."""


def interrupted_calls(recording: Events, calls: pl.DataFrame, links: pl.DataFrame) -> pl.DataFrame:
    """Return the one call that each timer was waiting for when it expired.

    Args:
        recording: The recording.
        calls: All calls of some of its requests.
        links: The `failures.inner_failures` among them.

    Returns:
        The `sequence` of each timer that has such a call, and the latter's `service`, `kind` and
        `operation`.
    """
    is_simulated, timers = not recording.facts.files, _timers(calls, links)
    if is_simulated and len(timers):
        calls = with_unfinished_calls(recording, calls, timers["correlation_id"])
    in_flight = _in_flight(_awaited_calls(recording, calls), timers, is_simulated=is_simulated)
    holders = in_flight.filter(~pl.col("is_policy"))
    innermost = holders.join(
        holders, left_on=["timer", "sequence"], right_on=["timer", "holder"], how="anti"
    )
    return innermost.unique("timer", keep="none").select(
        pl.col("timer").alias("sequence"), *_LABELS
    )


def _timers(calls: pl.DataFrame, links: pl.DataFrame) -> pl.DataFrame:
    """Return the calls that timed out, without those that only passed on the timeout of another."""
    timeouts = calls.filter(pl.col("outcome") == "timeout", ~_GOT_DEADLINE)
    passed_on = links.filter("passes_on")
    reached = timeouts.filter(~_MAY_HAVE_GOT_DEADLINE)["sequence"]
    while len(reached := passed_on.filter(pl.col("inner").is_in(reached.implode()))["sequence"]):
        timeouts = timeouts.filter(~pl.col("sequence").is_in(reached.implode()))
    return timeouts


def _awaited_calls(recording: Events, calls: pl.DataFrame) -> pl.DataFrame:
    """Return the calls for which a parent waits, and whether each `is_policy` or `is_cut_short`."""
    is_policy, is_cut_short = pl.lit(value=False), _WAS_CANCELLED
    if not recording.facts.files:
        is_policy = runs_code_of_caller(recording)
        is_cut_short |= _GOT_DEADLINE | _MAY_HAVE_GOT_DEADLINE
    is_in_background = has_role("consumer", recording) | has_role("task", recording)
    return calls.filter(pl.col("parent").is_not_null(), ~is_in_background).select(
        *("sequence", "parent", "start", "time", *_LABELS),
        is_policy=is_policy,
        is_cut_short=is_cut_short,
    )


def _in_flight(calls: pl.DataFrame, timers: pl.DataFrame, *, is_simulated: bool) -> pl.DataFrame:
    """Return the calls in flight within each `timer` when it ended, from the outside inwards.

    `holder` is the nearest call around each that is no policy, if there is one within the timer.
    """
    last_time = float(timers.select(pl.col("time").abs().max()).item() or 0)
    rounding = latest(last_time) - last_time
    ends_later = pl.col("time") - pl.col("deadline") > rounding
    is_cut_short = pl.col("is_cut_short")
    if is_simulated:
        is_at_deadline = (pl.col("time") - pl.col("deadline")).abs() <= rounding
        ends_later |= is_at_deadline & (pl.col("sequence") > pl.col("timer"))
        is_cut_short &= is_at_deadline
    else:
        # A real cancellation takes time to unwind, so inner spans end a little before the timer.
        is_cut_short &= pl.col("time") == pl.col("time").max().over("timer", "parent")
        is_cut_short &= pl.col("start") < pl.col("deadline")
    has_begun = pl.col("deadline") - pl.col("start") > rounding

    callers = timers.select(
        timer="sequence", deadline="time", parent="sequence", holder=pl.lit(None, pl.Int64)
    )
    levels = []
    while True:
        level = callers.join(calls, on="parent").filter(is_cut_short | (has_begun & ends_later))
        levels.append(level)
        if level.is_empty():
            return pl.concat(levels)
        holder = pl.when("is_policy").then("holder").otherwise("sequence")
        callers = level.select("timer", "deadline", parent="sequence", holder=holder)
