"""`lab.learn` on recordings of systems whose truth is known."""

import numpy as np
import polars as pl
import pytest

from foundation_lab import formats, lab
from foundation_lab.learning.limits.search import Quality
from foundation_lab.learning.readable.correlation import find_correlations
from foundation_lab.learning.system import System
from foundation_lab.recording.traces.requests import traces_of
from foundation_lab.scenario.sections.services.steps import call_sites, own_seconds
from foundation_lab.scenario.yaml.document import read_yaml
from tests.learning.random_systems import imported, one_in_ten, random_system, scenario

WORK = {"work": {"kind": "gamma", "mean": 0.1, "shape": 2}}


@pytest.fixture(autouse=True)
def fits_of_one_run(monkeypatch):
    monkeypatch.setattr("foundation_lab.learning.model._LEAST_REQUESTS", 0)


@pytest.fixture
def precise_fits(monkeypatch):
    """Give the readable form several runs, for the tests that look at its fit."""
    monkeypatch.setattr("foundation_lab.learning.model._LEAST_REQUESTS", 20_000)


def server(*steps, workers=999, **more):
    return {"kind": "server", "workers": workers, "endpoints": {"get": [*steps]}, **more}


def run(arrivals=None, horizon=100, **services):
    web = {"call": ["api"], "arrivals": arrivals or {"kind": "poisson", "rate": 10}}
    return lab.run(scenario({"services": services, "workloads": {"web": web}, "horizon": horizon}))


def readable(recording):
    return read_yaml(lab.learn(recording, form="readable").text).data


def steps(recording):
    return readable(recording)["services"]["api"]["endpoints"]["get"]


@pytest.fixture(scope="module")
def random_run():
    truth = random_system(4, requests=15_000, most=8)
    return truth, lab.run(scenario(truth))


@pytest.mark.parametrize("form", ["exact", "readable"])
@pytest.mark.usefixtures("precise_fits")
def test_model_of_a_random_system_has_its_workers_and_latencies(form, random_run):
    truth, recording = random_run
    model = lab.learn(recording, form=form)
    found = dict(model.services.filter(basis="observed")["service", "workers"].iter_rows())
    assert len(found) >= 4
    assert found == {name: truth["services"][name]["workers"] for name in found}
    fit = model.fit.filter(pl.col("requests") > 1000)
    assert fit["p50_model"].to_list() == pytest.approx(fit["p50"].to_list(), rel=0.1)
    assert fit["p95_model"].to_list() == pytest.approx(fit["p95"].to_list(), rel=0.2)


@pytest.mark.parametrize(("work", "workers"), [(WORK, 2), (0.3, 4), (4.6, 50)])
def test_workers_are_found_for_random_and_constant_times(work, workers):
    found = lab.learn(run(api=server(work, workers=workers))).services
    assert found["workers", "basis"].rows() == [(workers, "observed")]


def test_service_without_a_queue_gets_a_lower_bound_and_no_limit():
    model = lab.learn(run(api=server(WORK)))
    assert f"# at least {model.services['at_least'].item()}:" in model.text
    assert "do not show how many workers api has" in repr(model)
    assert lab.run(model).frame("server.finished")["wait"].max() == 0


@pytest.mark.parametrize("limit", [0, 3])
def test_queue_limit_is_learned_from_rejections(limit):
    model = lab.learn(run(api=server(WORK, WORK, workers=2, queue_limit=limit)))
    api = model.scenario().services["api"]
    assert (api.workers, api.queue_limit) == (2, limit)
    assert model.fit["error_rate_model"].item() == pytest.approx(
        model.fit["error_rate"].item(), abs=0.015
    )


def test_workers_are_found_if_spans_begin_after_the_queue():
    served = run(api=server(WORK, workers=2)).frame("server.finished")
    spans = served.select("time", start=pl.col("time") - pl.col("busy"), service="service_id")
    model = lab.learn(imported(spans.with_columns(status=200)))
    assert model.services["workers", "basis"].rows() == [(2, "estimated")]


def test_readable_form_has_order_loops_fan_out_and_chances():
    known = [
        {"work": "5ms"},
        {"parallel": ["a.get", ["b.get", {"work": "20ms"}, "c.get"]]},
        {"call": "d.get", "repeat": 3},
        {"call": "e.get", "fan_out": 4},
    ]
    either = {"choose": [{"weight": 3, "steps": "g"}, {"steps": "h"}]}
    api = server(*known, {"call": "f", "chance": 0.3}, either, error_rate=0.1)
    *found, optional, choice, errors = steps(
        run(api=api, **dict.fromkeys("abcdefgh", server(WORK)))
    )
    assert found == known
    assert optional == {"call": "f.get", "chance": pytest.approx(0.3, abs=0.04)}
    assert choice["choose"][0] == {"steps": "g.get", "weight": pytest.approx(0.75, abs=0.04)}
    assert errors == {"error_rate": pytest.approx(0.1, abs=0.03)}


