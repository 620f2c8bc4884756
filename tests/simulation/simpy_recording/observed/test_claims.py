"""A plain model shows only what was observed, and one line makes its entity exact."""

from functools import cache

import numpy as np
import pytest
import simpy

from foundation_lab import analytics, lab
from foundation_lab.reporting import summarise
from tests.reporting.pages import sheets
from tests.simulation.simpy_recording.observed import models
from tests.simulation.simpy_recording.observed.models import MODELS, Log

HERE = {"until": 100, "workers": 0}
THE_LINE = r"telemetry\.emit\("

FOLLOWED_BY = {
    "plain": "customer", "renege": "customer", "balk": "customer", "carwash": "car", "fuel": "car",
    "cinema": "visitor", "dual_queue": "shopper", "cache": "lookup", "optional_step": "traveller",
    "fallback": "car", "timer": "request", "timer_listed_last": "request",
    "timer_listed_first": "request", "recursive": "packet", "balk_via_gate": "car",
}  # fmt: skip
"""The models in which one process lasts exactly as long as an entity."""


@cache
def recorded(model, *, is_declared=False, seed=1):
    log = Log(is_declared=is_declared)
    with lab.record(seed=seed) as runs:
        model(log).run(until=400)
    return runs[0], log.entities


def reneging():
    return models.renege(Log())


@pytest.mark.parametrize("model", MODELS)
def test_undeclared_model_has_no_error_rate_utilised_store_or_journey(model):
    run, entities = recorded(model)
    frame = lab.percentiles(run).frame
    assert frame["error_rate"].count() == 0
    assert analytics.resource_usage(run).filter(kind="store")["utilisation"].count() == 0
    with pytest.raises(ValueError, match=THE_LINE):
        lab.percentiles(run, stream="journeys")
    if process := FOLLOWED_BY.get(model.__name__):
        lifetimes = [duration for duration, _ in entities]
        expected = len(entities), pytest.approx(np.median(lifetimes))
        (row,) = (each for each in summarise(run).model_processes if each.process == process)
        assert (row.ended, row.mean_lifetime) == (len(entities), pytest.approx(np.mean(lifetimes)))
        assert frame.filter(stream=process)["count", "p50"].row(0) == expected


@pytest.mark.parametrize("model", MODELS)
def test_declared_entity_equals_the_log(model):
    run, entities = recorded(model, is_declared=True)
    served = [duration for duration, is_ok in entities if is_ok]
    row = lab.percentiles(run).frame.row(0, named=True)
    assert (row["stream"], row["count"]) == ("entity", len(entities))
    assert row["error_rate"] == pytest.approx(1 - len(served) / len(entities))
    assert [row["p50"], row["p99"]] == pytest.approx(np.percentile(served, [50, 99]))


@pytest.mark.parametrize("model", [models.renege, models.pipeline])
def test_no_output_speaks_of_latency_or_has_an_error_rate(model, tmp_path):
    run, other = recorded(model)[0], recorded(model, seed=2)[0]
    analyses = lab.overview, lab.percentiles, lab.trends, lab.correlations, lab.histogram
    results = [*(analyse(run) for analyse in analyses), lab.compare(run, other)]
    texts = [*map(str, results), *(lab.plot(each).to_json() for each in results)]
    texts.append(lab.report(run, tmp_path / "report.md").read_text(encoding="utf-8"))
    texts.append(str(sheets(lab.report(run, tmp_path / "report.xlsx"))))
    assert [text for text in texts if "latency" in text.lower()] == []
    assert results[0].frame["error_rate"].count() == 0
    assert results[-1].frame.filter(metric="error_rate")["after"].count() == 0
    assert lab.percentiles(run.work()).frame["error_rate"].count() == 0


def test_processes_that_hang_bring_no_error_rate_and_meet_no_limit():
    def hanging(after=50):
        def guest():
            with door.request() as turn:
                yield turn
            yield env.timeout(1) if env.now < after else env.event()

        env = simpy.Environment()
        door = simpy.Resource(env)
        env.process(models.source(env, 0.5, guest))
        return env

    run, healthy = (lab.run(hanging, until=100, overrides={"after": time}) for time in (50, 200))
    for analyse in (lab.trends, lab.anomalies, lab.correlations):
        assert "error_rate" not in analyse(run).frame["metric"]
    assert lab.percentiles(run).frame["count"][0] == len(run.work("guest"))
    assert lab.percentiles(run).cautions
    assert lab.compare(healthy, run).frame.filter(metric="error_rate")["after"].count() == 0
    assert not lab.gate(hanging, at_most={"guest.p99": 2}, seeds=2, **HERE)


def test_limit_on_a_lifetime_is_not_called_a_latency():
    limit = {"at_most": {"customer.p99": 100}}
    run = recorded(models.renege)[0].with_objectives(**limit)
    for result in (
        lab.overview(run),
        run.objective_table(),
        lab.sweep(reneging, seeds=2, **limit, **HERE),
    ):
        assert "latency" not in str(result).lower()


def test_waits_leave_out_the_requests_that_were_withdrawn():
    run, _ = recorded(models.renege)
    expected = analytics.resource_usage(run)["p95_wait"][0]
    for data, options in ((run, {"stream": "desk"}), (run.work("desk"), {})):
        assert lab.percentiles(data, column="wait", **options).frame["p95"][0] == pytest.approx(
            expected, rel=0.02
        )
    assert "withdrawn" in run.work("desk")["error"]


