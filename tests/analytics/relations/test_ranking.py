"""What goes together with the latency and the failures of streams, and how it is said."""

from functools import cache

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
from foundation_lab.reporting.of_results.plots import plot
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


def conclusion(source, **options):
    return analytics.conclusion(analytics.correlations(source, **options))


@cache
def run():
    return lab.run("slow_payments")


@cache
def slow_payments():
    return analytics.correlations(run())


def test_the_slow_service_is_named_before_the_queues_in_front_of_it():
    caption = analytics.conclusion(slow_payments()).caption
    assert caption.startswith("The latency of buyers goes with the own time of payments (0.8")
    assert "also goes with the queue of orders" in caption
    assert "The latency of visitors goes with the queue of gateway" in caption


def test_the_pairs_of_services_come_first_and_a_notebook_shows_the_others():
    earlier = analytics.correlations(run().calls)
    assert slow_payments().head(len(earlier)).equals(earlier)
    later = slow_payments().slice(len(earlier))
    assert later.row(0)[:2] == ("own time of payments", "latency of buyers")
    assert f"shows {len(later)} of the {len(slow_payments())} rows" in slow_payments()._repr_html_()


def test_plot_shows_the_leading_pair_under_the_finding():
    chart = plot(slow_payments())
    assert analytics.conclusion(slow_payments()).caption.startswith(f"{chart.title}.")
    series = analytics.time_series(run())
    names = ["latency of buyers", "own time of payments"]
    assert [(panel.heading, panel.y.title) for panel in chart.panels] == [(n, "s") for n in names]
    drawn = [line.y[:-2] for line in chart.marks]  # two more points end the last step
    for name, values in zip(names, drawn, strict=True):
        assert values == pytest.approx(series.filter(series=name)["value"].to_numpy())
    stated = slow_payments().filter(first=names[1], second=names[0])["correlation"][0]
    assert stated == pytest.approx(np.corrcoef(*drawn)[0, 1])


def test_the_service_that_fails_is_named_and_not_those_that_pass_the_error_on():
    caption = conclusion(lab.run("retries_in_every_tier", until=30)).caption
    assert caption.startswith("The failures of web go with the errors of db (")


def test_a_series_that_is_equal_by_construction_is_no_finding():
    sim = Simulation(seed=1)
    db = Backend(sim, "db", concurrency=99, service_time=exponential(0.05))
    Workload(sim, "web", poisson(20), db.request)
    sim.run(until=60)
    pairs = analytics.correlations(sim.recording)
    assert pairs.filter("is_repeat", second="latency of web")["first"].to_list() == [
        "own time of db"
    ]
    assert analytics.conclusion(pairs).caption.startswith("The latency of web is spent in db, not")
    assert [panel.heading for panel in plot(pairs).panels] == ["latency of web"]


def test_an_outage_leads_before_failures_that_vary_only_because_they_are_few():
    votes = table(failures_of_votes=np.arange(120) % 2).with_columns(count=1)
    web = table(
        failures_of_web=np.arange(120) < 15, errors_of_db=noise(1) + 9 * (np.arange(120) < 15)
    )
    caption = conclusion(pl.concat([votes, web], how="vertical_relaxed")).caption
    assert caption.startswith("The failures of web go with the errors of db")


def test_work_that_hangs_is_a_caution():
    sim = Simulation(seed=1)

    def serve():
        yield 0.1 if sim.now < 20 else sim.event()

    Workload(sim, "web", poisson(5), serve)
    sim.run(until=60)
    assert "overdue work" in conclusion(sim.recording).cautions[0]


def test_constant_latency_is_said_not_to_vary():
    sim = Simulation(seed=1)
    Workload(sim, "web", poisson(20), Backend(sim, "db", concurrency=99, service_time=0.1).request)
    sim.run(until=30)
    outcome, _, caption = conclusion(sim.recording)
    assert (outcome, caption.partition(".")[0]) == ("not found", "Latency and failures do not vary")


def test_constant_failures_are_stated():
    caption = conclusion(table(failures_of_web=np.ones(50), queue_of_db=noise(1, size=50))).caption
    assert caption.startswith("100 % of the work of web failed throughout.")


def test_a_strong_link_that_one_run_cannot_prove_is_undecided():
    source = table(latency_of_web=np.arange(120).clip(60), queue_of_db=np.arange(120))
    outcome, (caution,), _ = conclusion(source)
    assert outcome == "undecided"
    assert caution.startswith("Undecided: the link with queue of db is strong (0.8")
    assert "lab.sweep" in caution
    title = plot(analytics.correlations(source)).title
    assert title.startswith("Perhaps by chance, the latency of web goes with the queue of db")


