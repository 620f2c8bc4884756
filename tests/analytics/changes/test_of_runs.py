"""`what_changed` on a run and its replay."""

from functools import cache

import polars as pl
import pytest

import foundation_lab as fl
from foundation_lab import analytics, lab
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network
from foundation_lab.analytics.changes.verdict import verdict


def shop(
    seed=1, *, outage=10, hang=None, pause=0, loss=0.0, users=4, mean=0.05, packing=100, name="db"
):
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, name, concurrency=4, service_time=fl.exponential(mean=mean))
    fl.ClosedLoop(sim, "web", users=users, think_time=fl.exponential(mean=0.5), call=db.request)
    if hang is None or hang > 0:
        fl.inject(sim, db, fl.Outage(start=10, duration=outage))
    if hang is not None:
        fl.inject(sim, db, fl.Hang(start=hang))
    if pause:
        fl.inject(sim, db, fl.Pause(start=50, duration=pause))
    agents = AgentRegistry(sim, network=Network(sim, latency=0.01, loss=loss))
    team = [agents.register(each).name for each in "abc"]
    Coordinator(sim, agents).repeat(team, MajorityVote("go?", ["yes"]), interval=4, timeout=1)

    def pack():
        while sim.now < packing:
            with sim.telemetry.span("shop.pack"):
                yield 1

    sim.process(pack())
    return sim


@cache
def run(**overrides):
    return lab.run(shop, until=100, overrides=overrides)


@pytest.mark.parametrize(
    ("change", "measure", "noun"),
    [
        ({"outage": 40}, "errors", "request"),
        ({"hang": 40}, "unfinished", "request"),
        ({"hang": 0}, "unfinished", "request"),
        ({"pause": 10}, "wait", "request"),
        ({"mean": 0.1}, "latency", "request"),
        ({"loss": 0.6}, "errors", "vote"),
        ({"packing": 50}, "begun", "shop.pack event"),
    ],
)
def test_swapping_the_runs_turns_a_harm_into_a_cure_and_nothing_else(change, measure, noun):
    harm, cure = (
        analytics.what_changed(run(), run(**change)),
        analytics.what_changed(run(**change), run()),
    )
    assert (measure, noun) in [(each.measure, each.noun) for each in harm.regressions]
    mirrored = {(each.measure, each.slice): each for each in cure.findings}
    assert len(mirrored) == len(harm.findings)
    for each in harm.findings:
        other = mirrored[each.measure, each.slice]
        assert (each.before, each.after) == (other.after, other.before)
        assert (each.low, each.ratio) == pytest.approx((1 / other.high, 1 / other.ratio))
        assert each.low <= each.ratio <= each.high


@pytest.mark.parametrize("change", [{"name": "store"}, {"users": 2}])
def test_other_random_numbers_and_less_load_are_no_regression(change):
    assert not analytics.what_changed(run(), run(**change)).regressions


def test_the_verdict_names_the_change_and_the_seed():
    text = verdict(analytics.what_changed(run(), run(outage=40)))
    assert text.startswith("With outage=40, requests failed more often: ")
    assert text.endswith("This holds for seed 1; a sweep shows other seeds.")
    assert str(analytics.what_changed(run(), run())).startswith("All work went exactly as before.")
    assert "seed" not in verdict(analytics.what_changed(run(), lab.run(run(), seed=2)))


def test_the_verdict_names_the_changed_key_of_a_scenario():
    first = lab.run("first_run", until=2)
    replay = lab.run(first, overrides={"services.db.concurrency": 1})
    assert str(analytics.what_changed(first, replay)).startswith("With services.db.concurrency=1, ")


def test_only_the_chosen_measures_are_compared():
    assert not analytics.what_changed(run(), run(outage=40), measures="latency").findings


def test_the_plot_shows_when_work_stopped():
    before, after = lab.plot(analytics.what_changed(run(), run(packing=50))).data
    assert min(before.y) > 0.9
    assert [rate > 0 for rate in after.y] == [time < 50 for time in after.x]


def test_a_gross_change_of_failures_in_telemetry_is_never_nothing():
    few, many = (
        pl.DataFrame({"outcome": ["ok"] * 300 + ["error"] * count + ["ok"] * (700 - count)})
        for count in (120, 640)
    )
    harm, cure = analytics.what_changed(few, many), analytics.what_changed(many, few)
    assert harm.regressions or harm.undecided
    assert verdict(cure).startswith("Requests failed less often: 12 % failed instead of 64 %.")
    assert "No group" not in str(cure)
