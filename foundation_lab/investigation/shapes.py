"""The shape of traces: calls that an endpoint no longer makes, or did not make before.

A service that returns a wrong result, or catches an exception, leaves no error in the trace and is
often faster than usual. But it, or its caller, skips the rest of its work.

A visit is all that a service does for one call that it receives. Its steps are the services that it
calls and the operations of its own inner spans.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping
from typing import Final, NamedTuple

import polars as pl

from foundation_lab.investigation.traces import IS_ENTRY
from foundation_lab.investigation.z_scores import certain_increase
from foundation_lab.recording.traces.call_table import IS_SPAN

RARE: Final = 0.2
"""The largest share of normal visits that may lack a step that is regarded as usual."""

ENDPOINT: Final = ("service", "operation")

FEWEST_VISITS: Final = 5
"""In fewer visits, a single one is more than the share `RARE`."""

_MOST_STEPS: Final = 50
"""The most frequent steps of an endpoint that are listed; each adds a row for every visit."""

_MISSING, _NEW = math.log(10), math.log(1.3)
"""The costs of changed visits, as `FAILURE`. New calls are often harmless, as after a release."""

_ITSELF, _LAST_CALLEE, _NEXT_CALLEE = 1 / 2, 1 / 3, 1 / 6
"""The shares of the cost of a visit that ended early. The trace does not show whether the service
itself failed, its last callee gave a wrong answer, or the next one could not be reached; the last
is least likely, because a failed attempt usually leaves a span."""

_BEHIND_LAST: Final = 2 / 3
"""The last callee may only have passed a wrong answer on, so its own callees get this share of its
cost, too. It is below 1, so that they rank after it."""


class ShapeChange(NamedTuple):
    """A reason to suspect a service, with its cost on the scale of `FAILURE`."""

    service: str
    cost: float
    reason: str


def list_steps(calls: pl.DataFrame) -> pl.DataFrame:
    """Return a row for each visit and each frequent step of its endpoint.

    Requests with a failed call are left out, because the failure explains their shape.

    Args:
        calls: The result of `annotate_calls`.

    Returns:
        `visit`, `request`, `start`, `time`, `service`, `operation` and `size` (the number of
        different steps) of the visit; `step`, `is_remote`, `repeats` and `place`: the rank of the
        step in this visit by time, null if it is absent.
    """
    failed = calls.filter(pl.col("outcome") != "ok").select("request")
    spans = calls.lazy().filter(IS_SPAN).join(failed.lazy(), on="request", how="anti")
    # A message was sent whether or not anybody handled it.
    is_step = pl.col("callee").is_null() | IS_ENTRY | (pl.col("kind") == "producer")
    made = (
        spans.filter(pl.col("caller").is_not_null(), is_step)
        .select(
            "start",
            visit="caller_visit",
            step=pl.when(IS_ENTRY).then("service").otherwise("operation"),
            is_remote=IS_ENTRY,
        )
        .drop_nulls()
        .group_by("visit", "step", "is_remote", maintain_order=True)
        .agg(place=pl.col("start").min(), repeats=pl.len())
        .with_columns(pl.col("place").rank("min").over("visit"))
        .collect()
    )
    visits = (
        spans.filter(IS_ENTRY)
        .head(len(calls) if len(made) else 0)
        .select("visit", "request", "start", "time", "service", pl.col("operation").fill_null(""))
        .collect()
        .join(made.group_by("visit").len("size"), on="visit", how="left", maintain_order="left")
        .with_columns(pl.col("size").fill_null(0))
    )
    frequent = (
        made.join(visits, on="visit")
        .group_by(*ENDPOINT, "step", "is_remote")
        .len()
        .filter(pl.col("len") >= FEWEST_VISITS)
        .sort("len", "step", "is_remote", descending=True)
        .group_by(ENDPOINT)
        .head(_MOST_STEPS)
        .drop("len")
    )
    return visits.join(frequent, on=ENDPOINT, maintain_order="left_right").join(
        made, on=["visit", "step", "is_remote"], how="left", maintain_order="left"
    )


def shape_changes(
    steps: pl.DataFrame, during: pl.Expr, before: pl.Expr, inner: Mapping[str, set[str]]
) -> Iterator[ShapeChange]:
    """Yield the services that may have caused missing or new steps.

    Args:
        steps: The result of `list_steps`.
        during: Which visits belong to the period to explain.
        before: Which visits they are compared with.
        inner: The services that each one calls, directly or not.
    """
    for _, own in steps.group_by(ENDPOINT, maintain_order=True):
        now, usual = own.filter(during), own.filter(before)
        if len(now) and usual["visit"].n_unique() >= FEWEST_VISITS:
            yield from _missing(now, usual, inner)
            yield from _new(now, usual)


def _missing(
    now: pl.DataFrame, usual: pl.DataFrame, inner: Mapping[str, set[str]]
) -> Iterator[ShapeChange]:
    """Yield the suspects for the visits of an endpoint that ended early."""
    is_absent = pl.col("place").is_null()
    plan = (
        usual.group_by("step", "is_remote")
        .agg(order=pl.col("place").mean(), absent=is_absent.mean())
        .filter(pl.col("absent") <= RARE)
    )
    short, short_before = (
        side.filter(pl.col("size") < usual["size"].median())
        .join(plan, on=["step", "is_remote"])
        .filter(is_absent.any().over("visit"))
        for side in (now, usual)
    )
    counts = [each["visit"].n_unique() for each in (short, now, short_before, usual)]
    if not (cost := _MISSING * certain_increase(*counts)):
        return
    service, step = now["service"][0], pl.col("step")
    ends = (
        short.sort("order", "step")
        .group_by("visit")
        .agg(
            skipped=step.filter(is_absent).first(),
            last=step.filter("is_remote", is_absent.cum_sum() == 0).last(),
            next=step.filter("is_remote", is_absent).first(),
        )
    )
    often = f"{counts[0]:,} of {counts[1]:,} calls"
    skipped = ends["skipped"].mode().sort()[0]
    yield ShapeChange(service, cost * _ITSELF, f"it skipped its usual call of {skipped} in {often}")
    for column, share, text in (
        ("last", _LAST_CALLEE, "stopped early after calling it"),
        ("next", _NEXT_CALLEE, "did not call it"),
    ):
        for other, count in ends[column].drop_nulls().value_counts().sort(column).iter_rows():
            reason = f"{service} {text} in {count:,} of {counts[1]:,} calls"
            part = cost * share * count / len(ends)
            yield ShapeChange(other, part, reason)
            behind = sorted(inner.get(other, set()) - {service}) if column == "last" else []
            for each in behind:
                reason = f"{service} stopped early after calling {other}, which depends on it"
                yield ShapeChange(each, part * _BEHIND_LAST / len(behind), reason)


def _new(now: pl.DataFrame, usual: pl.DataFrame) -> Iterator[ShapeChange]:
    """Yield the service of an endpoint with a new step, or one repeated twice as often as ever."""
    most = usual.group_by("step").agg(most=pl.max("repeats").fill_null(0))
    new = now.join(most, on="step").filter(pl.col("repeats") > 2 * pl.col("most"))
    hits, count, before = (each["visit"].n_unique() for each in (new, now, usual))
    if cost := _NEW * certain_increase(hits, count, 0, before):
        step = new["step"].mode().sort()[0]
        reason = f"it made additional calls of {step} in {hits:,} of {count:,} calls"
        yield ShapeChange(now["service"][0], cost, reason)
