"""Failures that a call got from another process, and so from no call within it.

Each function returns the `sequence` of such a call, and that of the `inner` call whose failure it
passed on. `inner` is null if it is known only that the failure may have begun elsewhere.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.recording.calls.relays.cache_loads import has_shared_loads, joined_loads
from foundation_lab.recording.calls.roles import call_parts, has_role, leaf_kinds, parts_of_users
from foundation_lab.telemetry import events as e
from foundation_lab.telemetry.fault_kinds import traits_of
from foundation_lab.telemetry.pattern import StoredName

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events

FAILED: Final = ("error", "timeout", "rejected")
"""A cancelled call is the effect of its caller's decision, so it explains nothing."""

_LINKS: Final = {"sequence": pl.Int64, "inner": pl.Int64}

_ERRORS_OF_BACKENDS: Final = ("BackendError", "ServiceDown", "ConnectionReset")
"""The events of a backend do not say which of these errors its caller saw."""

_HAS_FAILED = pl.col("outcome").is_in(FAILED)


def may_have_handovers(recording: Events, calls: pl.DataFrame) -> bool:
    """Return whether the failures of some calls may stem from other requests or from none."""
    kinds = set(calls.filter(_HAS_FAILED)["kind"].unique())
    if e.cache.CALLS.name in kinds and (
        has_shared_loads(recording) or recording.frame(e.cache.Hit, ["negative"])["negative"].any()
    ):
        return True
    if kinds.isdisjoint(_custom_kinds(recording)):
        return False
    ends = pl.concat(
        recording.frame(StoredName(name), ["time", "correlation_id"]).with_columns(
            kind=pl.lit(part.kind.name)
        )
        for name, part in call_parts(recording).items()
        if part.completes and part.kind.role != "client"
    )
    is_custom = pl.col("kind").is_in(_custom_kinds(recording))
    ends_with_another = pl.col("time").filter(is_custom).is_duplicated().any()
    return bool(ends.select(pl.col("correlation_id").has_nulls() | ends_with_another).item())


def handovers(recording: Events, calls: pl.DataFrame, links: pl.DataFrame) -> pl.DataFrame:
    """Return the failures that caches and custom services got from other processes.

    Args:
        recording: A simulated run.
        calls: All its calls, with a column `is_relayed`.
        links: The `inner_failures` among them.
    """
    unexplained = calls.filter(_HAS_FAILED, pl.col("error").ne_missing("DeadlinePassed")).join(
        links, on="sequence", how="anti"
    )
    found = [pl.DataFrame(schema=_LINKS)]
    if e.cache.CALLS.name in unexplained["kind"]:
        of_caches = pl.concat([_shared_loads(recording), _cached_errors(recording)])
        found.append(of_caches.join(unexplained.filter("is_relayed"), "sequence", "semi"))
    jobs = _jobs(recording, unexplained)
    if len(jobs):
        found += [_from_workers(recording, calls, jobs), _from_other_calls(calls, links, jobs)]
    return pl.concat(found).sort("inner", nulls_last=True).unique("sequence", keep="first")


def of_sessions(recording: Events, calls: pl.DataFrame, sessions: pl.DataFrame) -> pl.DataFrame:
    """Return the sessions that failed after a call did, such as that of a handler to a backend.

    That call is the nearest one among the causes of the session's last event.
    """
    sessions = sessions.filter(outcome="error")
    calls = calls.filter(pl.col("kind") != e.request.CALLS.name)
    if sessions.is_empty() or calls.filter(_HAS_FAILED).is_empty():
        return pl.DataFrame(schema=_LINKS)
    is_related = pl.col("correlation_id").is_in(calls["correlation_id"].unique().implode())
    events = recording.lazy().filter(is_related).select("sequence", "cause").collect()
    causes = dict(events.iter_rows())
    has_failed = dict(calls.select("sequence", _HAS_FAILED).iter_rows())
    links = []
    for sequence, opened in sessions["sequence", "opened"].iter_rows():
        event = causes.get(sequence)
        while event is not None and event > opened and event not in has_failed:
            event = causes.get(event)
        if event is not None and event > opened and has_failed[event]:
            links.append((sequence, event))
    return pl.DataFrame(links, _LINKS, orient="row")


# -- Caches ----------------------------------------------------------------------------------------


def _shared_loads(recording: Events) -> pl.DataFrame:
    if not has_shared_loads(recording):
        return pl.DataFrame(schema=_LINKS)
    waiters = joined_loads(recording).filter(pl.col("took_over").is_null())
    return waiters.select("sequence", inner="loader")