UNOBSERVED = [
    "success", "error_rate", "customer.success", "customer.error_rate", "customer.failed",
    "customer.goodput", "customer.success_within_5", "desk.success", "journeys.p99",
    "journeys.customer.success",
]  # fmt: skip


@pytest.mark.parametrize("metric", UNOBSERVED)
def test_limit_on_what_was_not_observed_is_refused_with_the_declaration(metric):
    limit = {"at_least": {metric: 1}}
    with pytest.raises(ValueError, match=THE_LINE):
        recorded(models.renege)[0].with_objectives(**limit)
    for refuse in (lab.gate, lab.sweep):
        with pytest.raises(ValueError, match=THE_LINE):
            refuse(reneging, seeds=2, **limit, **HERE)


def test_search_and_gate_for_each_client_are_refused_too():
    with pytest.raises(ValueError, match=THE_LINE):
        lab.find(lambda size: reneging(), "size", [1], "customer.success", at_least=0.1, **HERE)
    with pytest.raises(ValueError, match=THE_LINE):
        lab.gate(reneging, each=True, at_most={"p99": 1000}, **HERE)


@pytest.mark.parametrize("metric", ["success", "journeys.success", "journeys.entity.success"])
def test_refused_limit_gets_its_verdict_once_the_entity_is_declared(metric):
    def declared():
        return models.renege(Log(is_declared=True))

    for limit, verdict in ((0.3, "met"), (0.99, "missed")):
        gate = lab.gate(declared, at_least={metric: limit}, seeds=2, **HERE)
        assert [each.verdict for each in gate.objectives] == [verdict]
    run, _ = recorded(models.renege, is_declared=True)
    assert lab.percentiles(run, stream="journeys").frame["stream"].to_list() == ["entity"]


def test_measured_lifetime_brings_no_success_rate():
    results = lab.sweep(reneging, seeds=2, metrics=["customer.p99"], **HERE)
    assert "lifetime" in results.metrics("customer.p99")[0].title
    with pytest.raises(ValueError, match=THE_LINE):
        results.summary("customer.success")


def full_buffer(kind="store", role=None, patience=0.5):
    """A part arrives at 1, 2, ..., and the worker takes one at 1, 5, ..."""
    env = simpy.Environment()
    buffer = simpy.Store(env, 1) if kind == "store" else simpy.Container(env, 1)
    buffer.role = role

    def part():
        with buffer.put(1) as put:
            yield put | env.timeout(patience)

    def source():
        while True:
            yield env.timeout(1)
            env.process(part())

    def worker():
        while True:
            yield buffer.get() if kind == "store" else buffer.get(1)
            yield env.timeout(4)

    env.process(source())
    env.process(worker())
    return env


@pytest.mark.parametrize("setting", [{}, {"kind": "container"}, {"role": "queue"}])
def test_puts_that_give_up_count_against_limits(setting):
    usage = analytics.resource_usage(lab.run(full_buffer, until=100, overrides=setting))
    assert usage["withdrawn", "granted_share"].row(0) == (73, pytest.approx(26 / 99))
    limits = {"at_most": {"buffer.withdrawn": 0}, "at_least": {"buffer.granted_share": 0.95}}
    gate = lab.gate(full_buffer, overrides=setting, seeds=1, **limits, **HERE)
    assert [each.verdict for each in gate.objectives] == ["missed", "missed"]


def test_puts_that_still_wait_were_not_granted():
    usage = analytics.resource_usage(lab.run(full_buffer, until=100, overrides={"patience": 1000}))
    assert usage["withdrawn", "granted_share"].row(0) == (0, pytest.approx(26 / 99))


@pytest.mark.parametrize("metric", ["buffer.utilisation", "buffer.mean_hold"])
def test_limit_that_needs_a_pool_shows_the_declaration(metric):
    limit = {"at_most": {metric: 0.9}}
    gate = lab.gate(full_buffer, seeds=1, **limit, **HERE)
    assert not gate
    run = lab.run(full_buffer, until=100).with_objectives(**limit)
    for result in (gate, lab.overview(run)):
        assert 'buffer.role = "pool"' in str(result)


@pytest.mark.parametrize("has_container", [False, True])
def test_lifetimes_are_compared_if_there_is_no_other_work(has_container):
    def park(walk):
        def visitor():
            if has_container:
                yield tickets.get(1)
            yield env.timeout(walk)

        env = simpy.Environment()
        tickets = simpy.Container(env, init=10_000) if has_container else None
        env.process(models.source(env, 1, visitor))
        return env

    short, long = (lab.run(park, until=300, overrides={"walk": walk}) for walk in (1, 20))
    medians = lab.compare(short, long).frame.filter(stream="visitor", metric="p50")
    assert medians["before", "after"].row(0) == pytest.approx((1, 20))
    assert lab.compare(short, long).findings
    assert lab.compare(short.between(50), long.between(50)).findings
    assert not lab.compare(short, short).findings


def test_report_and_sweep_name_only_what_was_observed(tmp_path):
    def crowded():
        def guest():
            with door.request() as turn:
                yield turn
                yield env.timeout(1)

        env = simpy.Environment()
        door = simpy.Resource(env)
        env.process(models.source(env, 0.8, guest))
        return env

    report = lab.report(lab.run(crowded, until=100), tmp_path / "report.md")
    assert "time in the system" not in report.read_text(encoding="utf-8")
    results = str(lab.sweep(crowded, seeds=2, metrics="guest.p99", **HERE))
    assert "longer runs" in results
    assert "latency" not in results.lower()
