"""Which correlations are reported, and in which order."""

import numpy as np
import polars as pl
import pytest
from scipy.signal import lfilter

from foundation_lab import (
    Backend,
    LostResponse,
    Retry,
    Simulation,
    Window,
    Workload,
    analytics,
    constant_rate,
    exponential,
    inject,
    lab,
    poisson,
)
from foundation_lab.analytics.analyses.correlations import wording
from foundation_lab.analytics.analyses.correlations.evidence import MetricSeries
from foundation_lab.analytics.analyses.correlations.pooling import pooled
from foundation_lab.analytics.analyses.correlations.ranking import findings_of
from foundation_lab.analytics.analyses.correlations.stream_pairs import (
    compare_streams,
    degradation,
)
from tests.analytics import kinds

UNITS = {"latency": "s", "own time": "s", "failures": "share", "errors": "share"}


def table(**courses):
    """Return series with windows of 1 s; `own_time_of_db` stands for "own time of db"."""
    parts = []
    for number, (key, course) in enumerate(courses.items()):
        name = key.replace("_", " ")
        measure, _, subject = name.partition(" of ")
        labels = {
            "series": name,
            "subject": subject,
            "measure": measure,
            "role": "stream" if measure in {"latency", "failures"} else "service",
            "unit": UNITS.get(measure, ""),
        }
        values = pl.Series(course, dtype=pl.Float64).fill_nan(None)
        rows = {"time": np.arange(len(course), dtype=float), "value": values, "count": 10 + number}
        parts.append(pl.DataFrame(rows | labels))
    return pl.concat(parts)


def noise(seed, likeness=0.0, size=120):
    return 5 + lfilter([1], [1, -likeness], np.random.default_rng(seed).normal(size=size)) / 4


def findings(*tables, steps=0):
    runs = [compare_streams(rows, 1.0, most=24, steps=steps) for rows in tables]
    return findings_of(runs, *pooled([runs]))


def headline(rows):
    return wording.headline(findings(rows)[0], in_model_time=False)


def leading(rows):
    """Return the names of the top explanation and of what it explains."""
    first = findings(rows)[0]
    return first.links[0].related.name, first.target.name


def test_the_slow_service_is_named_before_the_queues_in_front_of_it():
    rows = lab.correlations(lab.run("slow_payments")).frame
    assert rows["stream", "related", "related_metric"].rows() == [
        ("buyers", "payments", "self_time"),
        ("buyers", "orders", "queue_length"),
        ("visitors", "gateway", "queue_length"),
    ]


def test_the_service_that_fails_is_named_and_not_those_that_pass_the_error_on():
    rows = lab.correlations(lab.run("retries_in_every_tier", until=30)).frame
    assert rows["stream", "metric", "related"].row(0) == ("web", "error_rate", "db")


def test_an_outage_leads_before_failures_that_vary_only_because_they_are_few():
    votes = table(failures_of_votes=np.arange(120) % 2).with_columns(count=1)
    web = table(
        failures_of_web=np.arange(120) < 15, errors_of_db=noise(1) + 9 * (np.arange(120) < 15)
    )
    assert leading(pl.concat([votes, web], how="vertical_relaxed")) == (
        "errors of db",
        "failures of web",
    )


def test_constant_latency_is_said_not_to_vary():
    sim = Simulation(seed=1)
    Workload(sim, "web", poisson(20), Backend(sim, "db", concurrency=99, service_time=0.1).request)
    sim.run(until=30)
    result = lab.correlations(sim.recording)
    assert result.outcome == "not found"
    assert "is constant" in result.headline


def test_constant_failures_are_stated():
    caption = headline(table(failures_of_web=np.ones(50), queue_of_db=noise(1, size=50)))
    assert caption.startswith("`web` error rate is constant at 100 %")


def test_a_strong_link_that_one_run_cannot_prove_is_undecided():
    source = table(latency_of_web=np.arange(120).clip(60), queue_of_db=np.arange(120))
    (found,) = findings(source, steps=30)
    assert (found.outcome, found.links[0].r > 0.8) == ("undecided", True)


