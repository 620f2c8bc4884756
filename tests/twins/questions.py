"""Asks the package about one twin, and judges each answer against the truth.

A question yields an `Answer` for each stream or station, or none if the truth is not clear.
"""

from __future__ import annotations

import math
import warnings
from collections import Counter
from collections.abc import Iterator, Mapping
from functools import cached_property
from typing import Literal, NamedTuple

import polars as pl
import pytest

from foundation_lab import Recording, analytics, lab
from tests.twins.cautions import doubts_waits, mentions_backlog, mentions_slowdown
from tests.twins.truth import BANDS, is_clearly_slower, truth_of
from tests.twins.ways import Application, Way

EXACT = 1e-6
"""The relative tolerance of all figures. It allows only for rounding."""

GATE_MARGIN = 1e-4
"""How far above or below the truth a gate's limits are."""

EARLY = 0.1
"""The share of the run by which an anomaly may start too early."""

INCONCLUSIVE = 0.1
"""The share of unfinished jobs above which a gate is right to give no verdict."""

NEGLIGIBLE = 0.05
"""The share of the latency below which a breakdown omits the caution about a stage."""


class Answer(NamedTuple):
    verdict: Literal["right", "declined", "wrong"]
    detail: str = ""


RIGHT = Answer("right")


class RefusedError(Exception):
    """An analysis raised a `ValueError`, which is how it refuses."""


class Twin:
    """One system written in one way, with the results that several questions share."""

    def __init__(self, way: Way, seed: int) -> None:
        self.way, self.seed = way, seed
        self.truth, self.healthy_truth = truth_of(seed, slow=True), truth_of(seed, slow=False)
        self.system = self.truth.system
        self.streams = {client: {client} for client in self.system.routes}

    @cached_property
    def run(self):
        return self.way.record(self.seed, slow=True)

    @cached_property
    def counted(self):
        """The truth about the jobs that the figures of `run` count."""
        return _as_followed(self.truth, self.run)

    @cached_property
    def percentiles(self):
        return _call(lab.percentiles, self.run, **self.way.options)

    @cached_property
    def breakdown(self):
        return _call(lab.breakdown, self.run)

    @cached_property
    def usage(self) -> dict[str, dict]:
        rows = _call(analytics.resource_usage, self.run).to_dicts()
        return {row["resource"]: row for row in rows}

    @property
    def claims_nothing(self) -> bool:
        """Whether it is a SimPy model without declarations, which shows only what was observed."""
        is_simpy = getattr(self.way.build, "func", self.way.build).__module__.endswith("with_simpy")
        return is_simpy and not self.way.is_declared

    def rows(self, frame, stream: str) -> list[dict]:
        """Return a stream's rows. Journeys get a suffix if they outlast their request."""
        if self.claims_nothing and "scrap" in self.system.traits:
            return []  # lifetimes include the scrap, unlike the true latencies
        journeys = [] if self.way.is_declared else frame.filter(stream=f"{stream} (end to end)")
        return (journeys if len(journeys) else frame.filter(stream=stream)).to_dicts()

    def is_bounded(self, row: Mapping) -> bool:
        """Return whether a row has bounds, and may: unlike a model, an application has no drain."""
        bounds = (value for name, value in row.items() if name.endswith("_at_least"))
        return isinstance(self.way, Application) and any(each is not None for each in bounds)

    def ask(self, question: str) -> list[Answer]:
        try:
            return list(QUESTIONS[question](self))
        except RefusedError as refusal:
            return [Answer("declined", str(refusal))]


def counts(twin: Twin) -> Iterator[Answer]:
    return _percentiles(twin, "count", "error_rate")


def latency(twin: Twin) -> Iterator[Answer]:
    return _percentiles(twin, "p50", "p95", "p99")


def backlog(twin: Twin) -> Iterator[Answer]:
    """The latency of finished jobs flatters an overloaded system, unless the rest is followed."""
    cautions = twin.percentiles.cautions
    if not twin.truth.has_backlog():
        return
    is_bounded = any(map(twin.is_bounded, twin.percentiles.frame.to_dicts()))
    if mentions_backlog(cautions) or twin.counted.followed or is_bounded:
        yield RIGHT
    elif not any(twin.rows(twin.percentiles.frame, stream) for stream in twin.streams):
        yield Answer("declined", "no stream describes the jobs")
    else:
        yield Answer("wrong", f"no caution mentions the backlog: {cautions}")


