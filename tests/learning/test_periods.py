"""Long recordings: a sample of periods gives the steps, and all requests give the load."""

import gc

import numpy as np
import polars as pl
import pytest

from foundation_lab import lab
from foundation_lab.learning import Model, model as models
from foundation_lab.learning.periods import choose_sample
from foundation_lab.recording.traces.requests import RequestTable
from foundation_lab.scenario.yaml.document import read_yaml
from tests.learning.by_hand import MS, first_come_first_served, random_queue, request, rows, traces


def steady(count=2500, length=4, **changes):
    """Every 10 ms, api calls db. `changes` gives other fields as functions of the number."""
    return [
        request(
            *(10 * n, 10 * n + length, "api.get", request(10 * n + 1, 10 * n + 2, "db.get")),
            **{name: value(n) for name, value in changes.items()},
        )
        for n in range(count)
    ]


@pytest.fixture
def learn(monkeypatch):
    """Return a function that learns from requests, with a sample of about 1,000 of them."""
    recording = lab.run("first_run", until=0.01)

    def model(*roots, form="exact", most=1000):
        table = RequestTable(rows(traces(*roots)), {}, [])
        monkeypatch.setattr(models, "table_of", lambda _: table)
        return Model(recording, form, None, most)

    return model


def arrivals(model, folder):
    table = pl.read_parquet(models.table_beside(model.save(folder / "model.yaml")))
    return table.drop_nulls("arrival")