def test_unrelated_series_are_rarely_named():
    def unrelated(seed):
        likeness = 0.8 * (seed % 2)
        queues = {f"queue_of_{n}": noise((seed, n), likeness) for n in range(1, 6)}
        return table(latency_of_web=np.exp(2 * noise(seed, likeness)), **queues)

    outcomes = [findings(unrelated(seed))[0].outcome for seed in range(20)]
    assert outcomes.count("not found") >= 18


def test_a_clear_lag_is_stated():
    load = noise(1)
    (found,) = findings(table(latency_of_web=np.roll(load, 3), load_of_db=load), steps=30)
    assert (found.links[0].lag, found.links[0].r) == pytest.approx((3, 1))


def test_a_lag_that_fits_hardly_better_than_none_is_not_stated():
    smooth = noise(1, 0.9)
    both = smooth + 3 * np.roll(smooth, 1) + 3 * noise(2)
    unshifted = pytest.approx((0, np.corrcoef(smooth, both)[0, 1]))
    (found,) = findings(table(latency_of_web=both, load_of_db=smooth), steps=30)
    assert (found.links[0].lag, found.links[0].r) == unshifted
    pairs = lab.correlations(pl.DataFrame({"time": range(120), "a": smooth, "b": both}))
    assert pairs.frame["lag", "r"].row(0) == unshifted


def test_the_strength_of_a_lag_that_is_chance_is_not_shown():
    frame = pl.DataFrame({"time": range(40), "a": noise(1, size=40), "b": noise(2, size=40)})
    pairs = lab.correlations(frame)
    assert pairs.outcome == "not found"
    assert pairs.frame["r"][0] == pytest.approx(np.corrcoef(frame["a"], frame["b"])[0, 1])


def test_a_replica_that_stopped_before_the_incident_does_not_explain_it():
    latency = noise(1) + 50 * (np.arange(120) >= 60)
    early = np.where(np.arange(120) < 50, noise(1), np.nan)
    source = table(latency_of_web=latency, own_time_of_old=early, queue_of_new=latency + noise(2))
    assert leading(source)[0] == "queue of new"


def test_what_falls_in_an_incident_is_named_after_what_rises():
    source = table(
        failures_of_web=noise(1) / 9,
        own_time_of_db=9 - noise(1),
        queue_of_db=noise(1) + noise(2) / 2,
    )
    assert leading(source)[0] == "queue of db"


def test_sparse_work_is_not_explained_by_its_own_rate():
    """A slow job ends in a later window than it began, and so in one without an arrival."""
    sim = Simulation(seed=1)
    disk = Backend(sim, "disk", service_time=exponential(1))
    Workload(sim, "jobs", constant_rate(0.2), disk.request)
    run = lab.run(sim, until=300)

    def compared(window):
        pairs = compare_streams(analytics.time_series(run, window=window), window, most=24).pairs
        return set(pairs.filter(second="latency of jobs")["first"])

    assert "own time of disk" in compared(1)
    assert not {"rate of jobs", "load of disk"} & compared(1)
    assert {"rate of jobs", "load of disk"} <= compared(12)


def test_a_column_that_is_computed_from_another_does_not_lead():
    busy = noise(1)
    frame = pl.DataFrame({"time": range(120), "busy": busy, "idle": 9 - busy})
    caption = lab.correlations(frame.with_columns(p99=busy + noise(2) / 2)).headline
    assert "`p99`" in caption
    assert lab.correlations(frame).frame["r"][0] == pytest.approx(-1)


def test_metrics_and_long_frames_are_compared_in_all_pairs():
    assert set(lab.correlations(kinds.metrics()).frame["series", "related"].row(0)) == {
        "cpu",
        "queue",
    }
    long = pl.DataFrame({"time": range(120), "a": noise(1), "b": noise(1) + noise(2)})
    found = lab.correlations(long.unpivot(index="time"))
    assert found.frame["r"][0] == pytest.approx(np.corrcoef(long["a"], long["b"])[0, 1])


