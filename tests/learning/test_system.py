"""Both forms of a system, and its assessment, on requests written by hand."""

import json

import pytest

from foundation_lab.learning import assessment
from foundation_lab.learning.assessment import assess_services, measure_fit
from foundation_lab.learning.limits.search import Quality
from foundation_lab.learning.limits.workers import InferredWorkers
from foundation_lab.learning.system import System
from tests.learning.by_hand import MS, request, sequence, snapshot, traces
from tests.learning.limits.queued import behind_a_queue, bursts, with_waits
from tests.learning.random_systems import scenario


def system(*roots, **quality):
    return System(traces(*roots), Quality(**quality))


def steps(found):
    return [json.loads(each) for each in found.table()["steps"]]


@pytest.mark.parametrize(("end", "horizon"), [(12_345, 12.36), (999.95, 1.0001), (0, 0.001002)])
def test_horizon_is_just_after_the_last_request_from_outside(end, horizon):
    found = system(request(0, end, "api.get", request(0, 99_000, "mail.get")))
    assert found.horizon == pytest.approx(horizon)


def test_system_has_the_waits_in_copies_of_its_requests():
    requests = traces(*with_waits(bursts(20, 3, 1)))
    before = snapshot(requests)
    found = System(requests, Quality())
    assert steps(found) == [[0.1]] * 60
    assert snapshot(requests) == before


def test_wait_before_a_span_becomes_part_of_the_request():
    calls = behind_a_queue(bursts(16, 3, 2))
    callers = [request(each.sent / MS, each.received / MS, "web.get", each) for each in calls]
    third = system(*callers).services["api"][2]
    assert (third.start / MS, third.begin / MS) == pytest.approx((1000.2, 1100))


@pytest.mark.parametrize(
    ("options", "workers"),
    [
        ({}, InferredWorkers(1, 1, "observed")),
        ({"is_coarse": True}, InferredWorkers(None, 1, "unknown")),
        ({"is_coarse": True, "sample_rate": 0.5}, InferredWorkers(None, 1, "unknown")),
        ({"sample_rate": 0.5}, InferredWorkers(None, 1, "unknown")),
    ],
)
def test_coarse_and_sampled_traces_have_their_own_methods(options, workers):
    assert system(*with_waits(bursts(20, 3, 1)), **options).workers == {"api": workers}


def test_table_has_the_arrival_and_the_steps_of_each_request():
    first = request(0, 5, "api.get", request(1, 2, "db.get"))
    calls = request(103, 109, "db.get", sent=102), request(104, 108, "mail.get")
    second = request(100, 120, "api.get", *calls, outcome="error")
    found = system(first, second)
    assert found.table()["endpoint", "arrival"].rows() == [
        ("api.get", 0),
        ("api.get", 0.1),
        ("db.get", None),
        ("db.get", None),
        ("mail.get", None),
    ]
    branches = [
        [{"delay": 0.001}, {"call": "db.get", "rows": [1]}],
        [0.002, {"call": "mail.get", "rows": [0]}],
    ]
    assert steps(found)[:2] == [
        [0.001, {"call": "db.get", "rows": [0]}, 0.003],
        [0.002, {"parallel": branches}, 0.011, {"error_rate": 1}],
    ]


def test_request_that_only_lost_its_caller_is_not_an_arrival():
    found = system(request(0, 1, "db.get"), sequence("db"), sequence("db"))
    assert found.table().filter(endpoint="db.get")["arrival"].null_count() == 3


def test_requests_that_a_full_queue_rejected_borrow_the_steps_of_others():
    rejected = [request(3, 3, outcome="rejected") for _ in range(8)]
    found = system(request(0, 10), request(1, 5), *rejected)
    assert steps(found) == [[0.01], [0.004]] * 5
    assert found.exact("t")["services"]["api"]["queue_limit"] == 0
    assert steps(system(request(0, 10), rejected[0]))[1] == [{"error_rate": 1}]


