"""The table of a sweep marks the changes that `lab.compare` marks, also borderline ones."""

import random
from functools import partial

import pytest

import foundation_lab as fl
from foundation_lab import lab

QUIET = {"workers": 0, "progress": False}
USUAL = {"mean": 0.05, "errors": 0.05, "rate": 10}
LARGEST_FACTOR = {"mean": 1.15, "errors": 2, "rate": 1.2}


def shop(seed, *, mean=0.05, errors=0.05, rate=10, layout="client", timeout=100, slots=1):
    sim = fl.Simulation(seed)
    db = fl.Backend(
        sim, "db", concurrency=slots, service_time=fl.exponential(mean), error_rate=errors
    )
    call = partial(fl.Timeout(sim, "timeout", timeout).call, db.request)
    fl.Workload(sim, "web", fl.poisson(rate if layout == "client" else rate / 2), call)
    if layout == "clients":
        fl.Workload(sim, "app", fl.poisson(rate / 2), call)
    if layout == "queue":
        jobs = fl.Queue(sim, "jobs", max_deliveries=1)
        fl.Consumer(sim, "worker", jobs, lambda message: call())
        fl.Workload(sim, "app", fl.poisson(rate / 2), lambda: jobs.publish("job"))
    return sim


def marks_of(results, **options):
    """Return the mark of each cell in the comparison, and in the table of the sweep."""
    compared, tabulated = {}, {}
    for row in lab.compare(results, **options).frame.iter_rows(named=True):
        if row["metric"] in {"error_rate", "p50", "mean", "p99", "throughput"}:
            name = f"{row['stream']}.{row['metric']}"
            compared[name] = row["significant"]
            tabulated[name] = bool(results.summary(name, **options)["significant"][1])
    return compared, tabulated


@pytest.mark.parametrize("layout", ["client", "clients", "queue"])
@pytest.mark.parametrize("parameter", USUAL)
def test_two_settings_have_the_marks_of_their_comparison(layout, parameter):
    draws, seen = random.Random(f"{layout} {parameter}"), set()
    for _ in range(3):
        usual, first = USUAL[parameter], draws.randrange(1000)
        values = [usual, usual * draws.uniform(1.04, LARGEST_FACTOR[parameter])]
        draws.shuffle(values)
        seeds, fixed = range(first, first + draws.randint(3, 6)), {"layout": layout}
        results = lab.sweep(
            shop, {parameter: values}, overrides=fixed, seeds=seeds, until=20, **QUIET
        )
        compared, tabulated = marks_of(results, confidence=draws.choice([0.8, 0.95]))
        assert tabulated == compared
        seen |= set(compared.values())
    assert seen == {True, False}


def test_a_latency_that_only_timeouts_lower_has_no_mark():
    results = lab.sweep(
        shop, {"timeout": [100, 0.1]}, overrides={"slots": 50}, seeds=8, until=20, **QUIET
    )
    compared, tabulated = marks_of(results)
    assert tabulated == compared
    marks = dict(results.summary().filter(timeout=0.1).select("metric", "significant").rows())
    assert (marks["success"], marks["p99"]) == (True, None)


def test_a_mark_depends_neither_on_the_other_metrics_nor_on_the_kept_runs(tmp_path):
    results = lab.sweep(shop, {"errors": [0.05, 0.08]}, seeds=range(64, 68), until=20, **QUIET)
    expected = marks_of(results)[0]["web.error_rate"]
    for sweep in results, lab.load(results.save(tmp_path / "sweep")):
        for names in ["success"], ["web.error_rate"], ["success", "p95", "max", "db.utilisation"]:
            assert sweep.summary(names)["significant"][1] is expected
