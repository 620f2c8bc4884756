"""`find` and `best` apply the model's objectives and the rule on lost work."""

import pytest

from foundation_lab import (
    Backend,
    Consumer,
    Queue,
    RateLimiter,
    Simulation,
    SlowDown,
    TokenBucket,
    Workload,
    constant_rate,
    lab,
    uniform,
)

OPTIONS = {"until": 10, "workers": 0, "progress": False}


def shop(seed=1, slots=1, objective=None, error_rate=0.0):
    """It needs three slots to keep up."""
    sim = Simulation(seed)
    time = uniform(0.24, 0.26)
    db = Backend(sim, "db", concurrency=slots, service_time=time, error_rate=error_rate)
    Workload(sim, "web", constant_rate(10), db.request)
    if objective is not None:
        sim.add_objectives(at_most={"web.p95": "300ms"}, **objective)
    return sim


def shedding(seed=1, admitted=100, workers=2):
    sim = Simulation(seed)
    jobs = Queue(sim, "jobs")
    Consumer(sim, "worker", jobs, lambda message: sim.sleep(0.15), concurrency=workers)
    door = RateLimiter(sim, "door", lambda: TokenBucket(rate=admitted, capacity=1))
    Workload(sim, "web", constant_rate(10), lambda: door.call(lambda: jobs.publish("job")))
    return sim


@pytest.mark.parametrize("period", [{}, {"start": 4, "until": 8}])
@pytest.mark.parametrize("limits", [None, {"db.utilisation": "100%"}])
def test_search_meets_the_objectives_with_or_without_limits(period, limits):
    overrides = {"objective": period}
    found = lab.find(shop, "slots", [2, 3], at_most=limits, overrides=overrides, **OPTIONS)
    assert found.value == 3
    (step,) = found.steps.filter(value=3, limit=0.3).to_dicts()
    assert (step["estimate"], step["met"]) == (pytest.approx(0.259, abs=0.003), step["runs"])
    assert "300 ms" in found.headline


def test_search_ignores_what_happens_outside_the_period_of_an_objective():
    options = OPTIONS | {"inject": [SlowDown(service="db", start=0, duration=2, factor=2)]}
    assert lab.find(shop, "slots", [9], overrides={"objective": {"start": 4}}, **options)
    assert not lab.find(shop, "slots", [9], overrides={"objective": {}}, **options)


def test_search_without_limits_or_objectives_is_refused():
    with pytest.raises(ValueError, match="needs a limit"):
        lab.find(shop, "slots", [2, 3], **OPTIONS)


def test_search_rejects_a_value_that_meets_an_objective_by_failing():
    overrides = {"objective": {}, "slots": 4}
    assert lab.find(shop, "error_rate", [0.5, 0.0], overrides=overrides, **OPTIONS).value == 0


def test_best_excludes_a_loss_unless_a_limit_allows_it():
    settings = [{"slots": 3, "error_rate": 0.3}, {"slots": 4, "error_rate": 0.0}]
    results = lab.sweep(shop, settings, seeds=2, **OPTIONS)
    limits = {"p95": "300ms"}
    assert results.best("db.slot_seconds", at_most=limits).settings == settings[1:]
    limits["error_rate"] = "50%"
    assert results.best("db.slot_seconds", at_most=limits).settings == settings[:1]


def test_settings_that_all_miss_are_ranked_except_by_cost():
    results = lab.sweep(shop, {"slots": [1, 2]}, seeds=3, overrides={"objective": {}}, **OPTIONS)
    fastest = results.best("mean")
    assert fastest.settings == [{"slots": 2}]
    assert "no setting meets" in fastest.headline
    assert results.best("db.slot_seconds").settings == []


@pytest.mark.filterwarnings("ignore:All seeds gave the same")
@pytest.mark.parametrize("metric", ["jobs.slot_seconds", "jobs.p99"])
def test_best_counts_the_requests_that_never_reached_the_queue(metric):
    settings = [{"admitted": 100, "workers": 2}, {"admitted": 5, "workers": 1}]
    results = lab.sweep(shedding, settings, seeds=2, **OPTIONS)
    shown = results.best(metric).frame.sort("admitted")["success"].to_list()
    assert shown == [pytest.approx(0.5, abs=0.02), 1]
