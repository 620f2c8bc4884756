"""The metrics of a sweep describe the main work of its runs, with events and with aggregates."""

import pytest

from foundation_lab import Simulation, lab
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network
from foundation_lab.telemetry.events import fault, request
from foundation_lab.telemetry.events.model import Call
from tests.experiments.messaging import messages
from tests.reporting.worlds import play


def votes(seed, keep):
    sim = Simulation(seed=seed, keep=keep)
    registry = AgentRegistry(sim, network=Network(sim, latency=0.02, loss=0.3))
    team = [registry.register(name).name for name in "abc"]
    vote = MajorityVote("Deploy?", ["yes", "no"], ballot=lambda agent: "yes")
    Coordinator(sim, registry).repeat(team, vote, interval=5, timeout=2, times=20)
    sim.run()
    return sim


def orders(seed, keep, outcomes=("ok",) * 4):
    sim = Simulation(seed=seed, keep=keep)
    for number, outcome in enumerate(outcomes, 1):
        sim.run(until=number)
        sim.telemetry.emit("shop.packed", {"duration": number / 4}, {"outcome": outcome})
    return sim


def sweep(model, keep, **values):
    settings = {"keep": [keep]} | {name: [value] for name, value in values.items()}
    return lab.sweep(model, settings, seeds=[1], workers=0)


@pytest.mark.parametrize("keep", ["events", "aggregates"])
@pytest.mark.parametrize(
    ("model", "plural"), [(votes, "votes"), (messages, "messages"), (orders, "shop.packed events")]
)
def test_metrics_of_a_run_without_clients_are_those_of_its_main_work(model, plural, keep):
    work = model(1, "events").recording.work()
    successful = work.filter(outcome="ok")["duration"]
    results = sweep(model, keep)
    figures = dict(results.summary().select("metric", "estimate").rows())
    assert figures["success"] == pytest.approx(len(successful) / len(work))
    assert figures["mean"] == pytest.approx(successful.mean())
    assert figures["p99"] == pytest.approx(successful.quantile(0.99, "linear"), rel=0.02)
    assert results.frame["finished"][0] == len(work)
    assert f"The metrics describe {plural}" in str(results)


@pytest.mark.parametrize("keep", ["events", "aggregates"])
def test_sweep_of_a_broker_shows_the_time_of_its_messages(keep):
    results = sweep(messages, keep, has_client=True)
    figures = dict(results.summary().select("metric", "estimate").rows())
    assert figures["jobs.mean"] == pytest.approx(12)
    assert "p99" not in figures
    assert ("web (end to end)" if keep == "events" else "jobs p99") in str(results)


def test_aggregates_give_no_latency_that_failed_work_would_distort():
    results = sweep(orders, "aggregates", outcomes=("ok", "timeout"))
    assert results.frame.select("success", "mean").row(0) == (0.5, None)


@pytest.mark.parametrize("keep", ["events", "aggregates"])
def test_events_that_state_no_failure_have_no_success_rate(keep):
    results = sweep(orders, keep, outcomes=("won", "lost"))
    assert results.frame.select("success", "mean").row(0) == (None, 0.375)


def answers(seed, keep, outcomes):
    sim = Simulation(seed=seed, keep=keep)
    for outcome in outcomes:
        sim.telemetry.emit(Call("llm", "ada", "small", outcome, "stop", 5, 5, 0.0, 2.0))
    sim.run(until=10)
    return sim


def figures_of(model, keep, **values):
    return sweep(model, keep, **values).frame.select("finished", "success", "mean").row(0)


def test_aggregates_count_the_calls_of_models():
    assert figures_of(answers, "aggregates", outcomes=("ok", "ok")) == (2, 1, 2)
    assert figures_of(answers, "aggregates", outcomes=("ok", "error")) == (2, 0.5, None)


@pytest.mark.parametrize("keep", ["events", "aggregates"])
def test_own_events_fail_by_their_field_error(keep):
    def sales(seed, keep, errors):
        sim = Simulation(seed=seed, keep=keep)
        for error in errors:
            sim.telemetry.emit("shop.sold", {"duration": 1.0}, {"error": error})
        sim.run(until=1)
        return sim

    assert figures_of(sales, keep, errors=("", "", "", "KeyError"))[:2] == (4, 0.75)
    assert figures_of(sales, keep, errors=("KeyError",))[:2] == (1, 0)


def test_metrics_have_titles_and_units():
    results = sweep(messages, "aggregates", has_client=True)
    metrics = results.metrics("success", "jobs.p99", "jobs.success", "throughput", "finished")
    assert [(each.title, each.unit, each.whose) for each in metrics] == [
        ("success rate", "%", ""),
        ("p99 latency of jobs", "s", "jobs"),
        ("success rate of jobs", "%", "jobs"),
        ("throughput per second", "", None),
        ("finished", "", None),
    ]


def test_rounding_is_no_change():
    results = sweep(orders, "aggregates")
    latency, rate = results.metrics("mean", "throughput")
    assert rate.change(1.0, 1 + 0.9e-9) == latency.change(0.0, 1e-13) == 0
    assert 0 not in {rate.change(1.0, 1 + 1.5e-9), rate.change(0.0, 1e-13)}
    assert rate.change(10**12, 10**12 + 1) == 1


def test_run_has_the_total_of_its_clients_and_merges_faults_within_one_window():
    script = [
        (1, request.Finished(name, how, None, 0.5)) for name, how in (("a", "ok"), ("b", "error"))
    ]
    for start, end in ((10, 11), (11.5, 12), (13.5, 14)):
        script += [(start, fault.Injected("db", f"f{start}", "outage", {}))]
        script += [(end, fault.Cleared("db", f"f{start}", "outage", float(end - start)))]
    (outcome,) = lab.sweep(lambda seed: play(script, 60), seeds=1, workers=0).runs[0].finished
    assert outcome.total.success == 0.5
    assert outcome.faults == [(10, 12, "outage"), (13.5, 14, "outage")]
