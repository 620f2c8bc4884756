"""Objectives, limits and analyses give a metric the same name and the same value."""

from contextlib import suppress

import polars as pl
import pytest

from foundation_lab import (
    Backend,
    Consumer,
    Crash,
    ProcessorSharing,
    Queue,
    Simulation,
    Workload,
    analytics,
    constant_rate,
    inject,
    lab,
    telemetry,
)
from foundation_lab.analytics.objectives.verdicts import objectives
from foundation_lab.errors import UnknownName
from tests.analytics.objectives.models import call_centre, observed, shop

BY_HAND = {
    "error_rate": 0.1,
    "web.error_rate": 0.1,
    "web.count": 20,
    "web.failed": 2,
    "web.stuck": 0,
    "web.p50": 0.1,
    "web.success_within_100ms": 0.7,
    "web.success_within_99ms": 0,
    "success_within_0.3s": 0.9,
    "journeys.web.error_rate": 0.1,
    "journeys.web.success_within_0.6": 0.7,
    "journeys.success_within_0.5": 0,
    "web (end to end).p90": 0.8,
    "mail.count": 18,
    "mail.success_within_500ms": 1,
    "db.rejected": 0,
    "db.mean_hold": 0.1,
    "db.started_within_0": 1,
}
END = 20.9


@pytest.fixture(scope="module")
def run():
    return lab.run(shop, until=END)


@pytest.fixture(scope="module")
def results():
    return lab.sweep(shop, until=END, seeds=1, workers=0, metrics=list(BY_HAND))


@pytest.mark.parametrize(("name", "value"), BY_HAND.items())
def test_an_objective_and_a_sweep_have_the_value_worked_out_by_hand(run, results, name, value):
    assert observed(run, name) == pytest.approx(value)
    assert results.summary(name)["estimate"].item() == pytest.approx(value)


def test_named_metrics_get_columns_and_others_do_not(results):
    assert results.frame["web.success_within_100ms"].to_list() == [0.7]
    plain = lab.sweep(shop, until=END, seeds=1, workers=0)
    assert not [name for name in plain.frame.columns if "error_rate" in name]
    assert plain.summary("web.error_rate")["estimate"].item() == 0.1
    with pytest.raises(UnknownName, match="metrics="):
        plain.summary("web.success_within_1s")


@pytest.mark.parametrize(
    "make",
    [lambda: lab.run("food_delivery", until=15), lambda: call_centre(until=30, patience=3.5)],
    ids=["services", "simpy"],
)
def test_every_cell_of_the_analyses_can_have_an_objective(make):
    run = make()
    for row in lab.percentiles(run).frame.to_dicts():
        stream = row.pop("stream")
        if row["error_rate"] is None:  # a SimPy model has not declared it
            del row["error_rate"]
        else:
            row["goodput"] = row.pop("throughput")
        assert {key: observed(run, f"{stream}.{key}") for key in row} == pytest.approx(row)
    usage = analytics.resource_usage(run)
    for key, value in usage.select(pl.selectors.numeric()).row(0, named=True).items():
        assert observed(run, f"{usage['resource'][0]}.{key}") == value


def test_a_period_counts_the_work_that_started_in_it(run):
    assert observed(run, "web.success_within_100ms", start=3.3, until=6.1) == 2 / 3
    assert observed(run, "web.count", start=3.3, until=6.1) == 3
    assert observed(run, "db.requests", start=2.5, until=5.5) == 3
    assert observed(run.between(3, 7), "journeys.web.success_within_0.6") == 0.5


def test_a_warm_up_is_left_out():
    name = "success_within_100ms"
    results = lab.sweep(shop, until=END, seeds=1, workers=0, metrics=name, warm_up=15.5)
    assert results.summary()["estimate"].item() == 0.8


def test_unfinished_work_is_bad_once_it_has_missed_the_deadline():
    # Message n is published at about n and done at 2n + 1.1: 1 and 2 make it, 3 to 5 are too late.
    run = lab.run(shop(mail_time=2), until=8.9)
    assert observed(run, "mail.success_within_3.5s") == 2 / 5


def test_a_service_level_counts_callers_who_still_wait_or_gave_up():
    assert observed(call_centre(), "agents.started_within_3") == 4 / 10
    assert observed(call_centre(), "agents.started_within_3", start=2, until=6) == 2 / 4
    assert observed(call_centre(patience=0.5), "agents.started_within_3") == 6 / 12


@pytest.mark.parametrize(
    "terms",
    [
        {"at_least": {"agents.started_within_20s": 0.8}},
        {"at_most": {"call.p95": "5m"}},
        {"at_most": {"call.p95": 5}, "start": "1s"},
    ],
)
def test_a_unit_is_refused_in_model_time(terms):
    with pytest.raises(ValueError, match="unit"):
        call_centre(declared=terms)


def test_waits_that_were_not_recorded_are_not_guessed():
    sim = Simulation()
    cpu = ProcessorSharing(sim, "cpu", service_time=0.3)
    Workload(sim, "web", constant_rate(2), cpu.request)
    sim.add_objectives(at_least={"cpu.started_within_1s": 0.5})
    assert [each.verdict for each in objectives(lab.run(sim, until=5))] == ["undecided"]


