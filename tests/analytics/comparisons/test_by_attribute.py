"""A comparison finds the tenant that suffers behind a queue."""

import pytest

from foundation_lab import (
    Backend,
    Consumer,
    LoadStep,
    Pause,
    Queue,
    Simulation,
    Window,
    Workload,
    exponential,
    inject,
    lab,
    poisson,
)


def shared(seed=1, boost=1, *, has_db=False, has_tenants=True, flood=False):
    """Without its boost, the small tenant `gold` waits as long as the others do."""
    sim = Simulation(seed)
    jobs, db = Queue(sim, "jobs"), Backend(sim, "db", service_time=0.01, concurrency=9)
    Consumer(sim, "worker", jobs, lambda _: sim.sleep(0.1))

    def send(importance):
        if has_db:
            yield from db.request()
        yield from jobs.publish("x", importance=importance)

    gold, others = ({"tenant": "gold"}, {"tenant": {"a": 1, "b": 3}}) if has_tenants else [None] * 2
    Workload(sim, "web", poisson(1), lambda: send(boost), attributes=gold)
    rest = Workload(sim, "rest", poisson(8), lambda: send(0), attributes=others)
    if flood:
        inject(sim, rest, LoadStep(factor=3), when=Window(start=10, duration=10))
    return sim


@pytest.fixture(scope="module", params=[False, True], ids=["only publish", "with a database"])
def runs(request):
    settings = [{"boost": boost, "has_db": request.param} for boost in (1, 0)]
    return [lab.run(shared, overrides=each, until=240) for each in settings]


def tenants_in(changes):
    return {change.conditions.get("tenant") for change in changes}


def test_the_search_finds_the_tenant_unasked(runs):
    assert tenants_in(lab.compare(*runs).regressions) - {None} == {"gold"}


def test_each_tenant_has_a_row_with_the_figures_of_percentiles(runs):
    found = lab.compare(*runs, by="tenant")
    assert tenants_in(found.regressions) == {"gold"}
    for name in ("jobs{tenant=gold}", "jobs{tenant=a}", "rest (end to end){tenant=b}"):
        row = found.frame.filter(stream=name, metric="p99")["before", "after"].row(0)
        expected = [lab.percentiles(run, stream=name).frame["p99"].item() for run in runs]
        assert row == pytest.approx(expected)


def test_tenants_that_only_one_run_has_are_no_regression():
    before, after = (lab.run(shared, overrides={"has_tenants": has}, until=20) for has in (0, 1))
    found = lab.compare(before, after, by="tenant")
    assert "jobs{tenant=gold}" in found.frame["stream"]
    assert not [change for change in found.regressions if change.measure in {"latency", "errors"}]


def test_sweeps_compare_each_tenant_of_queues_and_journeys():
    sweep = lab.sweep(shared, {"boost": [1, 0]}, seeds=4, until=40, workers=1)
    found = lab.compare(sweep, by="tenant")
    assert tenants_in(found.regressions) == {"gold"}
    assert {"jobs{tenant=gold}", "web (end to end){tenant=gold}"} <= set(found.frame["stream"])


def one_client(seed=1, *, slow=1.0, pause=False):
    """The tenant `tiny` sends 2 % of the jobs, and has a backend of its own."""
    sim = Simulation(seed)
    jobs = Queue(sim, "jobs")
    own = Backend(sim, "own", service_time=exponential(0.1 * slow), concurrency=50)
    rest = Backend(sim, "rest", service_time=exponential(0.1), concurrency=50)

    def handle(message):
        return (own if message.attributes["tenant"] == "tiny" else rest).request()

    Consumer(sim, "worker", jobs, handle, concurrency=50)
    tenants = {"tenant": {"tiny": 2, "a": 49, "b": 49}}
    Workload(sim, "web", poisson(15), lambda: jobs.publish("x"), attributes=tenants)
    if pause:
        inject(sim, own, Pause(), when=Window(start=20, duration=20))
    return sim


def test_sweeps_find_a_small_tenant_unasked():
    sweep = lab.sweep(one_client, {"slow": [1, 6]}, seeds=5, until=40, workers=0)
    found = lab.compare(sweep)
    assert tenants_in(found.regressions) - {None} == {"tiny"}
    assert "`web (end to end){tenant=tiny}`" in found.headline
    assert not [name for name in found.frame["stream"] if "tenant=a" in name]


def test_impact_measures_each_tenant():
    run = lab.run(one_client, overrides={"pause": True}, until=70)
    table = lab.impact(run, by="tenant").table
    assert set(table["stream"]) == {"jobs{tenant=tiny}", "web (end to end){tenant=tiny}"}
    row = table.row(0, named=True)
    done = run.with_attributes(run.frame(Queue.Acknowledged)).filter(tenant="tiny")
    ages = done.filter((done["time"] - done["age"]).is_between(row["start"] - 1e-6, row["end"]))
    assert row["p50"] == pytest.approx(ages["age"].median())
    assert "jobs" in lab.impact(run).table["stream"]  # the rerun is not shared
    with pytest.raises(ValueError, match="tenant"):
        lab.impact(run, by="tenat")


def test_impact_leads_with_a_tenant_that_does_not_send_the_flood():
    run = lab.run(shared, overrides={"boost": 0, "has_db": True, "flood": True}, until=40)
    assert "{tenant=gold}" in lab.impact(run, by="tenant").headline


def test_a_tenant_with_the_figures_of_its_client_is_displayed_once():
    found = lab.compare(*(lab.run(shared, overrides={"boost": each}, until=120) for each in (1, 0)))
    assert "gold" in tenants_in(found.regressions)
    assert not [name for name in found.frame["stream"] if "gold" in name]
    assert "web (end to end)" in found.frame["stream"]