def stages(twin: Twin) -> Iterator[Answer]:
    """The time at each station, waiting or not."""
    for stream, clients in twin.streams.items():
        if declined := _without_breakdown(twin, stream):
            yield declined
            continue
        found, true = Counter(), Counter()
        for band in BANDS:
            for (station, _), time in _stage_times(twin, stream, band).items():
                found[band, station] += time
            for (station, _), time in twin.truth.stages(clients, band).items():
                true[band, station] += time
        yield _compare(stream, found, true)


def waits(twin: Twin) -> Iterator[Answer]:
    """The waiting time at each station, and its share of the latency."""
    for stream, clients in twin.streams.items():
        if declined := _without_breakdown(twin, stream):
            yield declined
            continue
        truths = {band: twin.truth.stages(clients, band) for band in BANDS}
        for station in sorted({station for times in truths.values() for station, _ in times}):
            found, true, shares = {}, {}, []
            for band, times in truths.items():
                wait, share = (station, "waiting"), f"{band}_share"
                found |= {each: _stage_times(twin, stream, each)[wait] for each in (band, share)}
                true |= {band: times[wait], share: times[wait] / times.total()}
                shares.append((times[wait] + times[station, "service"]) / times.total())
            answer = _compare(f"{stream} at {station}", found, true)
            is_omitted = answer != RIGHT and not any(found.values()) and max(shares) < NEGLIGIBLE
            if is_omitted or doubts_waits(twin.breakdown.cautions, station):
                answer = Answer("declined", f"{stream} at {station}: not separated")
            yield answer


def utilisation(twin: Twin) -> Iterator[Answer]:
    for station in twin.system.servers:
        row = twin.usage.get(station, {})
        if row.get("utilisation") is None:
            yield Answer("declined", f"{station} has no utilisation")
        else:
            true = twin.truth.utilisation(station)
            yield _compare(station, {"utilisation": row["utilisation"]}, {"utilisation": true})


def bottleneck(twin: Twin) -> Iterator[Answer]:
    if (station := twin.truth.bottleneck()) is None:
        return
    named = [name for name, row in twin.usage.items() if row["is_bottleneck"]]
    if named == [station]:
        yield RIGHT
    elif not named and twin.usage.get(station, {}).get("is_bottleneck") is None:
        # If another station is busier, the queue might only move there, so doubt is right.
        is_clear = twin.truth.is_busiest(station)
        yield Answer("declined", f"no verdict on {station}") if is_clear else RIGHT
    else:
        yield Answer("wrong", f"the bottleneck is {station}, but the result names {named}")


def anomaly(twin: Twin) -> Iterator[Answer]:
    """A clear slow period is located, and the rows of the entities have their true latency.

    A small stream may show it only when pooled with others, or at a stage, so any row may have it.
    Whether a few dozen slow jobs are significant is a matter of chance, so it may be undecided.
    """
    result = _call(lab.anomalies, twin.run, **twin.way.options)
    slowdowns = result.frame.filter(pl.col("metric").str.contains(r"^p\d+$"))
    for stream, clients in twin.streams.items():
        names = [row["stream"] for row in twin.rows(twin.percentiles.frame, stream)]
        for row in slowdowns.filter(pl.col("stream").is_in(names)).to_dicts():
            rank = int(row["metric"].removeprefix("p"))
            period = rank, row["start"], _end_of(twin, row)
            if twin.is_bounded(row):
                true = twin.truth.with_backlog_of(clients).percentile_between(clients, *period)
                yield _compare_bounds(str(row), row, {"value": true}, "value")
            else:
                true = twin.counted.percentile_between(clients, *period)
                yield _compare_columns(str(row), row, {"value": true}, "value")

    if not is_clearly_slower(twin.healthy_truth, twin.truth, twin.system.routes):
        return
    first, last = twin.truth.slow_period()
    earliest, middle = first - EARLY * twin.system.until, (first + last) / 2
    rows = slowdowns.filter(pl.col("start").is_between(earliest, middle), pl.col("end") > first)
    detail = f"jobs are slow from {first} to {last}: {result.frame.rows()}"
    is_mentioned = any(mentions_slowdown(result.cautions, stream) for stream in twin.streams)
    yield RIGHT if len(rows) or is_mentioned else Answer("wrong", detail)


