"""The captions do not deny what a single stream shows, nor take a change of the mix for its own."""

import numpy as np
import polars as pl
import pytest

from foundation_lab import (
    Backend,
    Consumer,
    Hang,
    Latency,
    Once,
    Queue,
    Simulation,
    Workload,
    exponential,
    inject,
    lab,
    poisson,
)


def with_clients(seed=1, **means):
    sim, backends = Simulation(seed), {}
    for name, mean in means.items():
        backends[name] = Backend(sim, f"{name}_db", concurrency=999, service_time=exponential(mean))
        Workload(sim, name, poisson(8), backends[name].request)
    return sim, backends


@pytest.fixture(scope="module")
def hanging():
    """The slower of two streams hangs from 30 s on, so the requests that end become faster."""
    sim, backends = with_clients(drivers=0.1, riders=0.01)
    inject(sim, backends["drivers"], Hang(), when=Once(at=30))
    return lab.run(sim, until=60)


@pytest.fixture(scope="module")
def backlog():
    """A consumer falls ever further behind, beside a healthy client."""
    sim, _ = with_clients(browsers=0.02)
    videos = Queue(sim, "videos")
    Consumer(sim, "encoder", videos, lambda message: sim.sleep(0.25))
    Workload(sim, "uploaders", poisson(5.5), lambda: videos.publish("film"))
    return lab.run(sim, until=80)


@pytest.mark.parametrize("analysis", [lab.percentiles, lab.trends])
def test_work_that_hangs_is_a_caution_that_names_its_stream(hanging, analysis):
    assert any("`drivers`" in caution for caution in analysis(hanging).cautions)


def test_work_that_hangs_is_an_anomaly_of_its_stream(hanging):
    row = lab.anomalies(hanging).frame.row(0, named=True)
    assert (row["stream"], row["start"]) == ("drivers", pytest.approx(30, abs=1))
    assert lab.anomalies(hanging.requests).cautions


@pytest.mark.parametrize("analysis", [lab.anomalies, lab.trends])
def test_a_growing_backlog_beside_healthy_requests_is_named(backlog, analysis):
    assert "videos" in str(analysis(backlog))


def test_the_clearest_trend_comes_first():
    times = np.arange(200)
    noise = np.random.default_rng(1).normal(size=(2, 200))
    wide = pl.DataFrame({"time": times, "cpu": times / 100 + noise[0], "heap": times + noise[1]})
    caption = lab.trends(wide).headline
    assert caption.startswith("`heap` gradually rose")


def test_a_report_names_the_collapse_of_a_small_stream(tmp_path):
    sim = Simulation(seed=1)
    cdn, ledger = (Backend(sim, name, concurrency=9, service_time=0.02) for name in ("cdn", "db"))
    Workload(sim, "viewers", poisson(40), cdn.request)
    Workload(sim, "payers", poisson(1.5), ledger.request)
    inject(sim, ledger, Latency(delay=0.5), when=Once(at=30))
    lab.report(lab.run(sim, until=60), tmp_path / "report.html")
    page = (tmp_path / "report.html").read_text(encoding="utf-8")
    assert "payers</code> p50 latency rose" in page


def test_a_single_stream_is_named():
    run = lab.run(with_clients(riders=0.01)[0], until=10)
    assert "`riders`" in lab.percentiles(run).headline
    assert lab.trends(run).headline.startswith("`riders` ")


def test_a_caption_across_seeds_does_not_leave_out_the_slowest_row():
    def model(seed, mean):
        return with_clients(seed, readers=0.01, writers=mean)[0]

    results = lab.sweep(model, {"mean": [0.02, 0.5]}, seeds=2, until=5, workers=0)
    caption = lab.percentiles(results).headline
    assert all(words in caption for words in ("mean=0.5", "`writers`", "p99"))


def test_one_rise_of_a_series_has_one_row():
    for seed in range(10):
        errors = np.random.default_rng(seed).poisson(np.repeat([7.5, 300], [150, 90])) / 15
        wide = pl.DataFrame({"time": np.arange(240) * 15, "errors": errors})
        assert lab.anomalies(wide).frame["start"].is_unique().all()