def test_lost_responses_are_timeouts_of_their_server_and_no_refusals():
    sim = Simulation(seed=1)
    db = Backend(sim, "db", concurrency=8, service_time=exponential(0.05))
    retry = Retry(sim, "retry", max_attempts=5, attempt_timeout=1)
    Workload(sim, "web", poisson(6), lambda: retry.call(db.request))
    inject(sim, db, LostResponse(probability=0.3), when=Window(start=30, duration=20))
    sim.run(until=100)
    series = analytics.time_series(sim.recording, window=2)
    lost = sim.recording.calls.filter(service="db", outcome="timeout")
    assert 2 * series.filter(series="timeouts of db")["value"].sum() == len(lost) > 20
    assert series.filter(measure="refusals").is_empty()
    top = lab.correlations(sim.recording).frame["related", "related_metric", "outcome"].row(0)
    assert top == ("db", "timeouts", "found")


@pytest.mark.parametrize("streams", [24, 25])
def test_streams_that_are_not_compared_are_counted(streams):
    courses = {f"latency_of_client{number}": noise(number) for number in range(streams)}
    evidence = compare_streams(table(**courses, own_time_of_db=noise(0)), 1.0, most=24)
    assert evidence.omitted == streams - 24


@pytest.mark.parametrize(
    ("name", "values", "size"),
    [
        ("latency", [1] * 20 + [40] * 20, np.log(39 / 2)),  # less a noise of 1 on either side
        ("latency", [1, 9] * 20, 0),
        ("latency", [3], 0),
        ("latency", [10] * 20 + [30] + [10] * 19, 0),  # a single outlier
        ("latency", [100] * 20 + [139] * 20, np.log(138 / 101)),
        ("failures", [0.5] * 40, -np.log(1 - 0.4512345)),  # the lower bound for 200 of 400
    ],
)
def test_degradation(name, values, size):
    assert degradation(MetricSeries.of(table(**{f"{name}_of_web": values}))) == pytest.approx(size)


@pytest.mark.parametrize(("factor", "order"), [(1.7, ["calm", "web"]), (2.3, ["web", "calm"])])
def test_an_unexplained_stream_leads_only_if_it_degraded_much(factor, order):
    web = noise(1) * np.where(np.arange(120) < 60, 1, factor)
    source = table(latency_of_web=web, latency_of_calm=noise(2), queue_of_db=noise(2))
    assert [finding.target.subject for finding in findings(source)] == order
    assert findings(source)[0].outcome == ("found" if order[0] == "calm" else "not found")


def test_of_steady_streams_the_one_that_varies_most_leads():
    source = table(latency_of_a=noise(1), latency_of_b=9 * noise(2), queue_of_db=noise(3))
    assert [finding.target.subject for finding in findings(source)] == ["b", "a"]


def test_replicas_that_correlate_alike_are_named_together():
    shares = {"a": 0.05, "b": 0.1, "c": 0.5}
    queues = {f"queue_of_{name}": noise(1) + share * noise(2) for name, share in shares.items()}
    caption = headline(table(latency_of_web=noise(1), **queues))
    assert caption.startswith("`web` mean latency correlates with queue length in `a` and `b` (")


def test_of_moderate_links_only_the_strongest_is_reported():
    first, second, third = (noise(seed, size=2000) for seed in range(3))
    latency = 4 * first + 5 * second + 6 * third
    (found,) = findings(table(latency_of_web=latency, own_time_of_a=first, queue_of_b=second))
    assert [link.related.name for link in found.links] == ["queue of b"]
    (weak,) = findings(table(latency_of_web=first + 5 * third, own_time_of_a=first))
    assert weak.outcome == "not found"


def test_errors_that_a_service_passes_on_explain_nothing():
    errors = {"errors_of_api": noise(1), "own_errors_of_api": noise(3)}
    source = table(failures_of_web=noise(1) / 9, errors_of_db=noise(1) + noise(2) / 2, **errors)
    assert leading(source)[0] == "errors of db"


def test_two_failures_in_a_sparse_stream_are_no_degradation():
    rows = table(failures_of_web=[0] * 50 + [1, 1] + [0] * 48).with_columns(count=1)
    assert degradation(MetricSeries.of(rows)) < 0.01