def change(twin: Twin) -> Iterator[Answer]:
    """The comparison with the healthy run shows true figures, and a clear regression."""
    healthy = twin.way.record(twin.seed, slow=False)
    result = _call(lab.compare, healthy, twin.run)
    truths = {"before": _as_followed(twin.healthy_truth, healthy), "after": twin.counted}
    for stream, clients in twin.streams.items():
        for side, truth in truths.items():
            row = dict(result.frame.filter(stream=stream).select("metric", side).rows())
            # Without a declaration, a request that returns at once is not the job.
            if row and (twin.way.is_declared or (row["p99"] and _has_requests(twin, stream))):
                columns = "error_rate", "p50", "p99"
                yield _compare_columns(f"{stream} {side}", row, truth.figures(clients), *columns)
    if not is_clearly_slower(twin.healthy_truth, twin.truth, twin.system.routes):
        return
    if any(each.measure in {"latency", "tail", "wait"} for each in result.regressions):
        yield RIGHT
    elif result.undecided or any("not statistically" in text for text in result.cautions):
        yield Answer("declined", str(result))
    else:
        yield Answer("wrong", f"the slow period is no regression: {result}")


def gate(twin: Twin) -> Iterator[Answer]:
    """Limits just outside the truth are all met, and limits just inside it are all missed."""
    above, below, prefix = {}, {}, "" if twin.way.is_declared else "journeys."
    for stream, clients in twin.streams.items():
        true = twin.counted.figures(clients)
        for metric in ("mean", "p99"):
            below[f"{prefix}{stream}.{metric}"] = true[metric] * (1 - GATE_MARGIN)
            above[f"{prefix}{stream}.{metric}"] = true[metric] * (1 + GATE_MARGIN)
        errors = 1 - true["success"]
        if errors:
            below[f"{prefix}{stream}.error_rate"] = errors * (1 - GATE_MARGIN)
        above[f"{prefix}{stream}.error_rate"] = errors + (1 - errors) * GATE_MARGIN

    options = {"seeds": [twin.seed], "until": twin.system.until, "workers": 0}
    for expected, at_most, at_least in (("met", above, below), ("missed", below, above)):
        with warnings.catch_warnings(action="ignore"):
            result = _call(
                lab.gate, twin.way.model(), at_most=at_most, at_least=at_least, **options
            )
        assert len(result.objectives) == len(above) + len(below), str(result)
        if bool(result) != all(each.verdict == "met" for each in result.objectives):
            yield Answer("wrong", f"the gate contradicts its objectives: {result}")
        for objective in result.objectives:
            stream = objective.name.removeprefix(prefix).partition(".")[0]
            yield from _judge_objective(twin, stream, objective, expected, result.cautions)


QUESTIONS = {
    each.__name__: each
    for each in (
        *(counts, latency, backlog, stages, waits, utilisation, bottleneck),
        *(anomaly, change, gate),
    )
}


def _as_followed(truth, run):
    """Return the truth with the backlogs that the drain phase of a run has followed."""
    clients = set()
    for followed in run.facts.followed if isinstance(run, Recording) else ():
        if followed.items:
            clients |= {followed.group} if followed.kind == "requests" else {*truth.system.routes}
    return truth.with_backlog_of(clients)


def _has_requests(twin: Twin, stream: str) -> bool:
    run = twin.run
    has_any = isinstance(run, Recording) and "foundation.request.finished" in run.counts
    return has_any and stream in run.requests["client"]


def _end_of(twin: Twin, anomaly: Mapping) -> float:
    """Return the exclusive end of an anomaly. A log ends at its last arrival, which it includes."""
    last = max(trip.start for trip in twin.truth.finished(twin.system.routes))
    ends_log = not isinstance(twin.run, Recording) and anomaly["end"] == pytest.approx(last)
    return twin.system.until if ends_log else anomaly["end"]


