"""The shares of an error budget that come from reruns."""

import pytest

from foundation_lab import (
    Backend,
    Outage,
    Simulation,
    SlowDown,
    Window,
    Workload,
    constant_rate,
    inject,
    lab,
)
from foundation_lab.analytics.verdicts.run_verdicts import budget_table, verdict_table
from foundation_lab.errors import ServiceError
from foundation_lab.reporting.findings.evidence import Evidence

UNTIL, REQUESTS = 200.9, 200


def site(seed=1, faults=(), *, batch_at=None, has_spare=False):
    """One request per second needs `db` and `auth`, or only one of them. None calls `mail`."""
    sim = Simulation(seed)
    services = {
        name: Backend(sim, name, service_time=0.1, concurrency=1) for name in ("db", "auth", "mail")
    }

    def request():
        try:
            yield from services["db"].request()
        except ServiceError:
            if not has_spare:
                raise
        else:
            if has_spare:
                return
        yield from services["auth"].request()

    def batch():
        yield sim.timeout(batch_at)
        for _ in range(200):
            sim.process(services["db"].request())

    Workload(sim, "web", constant_rate(1), request)
    if batch_at:
        sim.process(batch())
        sim.add_objectives(at_least={"db.started_within_1s": "99%"})
    for name, start, duration in faults:
        fault = SlowDown(factor=2) if name == "mail" else Outage()
        inject(sim, services[name], fault, when=Window(start=start + 0.5, duration=duration))
    sim.add_objectives(at_least={"web.success_within_1s": "99%"})
    return sim


def run_with(*faults, **others):
    return lab.run(site, until=UNTIL, overrides={"faults": faults, **others})


@pytest.fixture(scope="module")
def flooded():
    return run_with(("mail", 95, 40), batch_at=100.5)


@pytest.mark.parametrize("work", [None, "requests"])
def test_a_bystander_of_a_load_peak_is_not_charged(flooded, work):
    during, by = flooded.frame("error_budget"), lab.impact(flooded, work=work).error_budget
    assert by.schema == during.schema
    assert by.filter(cause="total").equals(during)
    assert by.filter(cause="mail slowdown")["budget_used"].to_list() == [0, 0]


@pytest.mark.parametrize("others", [(), (("mail", 95, 40),)])
def test_a_load_peak_does_not_hide_an_outage(flooded, others):
    def bad_requests(frame, cause):
        return REQUESTS * frame.filter(cause=cause)["bad_share"][-1]

    frame = lab.impact(run_with(("auth", 105, 30), *others, batch_at=100.5)).error_budget
    added = bad_requests(frame, "total") - bad_requests(flooded.frame("error_budget"), "total")
    assert added > 10
    assert bad_requests(frame, "auth outage") == pytest.approx(added)


def test_a_batch_does_not_hide_the_waits_that_a_fault_adds(flooded):
    frame = lab.impact(run_with(("db", 121, 20), batch_at=100.5)).error_budget
    total, outage, rest = frame.filter(frame["objective"].str.contains("started"))["bad_share"]
    assert outage > 0.04
    assert rest == pytest.approx(flooded.frame("error_budget")["bad_share"][0])
    assert outage + rest == pytest.approx(total)


def test_a_report_uses_its_rerun_for_waits_too(flooded):
    table = budget_table(flooded, Evidence(flooded, may_call_function=True).faults.splits)
    causes, used = table.columns[1].values, table.columns[-1].values
    assert [own for cause, own in zip(causes, used, strict=True) if cause == "mail slowdown"] == [
        0,
        0,
    ]


@pytest.mark.parametrize("may_rerun", [True, False])
def test_only_a_rerun_names_a_cause(may_rerun):
    run = run_with(("db", 40, 10))
    faults = Evidence(run, may_call_function=may_rerun).faults
    assert (
        "by fault" in verdict_table(run, faults.splits).card.table.layout().headings
    ) == may_rerun
    assert len(budget_table(run, faults.splits)) == (3 if may_rerun else 1)


def test_a_negative_remainder_is_displayed_with_its_sign():
    run = run_with(("db", 20, 100), ("auth", 50, 20), has_spare=True)
    (row,) = (
        verdict_table(run, Evidence(run, may_call_function=True).faults.splits)
        .card.table.layout()
        .rows
    )
    assert row[-1] == "db outage: 1,000 %; auth outage: 1,000 %; joint: -1,000 %"


@pytest.mark.parametrize(
    ("faults", "has_spare", "expected"),
    [
        ([("db", 40, 20), ("mail", 45, 20)], False, {"db": 20}),
        ([("db", 40, 30), ("auth", 60, 40)], False, {"db": 20, "auth": 30, "joint": 10}),
        ([("db", 40, 30), ("auth", 50, 10)], False, {"db": 20, "joint": 10}),
        ([("db", 40, 20), ("auth", 40, 20)], False, {"joint": 20}),
        ([("db", 20, 100), ("auth", 50, 20)], True, {"db": 20, "auth": 20, "joint": -20}),
    ],
)
def test_reruns_tell_overlapping_faults_apart(faults, has_spare, expected):
    frame = lab.impact(run_with(*faults, has_spare=has_spare)).error_budget
    shares = {
        cause.split()[0]: REQUESTS * share
        for cause, share in frame.select("cause", "bad_share").rows()
        if share
    }
    assert shares == pytest.approx({"total": sum(expected.values()), **expected})


def test_a_run_without_faults_has_only_totals():
    assert lab.impact(run_with()).error_budget["cause"].to_list() == ["total"]