def test_unrelated_series_are_rarely_named():
    def unrelated(seed):
        likeness = 0.8 * (seed % 2)
        queues = {f"queue_of_{n}": noise((seed, n), likeness) for n in range(1, 6)}
        return table(latency_of_web=np.exp(2 * noise(seed, likeness)), **queues)

    outcomes = [conclusion(unrelated(seed)).outcome for seed in range(20)]
    assert outcomes.count("not found") >= 18


def test_a_clear_lag_is_stated():
    load = noise(1)
    found = analytics.correlations(table(latency_of_web=np.roll(load, 3), load_of_db=load))
    assert found.select("lag", "is_lag_clear").row(0) == (3, True)
    assert plot(found).title == "The latency of web follows the load of db by 3 s (1.00)"


def test_a_lag_that_fits_hardly_better_than_none_is_not_stated():
    smooth = noise(1, 0.9)
    both = smooth + 3 * np.roll(smooth, 1) + 3 * noise(2)
    (of_stream,) = analytics.correlations(table(latency_of_web=both, load_of_db=smooth)).to_dicts()
    assert (of_stream["lag"], of_stream["correlation"]) == (0, of_stream["unshifted"])
    pairs = analytics.correlations(pl.DataFrame({"time": range(120), "a": smooth, "b": both}))
    assert pairs.select("lag", "is_lag_clear").row(0) == (1, False)
    assert plot(pairs).title == f"The series b goes with a ({np.corrcoef(smooth, both)[0, 1]:.2f})"


def test_the_plot_does_not_show_the_strength_of_a_lag_that_is_chance():
    frame = pl.DataFrame({"time": range(40), "a": noise(1, size=40), "b": noise(2, size=40)})
    pairs = analytics.correlations(frame)
    assert pairs["lag"][0] != 0
    assert analytics.conclusion(pairs).outcome == "not found"
    assert plot(pairs).marks[0].x == pytest.approx([np.corrcoef(frame["a"], frame["b"])[0, 1]])


def test_a_replica_that_stopped_before_the_incident_does_not_explain_it():
    latency = noise(1) + 50 * (np.arange(120) >= 60)
    early = np.where(np.arange(120) < 50, noise(1), np.nan)
    source = table(latency_of_web=latency, own_time_of_old=early, queue_of_new=latency + noise(2))
    assert conclusion(source).caption.startswith("The latency of web goes with the queue of new")


def test_what_falls_in_an_incident_is_named_after_what_rises():
    source = table(
        failures_of_web=noise(1) / 9,
        own_time_of_db=9 - noise(1),
        queue_of_db=noise(1) + noise(2) / 2,
    )
    assert conclusion(source).caption.startswith("The failures of web go with the queue of db")


def test_sparse_work_is_not_explained_by_its_own_rate():
    """A slow job ends in a later window than it began, and so in one without an arrival."""
    sim = Simulation(seed=1)
    disk = Backend(sim, "disk", service_time=exponential(1))
    Workload(sim, "jobs", constant_rate(0.2), disk.request)
    run = lab.run(sim, until=300)

    def compared(window):
        return set(
            analytics.correlations(run, window=window).filter(second="latency of jobs")["first"]
        )

    assert "own time of disk" in compared(1)
    assert not {"rate of jobs", "load of disk"} & compared(1)
    assert {"rate of jobs", "load of disk"} <= compared(12)


def test_a_column_that_is_computed_from_another_does_not_lead():
    busy = noise(1)
    frame = pl.DataFrame({"time": range(120), "busy": busy, "idle": 9 - busy})
    caption = conclusion(frame.with_columns(p99=busy + noise(2) / 2)).caption
    assert caption.startswith("The series p99 goes ")
    assert "The series busy and idle only repeat each other" in caption


def test_metrics_and_long_frames_are_compared_in_all_pairs():
    assert analytics.correlations(kinds.metrics()).select("first", "second").rows() == [
        ("cpu", "queue")
    ]
    long = pl.DataFrame({"time": range(120), "a": noise(1), "b": noise(1) + noise(2)})
    found = analytics.correlations(long.unpivot(index="time"))
    assert found["correlation"][0] == pytest.approx(np.corrcoef(long["a"], long["b"])[0, 1])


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
    assert "goes with the timeouts of db" in conclusion(sim.recording).caption


@pytest.mark.parametrize("streams", [24, 25])
def test_caption_says_if_some_streams_are_not_compared(streams):
    courses = {f"latency_of_client{number}": noise(number) for number in range(streams)}
    caption = conclusion(table(**courses, own_time_of_db=noise(0))).caption
    assert ("24 series of streams that vary most" in caption) == (streams > 24)