def test_calls_that_depend_on_each_other_become_kinds_of_requests():
    ways = [["a.get", "b.get", "c.get"], "b.get", {"error_rate": 1}]
    api = server({"choose": [{"weight": 3 - n, "steps": each} for n, each in enumerate(ways)]})
    (choice,) = steps(run(api=api, **dict.fromkeys("abc", server(0.1))))
    good, bad = (each["steps"] for each in choice["choose"])
    assert [*(each["steps"] for each in good["choose"]), bad] == ways


@pytest.fixture(scope="module")
def exported_retries(tmp_path_factory):
    recording = run(
        api=server({"call": ["again", "limit", "db"]}),
        db=server(WORK, error_rate=0.3),
        again={"kind": "retry", "max_attempts": 3, "backoff": {"kind": "exponential", "base": 0.1}},
        limit={"kind": "timeout", "seconds": 0.2},
    )
    return formats.write_otlp(recording, tmp_path_factory.mktemp("retries") / "traces.jsonl")


@pytest.mark.parametrize("form", ["exact", "readable"])
@pytest.mark.usefixtures("precise_fits")
def test_retries_and_time_limits_are_learned_from_exported_traces(form, exported_retries):
    model = lab.learn(exported_retries, form=form)
    services = model.scenario().services
    retry = services["db_retry"]
    assert (retry.max_attempts, retry.backoff.base, retry.backoff.factor) == (3, 0.1, 2)
    assert services["db_timeout"].seconds == 0.2
    fit = model.fit
    assert fit["error_rate_model"].to_list() == pytest.approx(fit["error_rate"].to_list(), abs=0.02)


def test_ignored_errors_and_background_calls_are_learned():
    known = [{"call": ["a.get"], "ignore_errors": True}, {"call": ["b.get"], "background": True}]
    assert steps(run(api=server(*known), a=server(WORK, error_rate=0.2), b=server(0.01))) == known


def test_requests_that_a_failure_cut_short_keep_their_later_calls():
    model = lab.learn(run(api=server("a", "b"), a=server(WORK, error_rate=0.5), b=server(WORK)))
    sites = call_sites(model.scenario().services["api"].endpoints["get"])
    assert [site.times for site in sites] == pytest.approx([1, 1])
    assert model.fit["error_rate_model"][0] == model.fit["error_rate"][0]


def test_exact_form_keeps_each_call_with_its_caller():
    api = server({"parallel": ["a", "b"]})
    fit = lab.learn(run(api=api, a=server("db"), b=server("db"), db=server(WORK))).fit
    assert fit["p95_model"].to_list() == pytest.approx(fit["p95"].to_list(), rel=0.01)


def test_clock_that_is_ahead_is_not_mistaken_for_the_background_or_the_reverse():
    later = {"call": ["mail.get"], "background": True}
    calls = run(api=server(0.1, "db", later), db=server(WORK), mail=server(0.01)).calls
    ahead = pl.col("start", "time") + 0.05 * (pl.col("service") == "db")
    assert steps(imported(calls.with_columns(ahead))) == [{"work": "100ms"}, "db.get", later]


def test_endpoint_in_a_table_without_kinds_is_called_from_inside_and_from_outside():
    calls = run(horizon=20, api=server(0.01, "db", 0.01), db=server(0.1)).calls.filter(
        kind="server"
    )
    direct = (pl.col("service") == "api") & (pl.col("start") > 16)
    learned = lab.learn(imported(calls.filter(~direct).drop("kind", "client"))).scenario()
    assert [each.call for each in learned.workloads.values()] == [["api.get"], ["db.get"]]


def test_retries_of_a_client_are_not_taken_for_arrivals():
    learned = lab.learn(lab.run("first_run", until=20)).scenario()
    (workload,) = learned.workloads.values()
    assert workload.call != ["db.request"]
    assert learned.services["db_retry"].max_attempts > 1


def test_workers_are_found_with_a_clock_of_milliseconds():
    quick = {"work": {"kind": "exponential", "mean": 0.003}}
    calls = run({"kind": "poisson", "rate": 500}, 4, api=server(quick, workers=2)).calls
    assert (
        lab.learn(imported(calls.with_columns(pl.col("start", "time").round(3))))
        .services["workers"]
        .item()
        == 2
    )


@pytest.mark.usefixtures("precise_fits")
def test_readable_form_keeps_the_tail_that_decides_a_fan_out():
    recording = run(horizon=50, api=server({"call": "db", "fan_out": 20}), db=server(WORK))
    fit = lab.learn(recording, form="readable").fit
    assert fit["p95_model"][0] == pytest.approx(fit["p95"][0], rel=0.07)


def test_rate_that_changes_becomes_a_table_if_counts_would_be_noisy():
    arrivals = {"kind": "piecewise", "table": [[0, 5], [50, 25]]}
    (web,) = readable(run(arrivals, api=server("db", 0.1), db=server(0.1)))["workloads"].values()
    table = [number for row in web["arrivals"]["table"] for number in row]
    assert table == pytest.approx([0, 5, 50, 25, 100, 15], rel=0.1)


