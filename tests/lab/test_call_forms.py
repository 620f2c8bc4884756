"""An argument with one obvious meaning is accepted wherever it makes sense."""

import signal
from datetime import UTC, datetime, timedelta

import pytest
import simpy

import foundation_lab
from foundation_lab import Backend, ErrorRate, Simulation, Window, Workload, inject, lab, poisson
from foundation_lab.errors import RunInterrupted
from foundation_lab.scenario.load import load_scenario
from foundation_lab.telemetry import metrics
from tests.lab.inputs import QUIET


def shop(seed=1, slots=4):
    """Fail every request in the first two seconds."""
    sim = Simulation(seed)
    db = Backend(sim, "db", concurrency=slots, service_time="20ms")
    Workload(sim, "web", poisson(20), db.request)
    inject(sim, db, ErrorRate(rate=1), when=Window(start=0, duration=2))
    return sim


def desk():
    """Serve a visitor in each unit of time."""
    env = simpy.Environment()
    clerk = simpy.Resource(env)

    def visitor():
        with clerk.request() as turn:
            yield turn
            yield env.timeout(0.5)

    def door():
        while True:
            env.process(visitor())
            yield env.timeout(1)

    env.process(door())
    return env


def first_row(run):
    return lab.percentiles(run).frame.row(0, named=True)


def test_every_metric_type_is_exported():
    for name in "Counter", "Gauge", "Histogram", "Summary":
        assert getattr(foundation_lab, name) is getattr(metrics, name)


@pytest.mark.parametrize(
    "text", ["2026-03-02", "20260302", "2026-03-02T09:00+01:00", "Mon 2026-03-02 09:00 UTC"]
)
def test_start_means_the_same_as_in_a_scenario(text):
    of_scenario = lab.run("first_run", overrides={"start": text}, until=0.1)
    assert lab.run(Simulation(start=text), until=1).facts.start == of_scenario.facts.start
    assert Simulation(start=text).start.date() == datetime(2026, 3, 2, tzinfo=UTC).date()


@pytest.mark.parametrize("start", ["soon", "09:00", "now", ""])
def test_start_without_a_date_is_refused_at_once(start):
    with pytest.raises(ValueError, match=repr(start)):
        Simulation(start=start)


SHORT = {"until": 1, "seeds": 1, **QUIET}
LIMIT = {"at_most": {"p99": 9}}
TAKE_OVERRIDES = {
    "run": lambda model, **given: lab.run(model, until=1, **given).digest,
    "rerun": lambda model, **given: lab.run(lab.run(model, until=1), **given).digest,
    "aggregate": lambda model, **given: lab.aggregate(model, until=1, **given).counts,
    "build": lambda model, **given: lab.run(lab.build(model, **given), until=1).digest,
    "sweep": lambda model, **given: lab.sweep(model, **SHORT, **given).frame["digest"][0],
    "gate": lambda model, **given: lab.gate(model, **SHORT, **LIMIT, **given).frame.rows(),
}


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("model", [shop, "first_run"])
@pytest.mark.parametrize("verb", TAKE_OVERRIDES)
def test_no_overrides_change_nothing(verb, model):
    assert TAKE_OVERRIDES[verb](model, overrides=None) == TAKE_OVERRIDES[verb](model)


def test_loading_a_scenario_takes_every_form_of_overrides():
    assert load_scenario("first_run", overrides=None) == load_scenario("first_run")
    for form in {"horizon": timedelta(minutes=2)}, "horizon=120", ["horizon=120"]:
        assert load_scenario("first_run", overrides=form).horizon == 120


def cost(seed, hosts=1):
    return {"rent": 10 * hosts + seed, "power": hosts, "staff": 3}


def test_list_of_metrics_stands_for_its_names():
    results, names = lab.sweep(cost, {"hosts": [1, 2]}, seeds=2, **QUIET), ["staff", "rent"]
    assert results.summary(names).equals(results.summary(*names))
    assert results.summary(("staff",), "rent").equals(results.summary(*names))
    assert results.summary([]).equals(results.summary())
    assert lab.plot(results, names).to_json() == results.plot(*names).to_json()
    assert str(results.view(names)) == str(results.view(*names))
    effects = lab.sensitivity(cost, {"hosts": (1, 4)}, ["rent"], trajectories=2, **QUIET)
    assert effects["metric"].to_list() == ["rent"]