def _cached_errors(recording: Events) -> pl.DataFrame:
    """Return the hits on a cached error, each with the load that stored it."""
    key = ["service_id", "key"]
    hits, puts = (
        recording.frame(event, ["sequence", "negative", *key]).filter("negative")
        for event in (e.cache.Hit, e.cache.Put)
    )
    loads = recording.frame(e.cache.Loaded, ["sequence", "cause"])
    stored = puts.join(
        loads.select(inner="sequence", sequence="cause"), "sequence", "left", maintain_order="left"
    )
    return hits.join_asof(stored, on="sequence", by=key, check_sortedness=False).select(*_LINKS)


# -- Custom services -------------------------------------------------------------------------------


def _custom_kinds(recording: Events) -> list[str]:
    kinds = {part.kind for part in parts_of_users(recording).values()}
    return [kind.name for kind in kinds if kind.role == "server"]


def _jobs(recording: Events, unexplained: pl.DataFrame) -> pl.DataFrame:
    """Return the failed calls of custom services, without those that a fault of theirs ended."""
    jobs = unexplained.filter(pl.col("kind").is_in(_custom_kinds(recording)))
    if jobs.is_empty() or e.fault.Struck.event_name not in recording.counts:
        return jobs
    strikes = recording.frame(e.fault.Struck, ["service", "kind", "correlation_id", "time"])
    failing = [kind for kind in strikes["kind"].unique() if traits_of(kind).fails_calls]
    strikes = strikes.filter(pl.col("kind").is_in(failing))
    struck = jobs.join(strikes, on=["service", "correlation_id"]).filter(
        pl.col("time_right").is_between("start", "time")
    )
    return jobs.join(struck, on="sequence", how="anti")


def _from_workers(recording: Events, calls: pl.DataFrame, jobs: pl.DataFrame) -> pl.DataFrame:
    """Return the jobs that failed because a call of the service's own processes did.

    Such a call belongs to no request. A process that fails a job does so right after the call, so
    both end at one instant. Only the main loop is known by its name, and may also take its time.
    A job with a different error may have failed for any reason, so the service remains its origin.
    """
    is_loose = pl.col("parent").is_null() & pl.col("correlation_id").is_null()
    loose = calls.filter(is_loose, ~has_role("client", recording))
    is_wanted = pl.col("sequence").is_in(loose["sequence"].implode())
    processes = recording.lazy().filter(is_wanted).select("sequence", "process").collect()
    loose = loose.join(processes, on="sequence", maintain_order="left").select(
        "process",
        inner="sequence",
        ended="time",
        inner_kind="kind",
        inner_error="error",
        inner_outcome="outcome",
    )
    jobs = jobs.with_columns(main=pl.col("service") + ".main").sort("sequence")
    is_same = (
        pl.when(pl.col("inner_error").is_not_null())
        .then(pl.col("error").eq_missing(pl.col("inner_error")))
        .when(pl.col("inner_kind").is_in(leaf_kinds(recording, "server")))
        .then(pl.col("error").is_in(_ERRORS_OF_BACKENDS).fill_null(value=True))
        .otherwise(pl.col("outcome") == pl.col("inner_outcome"))
    )
    has_failed, is_own = pl.col("inner_outcome").is_in(FAILED), pl.col("process") == pl.col("main")
    at_once = (
        jobs.join(loose.filter(has_failed), left_on="time", right_on="ended")
        .filter(pl.col("inner") < pl.col("sequence"))
        .filter(is_own | ((pl.col("duration") > 0) & ~pl.col("process").str.ends_with(".main")))
        .filter(is_same)
        .sort(is_own, "inner")
        .unique("sequence", keep="last")
        .select(*_LINKS)
    )
    ends = calls.filter(
        pl.col("outcome") != "cancelled", pl.col("error").ne_missing("DeadlinePassed")
    )
    next_ends = ends.select(process=pl.col("service") + ".main", inner="sequence", answered="time")
    later = (
        jobs.join(at_once, on="sequence", how="anti", maintain_order="left")
        .join_asof(
            loose.join_asof(
                next_ends, on="inner", by="process", strategy="forward", check_sortedness=False
            ),
            left_on="sequence",
            right_on="inner",
            by_left="main",
            by_right="process",
            check_sortedness=False,
        )
        .filter(has_failed, is_same, pl.col("answered") == pl.col("time"))
        .filter(pl.col("ended") >= pl.col("start"))
    )
    return pl.concat([at_once, later.select(*_LINKS)])


def _from_other_calls(calls: pl.DataFrame, links: pl.DataFrame, jobs: pl.DataFrame) -> pl.DataFrame:
    """Return the calls that failed together with another one, which made a call on their behalf."""
    same = ["service", "operation", "error", "time"]
    leaders = calls.join(links.filter("passes_on"), on="sequence").select(*same, "inner")
    waiting = jobs.filter(pl.col("duration") > 0)
    return waiting.join(leaders.unique(same, keep="first"), on=same).select(*_LINKS)