def test_rate_that_changes_becomes_counts_that_repeat():
    recording = run({"kind": "piecewise", "table": [[0, 10], [50, 40]]}, api=server(0.1))
    model = lab.learn(recording, form="readable")
    same, more = (lab.run(model, variant=v).frame("request.started") for v in (None, "more_load"))
    recorded = recording.frame("request.finished")
    assert len(same) == len(recorded)
    assert len(more) == pytest.approx(len(recorded) + (recorded["time"] < 50).sum(), rel=0.02)
    assert max(map(len, model.text.splitlines())) <= 110


@pytest.mark.parametrize("kinds", [20_000, 30])
def test_readable_form_keeps_the_load_of_rare_kinds_of_requests(kinds, monkeypatch):
    monkeypatch.setattr("foundation_lab.learning.model._ALL_KINDS", kinds)
    names = "abcdefghij"
    calls = [{"call": f"{name}.get", "chance": 0.25} for name in names]
    recording = run(horizon=60, api=server(0.01, *calls), **dict.fromkeys(names, server(0.01)))
    found = lab.learn(recording, form="readable").scenario().services["api"].endpoints["get"]
    assert sum(site.times for site in call_sites(found)) == pytest.approx(2.5, rel=0.07)
    if kinds > 30:
        assert [step.call for step in found[1:]] == [each["call"] for each in calls]


def test_waiting_is_taken_out_of_sampled_traces():
    ramp = {"kind": "ramp", "start_rate": 5, "end_rate": 26, "duration": 1500}
    recording = run(ramp, 1500, api=server(WORK, workers=3))
    assert recording.calls["duration"].mean() > 0.13
    api = lab.learn(one_in_ten(recording), sample_rate=0.1).scenario().services["api"]
    assert (api.workers, own_seconds(api.endpoints["get"])) == (3, pytest.approx(0.1, rel=0.1))


def test_sampled_calls_that_wait_for_each_other_show_the_workers_under_a_constant_load():
    api = server({"call": "db", "fan_out": 2})
    recording = run({"kind": "poisson", "rate": 2}, 600, api=api, db=server(WORK, workers=1))
    db = lab.learn(one_in_ten(recording), sample_rate=0.1).scenario().services["db"]
    assert (db.workers, own_seconds(db.endpoints["get"])) == (1, pytest.approx(0.1, rel=0.15))


def test_slow_cases_in_sampled_traces_are_not_taken_for_waiting():
    api = server(WORK, {"work": 1, "chance": 0.1})
    model = lab.learn(one_in_ten(run(horizon=400, api=api)), sample_rate=0.1)
    steps = model.scenario().services["api"].endpoints["get"]
    assert (model.services["basis"].item(), own_seconds(steps)) == (
        "unknown",
        pytest.approx(0.2, rel=0.15),
    )


def test_sampled_traces_give_the_full_load():
    model = lab.learn(one_in_ten(run(horizon=300, api=server(WORK))), sample_rate=0.1)
    assert len(lab.run(model).frame("request.finished")) == pytest.approx(3000, rel=0.15)


@pytest.mark.usefixtures("precise_fits")
def test_readable_form_keeps_that_slow_requests_are_slow_throughout():
    times = {"kind": "quantiles", "p50": 0.01, "p99": 0.2}
    alike = {"work": times, "correlation": 0.95}
    recording = run(api=server(alike, "a", alike, "b"), a=server(alike), b=server(alike))
    entry = lab.learn(recording, form="readable").fit.row(0, named=True)
    assert entry["p50"] < 0.048  # with independent times, it would be 0.067
    assert entry["p50_model"] == pytest.approx(entry["p50"], rel=0.08)
    assert entry["p95_model"] == pytest.approx(entry["p95"], rel=0.08)


@pytest.fixture(scope="module")
def correlated_run():
    alike = {"work": {"kind": "quantiles", "p50": 0.01, "p99": 0.2}, "correlation": 0.9}
    api = server(alike, "a", alike, "b", *({"call": name, "chance": 0.5} for name in "cdef"))
    return run(api=api, a=server(alike), **dict.fromkeys("bcdef", server(0.001)))


@pytest.mark.parametrize("kinds", [20_000, 3, 1])
def test_correlation_across_services_survives_a_limit_on_kinds_of_requests(kinds, correlated_run):
    _, own = System(traces_of(correlated_run).requests, Quality()).readable(kinds)
    assert find_correlations(own, np.ones(2)) == pytest.approx([0.9] * 3, abs=0.15)


def test_exact_form_has_variants_and_repeats_its_arrivals():
    model = lab.learn(run(api=server(0.1)))
    same, more, slow = (lab.run(model, variant=each) for each in (None, "more_load", "slow_api"))
    assert len(more.calls) / len(same.calls) == pytest.approx(1.5, rel=0.05)
    assert slow.calls["duration"].median() == pytest.approx(0.2)
    assert lab.reproduce(same).identical