@pytest.mark.parametrize("model", [shop, desk])
def test_row_limit_spills_the_events_of_a_function_and_changes_none(model):
    spilled, whole = lab.run(model, until=9, row_limit=20), lab.run(model, until=9)
    assert spilled.digest == whole.digest
    assert len(spilled._parts) > len(whole._parts) == 1
    assert Simulation().recorder.row_limit is None
    with pytest.raises(ValueError, match="at least 1"):
        lab.run(model, until=1, row_limit=-1)


def test_warm_up_of_a_function_is_that_of_a_sweep():
    run, cold = lab.run(shop, until=9, warm_up="3s"), lab.run(shop, until=9)
    swept = lab.sweep(shop, until=9, warm_up="3s", seeds=[1], **QUIET)
    assert first_row(run)["count"] == first_row(swept)["count"] < first_row(cold)["count"]
    assert first_row(run)["error_rate"] == 0 < first_row(cold)["error_rate"]
    assert run.digest == cold.digest


@pytest.mark.parametrize("warm_up", [4, "4m", timedelta(minutes=4)])
def test_warm_up_is_on_the_clock_of_the_model(warm_up):
    run = lab.run(desk, until=10, warm_up=warm_up, time_unit="minutes")
    assert (run.facts.warm_up, first_row(run)["count"]) == (240, 6)


def test_warm_up_with_a_unit_warns_if_the_clock_has_none():
    with pytest.warns(UserWarning, match="warm_up='4s'"):
        lab.run(desk, until=10, warm_up="4s")


def test_reruns_inherit_the_warm_up_until_it_is_changed(tmp_path):
    run = lab.run(desk, until=10, warm_up=4, time_unit="minutes")
    stored = lab.load(run.save(tmp_path / "run"), desk)
    for origin in run, stored:
        assert lab.replay(origin, seed=None, until=12).facts.warm_up == 240
        assert lab.run(origin, warm_up=2).facts.warm_up == 120
        assert lab.run(origin, warm_up=0).facts.warm_up is None
    assert lab.reproduce(run).recording.facts.warm_up == 240


def test_experiments_inherit_the_warm_up_until_it_is_changed():
    run = lab.run(shop, until=9, warm_up=3)
    inherited, cold = (lab.sweep(run, seeds=1, warm_up=each, **QUIET) for each in (None, 0))
    assert inherited.runs[0].warm_up == 3
    assert inherited.frame["success"][0] == 1 > cold.frame["success"][0]


def test_comparison_skips_the_warm_up():
    run = lab.run(shop, until=9, warm_up=3)
    compared = dict(lab.compare(run, run).frame.select("metric", "after").rows())
    measured = lab.percentiles(run).frame.row(0, named=True)
    for metric in "error_rate", "p99", "throughput":
        assert compared[metric] == pytest.approx(measured[metric])
    assert compared["error_rate"] == 0


def test_run_that_is_interrupted_during_its_warm_up_is_kept():
    def impatient():
        sim = shop()
        sim.call_at(1, lambda: signal.raise_signal(signal.SIGINT))
        return sim

    with pytest.warns(RunInterrupted):
        run = lab.run(impatient, until="1d", warm_up="20h")
    assert (run.facts.status, run.facts.warm_up) == ("interrupted", None)


@pytest.mark.parametrize("warm_up", [-1, 1, "soon"])
def test_impossible_warm_up_is_refused(warm_up):
    with pytest.raises(ValueError, match="warm_up"):
        lab.run(shop, until=1, warm_up=warm_up)


def test_warm_up_is_never_dropped_in_silence():
    with pytest.raises(ValueError, match="warm-up needs"):
        lab.aggregate(lab.run(shop, until=1, warm_up=0.5))
    with pytest.raises(ValueError, match="applies only"):
        lab.run(shop(), until=1, warm_up=0.5)