def _call(analysis, *arguments, **options):
    try:
        return analysis(*arguments, **options)
    except ValueError as error:
        raise RefusedError(f"{analysis.__name__}: {error}") from error


def _compare(subject: str, found: Mapping, true: Mapping) -> Answer:
    """Compare figures by name. One that is missing on either side is 0."""
    differences = [
        f"{name} should be {true.get(name, 0)}, but is {found.get(name, 0)}"
        for name in {**true, **found}
        if found.get(name, 0) != pytest.approx(true.get(name, 0), rel=EXACT, abs=1e-8)
    ]
    return Answer("wrong", f"{subject}: {'; '.join(differences)}") if differences else RIGHT


def _compare_columns(subject: str, row: Mapping, true: Mapping, *columns: str) -> Answer:
    return _compare(subject, *({name: each[name] for name in columns} for each in (row, true)))


def _compare_bounds(subject: str, row: Mapping, true: Mapping, *columns: str) -> Answer:
    """Compare the figures that a row has, and check that the bounds of the others hold."""
    bounded = [name for name in columns if row[name] is None]
    for name in bounded:
        least, most = row[f"{name}_at_least"], row[f"{name}_at_most"]
        slack = EXACT * true[name]
        if not least - slack <= true[name] <= (math.inf if most is None else most) + slack:
            return Answer("wrong", f"{subject}: {name} is {true[name]}, not {least} to {most}")
    return _compare_columns(subject, row, true, *(name for name in columns if name not in bounded))


def _percentiles(twin: Twin, *columns: str) -> Iterator[Answer]:
    result = twin.percentiles
    for stream, clients in twin.streams.items():
        rows = twin.rows(result.frame, stream)
        if twin.claims_nothing and (not rows or "error_rate" in columns):
            is_silent = all(row["error_rate"] is None for row in result.frame.to_dicts())
            yield Answer("declined" if is_silent else "wrong", f"{stream}: {result.frame}")
        elif len(rows) != 1:
            yield Answer("wrong", f"{stream} has {len(rows)} rows: {result.frame}")
        elif twin.is_bounded(rows[0]):
            true = twin.truth.with_backlog_of(clients).figures(clients)
            yield _compare_bounds(stream, rows[0], true, *columns)
        else:
            yield _compare_columns(stream, rows[0], twin.counted.figures(clients), *columns)


def _without_breakdown(twin: Twin, stream: str) -> Answer | None:
    if twin.claims_nothing and doubts_waits(twin.breakdown.cautions, stream):
        return Answer("declined", f"{stream} waits for plain events")
    if not twin.rows(twin.breakdown.frame, stream):
        return Answer("declined", f"{stream} has no breakdown")
    return None


def _stage_times(twin: Twin, stream: str, column: str) -> Counter[tuple[str, str]]:
    """Sum a breakdown column by station and phase.

    The stages ``saw``, ``saw_0`` (an agent) and ``order.saw`` (a span) all belong to the saw. A
    plain delay is always listed as service, so a span ``order.saw_wait`` names it as a wait.
    """
    times = Counter()
    for row in twin.rows(twin.breakdown.frame, stream):
        station, _, suffix = row["stage"].rpartition(".")[2].partition("_")
        times[station, "waiting" if suffix == "wait" else row["phase"]] += row[column]
    return times


def _judge_objective(twin: Twin, stream: str, objective, expected, cautions) -> Iterator[Answer]:
    clients, detail = twin.streams[stream], f"{objective.name}: {objective.observations}"
    unfinished = twin.truth.unfinished_share(clients)
    if objective.verdict == "undecided":
        yield RIGHT if unfinished > INCONCLUSIVE else Answer("declined", detail)
    elif objective.verdict != expected:
        yield Answer("wrong", detail)
    elif expected == "met" and ".mean at most" in objective.name and twin.truth.has_backlog():
        shown = twin.counted.figures(clients)["mean"]
        is_flattered = twin.truth.eventual_mean(clients) > 1.2 * shown
        is_silent = is_flattered and not mentions_backlog(cautions)
        yield Answer("wrong", f"met despite a backlog: {detail} {cautions}") if is_silent else RIGHT
    else:
        yield RIGHT