def test_exact_form_reads_steps_and_arrivals_from_the_table():
    found = system(sequence("db", 89.95))
    db = {"recorded": {"file": "t", "endpoint": "db.get"}}
    api = {"recorded": {"file": "t", "endpoint": "api.get", "calls": {"db.get": "db.get"}}}
    arrivals = {"kind": "recorded", "file": "t", "endpoint": "api.get", "period": found.horizon}
    assert found.exact("t") == {
        "services": {
            "api": {"kind": "server", "workers": None, "endpoints": {"get": api}},
            "db": {"kind": "server", "workers": None, "endpoints": {"get": db}},
        },
        "workloads": {"api_get": {"call": ["api.get"], "arrivals": arrivals}},
    }


def test_both_forms_of_a_sample_have_the_load_of_all_traces():
    found = system(request(0, 1), request(1000, 1998.5), sample_rate=0.1)
    for sections in (found.exact("t"), found.readable(9)[0]):
        arrivals = sections["workloads"]["api_get"]["arrivals"]
        assert arrivals == {"kind": "poisson", "rate": pytest.approx(10)}


def test_entries_with_similar_names_get_different_workloads():
    found = system(request(0, 1, "a.b_c"), request(0, 1, "a_b.c"))
    assert list(found.exact("t")["workloads"]) == ["a_b_c", "a_b_c_2"]


def test_each_caller_gets_its_own_policies_with_the_retry_outside():
    def caller(target):
        attempts = [request(20 * n, 20 * n + 10, "db.get", outcome="timeout") for n in range(3)]
        return request(0, 60, target, *attempts, request(60, 99, "mail.get"))

    services = system(caller("api.a"), caller("db_retry.b")).exact("t")["services"]
    assert services["api"]["endpoints"]["a"]["recorded"]["calls"] == {
        "db.get": {"call": ["db_retry_2", "db_timeout", "db.get"], "ignore_errors": True},
        "mail.get": {"call": ["mail.get"], "background": True},
    }
    assert services["db_timeout_2"] == {"kind": "timeout", "seconds": 0.01}
    assert services["db_retry_3"]["max_attempts"] == 3


@pytest.mark.parametrize(
    ("outcomes", "abandoned"), [("ok ok cancelled", "served"), ("ok cancelled", None)]
)
def test_server_serves_abandoned_requests_if_most_of_them_succeeded(outcomes, abandoned):
    requests = [request(0, 9, outcome=each, answer="timeout") for each in outcomes.split()]
    api = system(*requests, request(20, 21)).exact("t")["services"]["api"]
    assert api.get("abandoned") == abandoned


@pytest.mark.parametrize(
    ("given_up", "abandoned", "assumed"),
    [
        ({}, "served", ["api"]),
        ({"outcome": "ok", "answer": "timeout"}, "served", []),
        ({"outcome": "cancelled", "answer": "timeout"}, None, []),
        ({"outcome": "timeout", "has_span": False}, "served", ["api"]),
    ],
)
def test_real_server_serves_abandoned_requests_unless_spans_cancel(given_up, abandoned, assumed):
    found = system(request(0, 9, **given_up), request(20, 21), is_imported=True)
    assert found.exact("t")["services"]["api"].get("abandoned") == abandoned
    assert list(found.assumed) == assumed


@pytest.mark.parametrize(
    ("count", "spread", "sample_rate", "stratify"),
    [(200, 9, 1, {"get": 200}), (200, 9, 0.1, {"get": 2000}), (199, 9, 1, None), (200, 1, 1, None)],
)
def test_many_varying_requests_are_stratified_over_all_traces(count, spread, sample_rate, stratify):
    requests = [request(100 * n, 100 * n + 1 + n % spread) for n in range(count)]
    sections, own = system(*requests, sample_rate=sample_rate, is_coarse=True).readable(9)
    assert sections["services"]["api"].get("stratify") == stratify
    assert len(own) == (spread > 1)


def test_readable_form_obeys_the_limit_on_kinds():
    sections, _ = system(sequence("a"), sequence("b"), sequence("c")).readable(1)
    assert sections["services"]["api"]["endpoints"]["get"] == ["b.get"]


def assessed(*roots, workers=(), sample_rate=1):
    """Return the services of traces of 10 s, with some workers replaced."""
    found = system(
        *roots, request(9998.5, 9998.5, "end.get"), is_coarse=True, sample_rate=sample_rate
    )
    found.workers |= dict(workers)
    return {row["service"]: row for row in assess_services(found).iter_rows(named=True)}