def test_sample_has_whole_traces_of_periods_from_the_whole_time_without_gaps():
    sample = choose_sample(rows(traces(*steady())), 1000)
    roots = sample.rows.filter("is_root")
    numbers = roots["trace"].to_numpy()
    assert len(sample.rows) == 2 * len(roots) == pytest.approx(1000, rel=0.05)
    assert (np.diff(numbers) > 1).sum() + 1 == sample.periods == 20
    assert np.bincount(numbers // 500).tolist() == pytest.approx([100] * 5, abs=5)
    assert set(roots["start"].diff().drop_nulls()) == {10 * MS, 14 * MS}


def test_all_is_used_if_it_is_not_too_much_or_if_traces_outlast_the_periods():
    assert choose_sample(rows(traces(*steady(500))), 1000) is None
    assert choose_sample(rows(traces(*steady(600, length=300))), 1000) is None
    assert choose_sample(rows(traces(*steady(600, length=200))), 1000).periods == 2


@pytest.mark.parametrize("time", [7_000, 7_600])
def test_short_burst_shows_the_workers_and_is_not_repeated_elsewhere(learn, time, tmp_path):
    queue = first_come_first_served(time + 2.5 + np.arange(14) / 100, [1] * 14, 2)
    burst = [request(arrival, end, "db.get") for arrival, _, end in queue]
    slow = request(time + 4, time + 104)
    model = learn(*steady(), *burst, slow)
    assert model.services.filter(service="db")["workers"].item() == 2
    assert arrivals(model, tmp_path)["steps"].to_list().count("[0.1]") == 1


def test_endpoint_outside_the_periods_keeps_all_its_arrivals(learn, tmp_path):
    rare = [request(each + 5, each + 6, "api.export") for each in (3_000, 11_000, 20_000)]
    sample = choose_sample(rows(traces(*steady(), *rare)), 1000)
    assert sample.rows.filter(endpoint="export")["trace"].to_list() == [2500]
    found = arrivals(learn(*steady(), *rare), tmp_path).filter(endpoint="api.export")
    assert found["arrival"].to_list() == [3.005, 11.005, 20.005]


def test_every_request_arrives_at_its_time_and_fails_if_it_did(learn, tmp_path):
    model = learn(*steady(outcome=lambda n: "error" if n % 7 == 0 else "ok"))
    found = arrivals(model, tmp_path)
    assert found["arrival"].to_list() == [n / 100 for n in range(2500)]
    assert found["steps"].str.contains("error").to_list() == [n % 7 == 0 for n in range(2500)]
    assert found["steps"].value_counts()["count"].max() < 20

    data = read_yaml(model.text).data
    assert data["horizon"] == pytest.approx(25, abs=0.02)
    assert data["learned"]["workloads"]["api_get"]["success"] == 1 - 358 / 2500
    assert "from 5,000 calls in 25 s; steps and limits from 1,0" in data["description"]
    assert model.fit["requests"].to_list() == [2500, 2500]
    assert "come from 20 periods" in repr(model)
    assert "not typical" not in repr(model)


def test_requests_repeat_those_of_their_own_time_and_utilisation_is_that_of_all(learn, tmp_path):
    requests = [request(10 * n, 10 * n + (2 if n < 4000 else 8)) for n in range(5000)]
    model = learn(*requests)
    steps = arrivals(model, tmp_path)["steps"]
    assert (set(steps[:3600]), set(steps[4400:])) == ({"[0.002]"}, {"[0.008]"})
    assert model.services["utilisation"].item() == pytest.approx(0.8, abs=0.01)


def test_readable_form_has_the_rates_of_all_requests(learn, monkeypatch):
    monkeypatch.setattr(models, "_LEAST_REQUESTS", 0)
    faster = [request(25_000 + 5 * n, 25_001 + 5 * n) for n in range(2000)]
    data = read_yaml(learn(*steady(), *faster, form="readable").text).data
    counts = data["workloads"]["api_get"]["arrivals"]["counts"]
    assert (sum(counts), counts[0], counts[-2]) == pytest.approx((4500, 35, 70), abs=1)


def test_sample_that_is_not_typical_gets_a_caution(learn, monkeypatch):
    monkeypatch.setattr("foundation_lab.learning.cautions._FEWEST_COMPARED", 100)
    sampled = set(choose_sample(rows(traces(*steady())), 1000).rows["trace"])
    model = learn(*steady(outcome=lambda n: "ok" if n in sampled else "error"))
    (caution,) = (each for each in model.remarks() if "not typical of api.get" in each)
    assert "0 % fail in the sample, compared with 4 ms and 79" in caution


def test_arrivals_behind_a_queue_at_the_entry_are_rates(learn):
    served = [request(begin, end) for _, begin, end in random_queue(2, 0.7, 4000)]
    model = learn(*served, most=2000)
    assert model.services["workers"].item() == 2
    found = read_yaml(model.text).data["workloads"]["api_get"]["arrivals"]
    assert found == {"kind": "poisson", "rate": pytest.approx(14, rel=0.03)}


def test_too_small_a_sample_is_refused_and_the_collector_runs_again(learn):
    with pytest.raises(ValueError, match="max_requests=10 must be at least 1000"):
        learn(request(0, 1), most=10)
    was_enabled = gc.isenabled()
    learn(request(0, 1))
    assert gc.isenabled() == was_enabled


def test_sample_forecasts_more_load_as_all_requests_do(learn):
    spans = [request(arrival, end) for arrival, _, end in random_queue(4, 0.55, 10_000)]
    found = []
    for model in (learn(*spans, most=10_000), learn(*spans, most=2500)):
        durations = lab.run(model, variant="more_load").frame("request.finished")["duration"]
        workers, utilisation = model.services["workers", "utilisation"].row(0)
        found.append((workers, utilisation, len(durations), durations.quantile(0.95)))
    assert found[1] == pytest.approx(found[0], rel=0.1)
    assert found[1][0] == 4


def test_wait_for_requests_before_a_period_is_not_repeated_as_work(learn, tmp_path):
    usual = np.random.default_rng(1).exponential(100, 4000).cumsum()
    burst = 200_000 + 5 * np.arange(150)
    times = np.sort(np.r_[usual, burst])
    works = np.random.default_rng(2).uniform(50, 150, len(times))
    queue = first_come_first_served(times, works, 4)
    model = learn(*(request(arrival, end) for arrival, _, end in queue))
    repeated = arrivals(model, tmp_path)["steps"].str.strip_chars("[]").cast(pl.Float64)
    assert model.services["workers"].item() == 4
    assert repeated.max() < 0.151