def test_a_wait_gets_no_verdict_if_most_callers_gave_up():
    sim = Simulation()
    db = Backend(sim, "db", service_time=1, concurrency=1, queue_limit=0)
    Workload(sim, "web", constant_rate(10), db.request)
    sim.add_objectives(at_most={"db.mean_wait": 1}, at_least={"db.started_within_1s": 0.5})
    verdicts = objectives(lab.run(sim, until=10))
    assert [each.verdict for each in verdicts] == ["undecided", "missed"]


def test_an_application_has_objectives():
    with lab.record() as runs:
        for size in range(4):
            with suppress(ZeroDivisionError), telemetry.span("checkout"):
                _ = 1 / size
    assert observed(runs[0], "checkout.error_rate") == 0.25
    assert observed(runs[0], "checkout.success_within_1h") == 0.75


def test_a_log_without_statuses_has_latencies_but_no_error_rate(tmp_path):
    (tmp_path / "log.csv").write_text("time,duration_ms\n1,100\n2,300\n3,200\n")
    run = lab.read(tmp_path / "log.csv")
    assert observed(run, "p50") == pytest.approx(0.2)
    for name in ("error_rate", "success", "success_within_1s"):
        assert observed(run, name) is None


@pytest.mark.parametrize(("limit", "passes"), [("9%", False), (0.1, True), ("30%", True)])
def test_a_gate_limits_the_error_rate(limit, passes):
    limits = {"web.error_rate": limit}
    assert bool(lab.gate(shop, until=END, seeds=1, workers=0, at_most=limits)) == passes


@pytest.mark.parametrize(
    ("name", "limit", "error"),
    [
        ("web.errors", "1%", UnknownName),
        ("wbe.error_rate", "1%", UnknownName),
        ("web.within_2s", "99%", UnknownName),
        ("web.error_rate", 5, ValueError),
        ("web.error_rate", "1ms", ValueError),
        ("web.p99", "1%", ValueError),
    ],
)
def test_the_name_is_checked_before_the_value(run, name, limit, error):
    for check in (run.with_objectives, lambda **limits: lab.gate(run, workers=0, **limits)):
        with pytest.raises(error) as caught:
            check(at_most={name: limit})
        assert caught.type is error


def test_a_measure_keeps_its_name_and_needs_a_number():
    options = {"until": 3, "seeds": 1, "workers": 0}
    options["measure"] = lambda run: {"error_rate": 40, "cost": 3}
    assert lab.sweep(shop, at_most={"error_rate": 30}, **options).frame["met"].to_list() == [False]
    with pytest.raises(ValueError, match="5%"):
        lab.sweep(shop, at_most={"cost": "5%"}, **options)


def test_a_stored_sweep_is_rerun_only_for_a_metric_that_it_lacks(tmp_path):
    def sweep(name):
        return lab.sweep(shop, until=END, seeds=1, workers=0, out=tmp_path, metrics=name)

    names = ["p99", "error_rate", "success_within_0.1", "success_within_0.1"]
    assert [sweep(name).resumed for name in names] == [0, 1, 0, 1]
    assert lab.load(tmp_path).summary()["estimate"].item() == 0.7


def test_an_objective_must_name_one_of_several_outermost_spans():
    with lab.record() as runs:
        for name in ("browse", "browse", "pay"):
            with telemetry.span(name):
                pass
    with pytest.raises(UnknownName, match=r"pay\.error_rate"):
        observed(runs[0], "error_rate")


def test_a_log_without_durations_has_no_share_within_a_time(tmp_path):
    line = '10.0.0.1 - - [02/Mar/2026:12:00:0{} +0000] "GET / HTTP/1.1" {} 5\n'
    (tmp_path / "a.log").write_text("".join(map(line.format, range(4), (200, 200, 200, 500))))
    run = lab.read(tmp_path / "a.log")
    assert observed(run, "error_rate") == 0.25
    with pytest.raises(ValueError, match="duration"):
        observed(run, "success_within_1s")


def test_a_period_must_lie_within_a_part_of_a_run(run):
    with pytest.raises(ValueError, match="goodput"):
        observed(run.between(10, 20), "goodput", start=5, until=15)


def test_no_objective_on_a_queue_is_met_once_its_consumer_is_dead():
    sim = Simulation()
    jobs = Queue(sim, "jobs")
    inject(sim, Consumer(sim, "worker", jobs, lambda message: sim.sleep(0.1)), Crash(start=70))
    Workload(sim, "web", constant_rate(1), lambda: jobs.publish("job"))
    sim.add_objectives(at_most={"jobs.max_wait": 1, "jobs.utilisation": 0.9})
    assert [each.verdict for each in objectives(lab.run(sim, until=100))] == ["undecided"] * 2


@pytest.mark.parametrize(("limit", "verdict"), [(5, "missed"), (6.5, "undecided"), (7, "met")])
def test_a_wait_that_has_not_ended_can_deny_a_verdict(limit, verdict):
    run = call_centre(until=13.9, declared={"at_most": {"agents.max_wait": limit}})
    assert objectives(run)[0].verdict == verdict