@pytest.mark.parametrize(("sample_rate", "utilisation"), [(1, 0.1), (0.25, 0.4)])
def test_utilisation_is_that_of_the_busiest_tenth_for_all_traces(sample_rate, utilisation):
    requests = request(0, 100), request(2000, 3400, begin=2800), request(3700, 4100)
    workers = {"api": InferredWorkers(7, 2, "estimated")}
    api = assessed(*requests, workers=workers, sample_rate=sample_rate)["api"]
    assert (api["workers"], api["at_least"], api["basis"]) == (7, 7, "estimated")
    assert api["utilisation"] == pytest.approx(utilisation)


@pytest.mark.parametrize(("least", "at_least"), [(1, 3), (5, 5)])
def test_unknown_workers_are_at_least_those_that_were_busy(least, at_least):
    requests = [request(20_000, 20_750, "db.get") for _ in range(3)]  # its clock is ahead
    workers = {"db": InferredWorkers(None, least, "unknown")}
    db = assessed(request(0, 1, "api.get", *requests), workers=workers)["db"]
    assert (db["workers"], db["at_least"]) == (None, at_least)
    assert db["utilisation"] == pytest.approx(2.25 / at_least)


def test_services_decide_by_their_share_of_the_work_or_their_utilisation():
    works = {"most": 4710, "fifth": 2000, "less": 1990, "busy": 540, "calm": 530, "rest": 230}
    workers = {name: InferredWorkers(10, 10, "observed") for name in ("most", "fifth", "less")}
    found = assessed(*(request(0, end, f"{n}.get") for n, end in works.items()), workers=workers)
    assert [name for name, row in found.items() if row["decides"]] == ["busy", "most", "fifth"]
    assert list(found)[:5] == ["busy", "most", "fifth", "calm", "rest"]
    assert found["less"]["work_share"] == pytest.approx(0.199)


def test_service_with_the_most_work_decides_even_among_many():
    found = assessed(*(request(0, 100 + n, f"s{n}.get") for n in range(9)))
    assert [name for name, row in found.items() if row["decides"]] == ["s8"]


def constant_model(horizon):
    api = {"kind": "server", "workers": 9, "endpoints": {"get": [0.25]}}
    web = {"call": ["api"], "arrivals": {"kind": "poisson", "rate": 5}}
    return scenario({"services": {"api": api}, "workloads": {"web": web}, "horizon": horizon})


def test_fit_has_the_percentiles_of_successes_beside_those_of_the_model():
    good = [request(5, 5 + 10 * n) for n in range(11)]
    found = system(*good, request(5, 900, outcome="error"), request(0, 7, "db.get"))
    api, db = measure_fit(found, constant_model(2)).sort("endpoint").to_dicts()
    expected = {"endpoint": "api.get", "requests": 12}
    for name, value in {"p50": 0.05, "p95": 0.095, "p99": 0.099}.items():
        expected |= {name: value, f"{name}_model": 0.25}
    expected |= {"error_rate": 1 / 12, "error_rate_model": 0}
    assert (api, list(api)) == (pytest.approx(expected), list(expected))
    assert (db["p50"], db["p50_model"]) == (pytest.approx(0.007), None)


@pytest.mark.parametrize(
    ("least", "sample_rate", "seeds", "until"),
    [(0, 1, 1, 2), (25, 1, 3, 2), (10**6, 1, 20, 2), (0, 1e-6, 1, 0.4)],
)
def test_small_model_runs_with_more_seeds_and_a_huge_one_stops_early(
    least, sample_rate, seeds, until, monkeypatch
):
    found = system(*(request(n, n + 1) for n in range(10)), sample_rate=sample_rate, is_coarse=True)
    runs = []
    recorded = assessment._select_recorded(found)
    monkeypatch.setattr(assessment, "_simulate", lambda _, *run: runs.append(run) or recorded)
    measure_fit(found, constant_model(2), least)
    assert runs == [(7 + n, pytest.approx(until)) for n in range(seeds)]


def test_run_of_a_fit_has_its_seed_and_its_end():
    counts = [len(assessment._simulate(constant_model(2), seed, 20)) for seed in (1, 2)]
    assert counts[0] != counts[1]
    assert counts == pytest.approx([100, 100], abs=30)
