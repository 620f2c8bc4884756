"""A passing gate says that users were frozen, or that its warm-up hid a fault."""

import warnings

import pytest

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.experiments.gate.api import IncompleteGate

P95 = {"p95": 1}


def office(seed, *, fault=None, when=None, users=5, export=0, objectives=None):
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", concurrency=10, service_time=0.05)
    draw = sim.stream("exports")

    def call():
        yield from db.request()
        if draw.random() < export:
            yield sim.timeout(6)

    fl.ClosedLoop(sim, "staff", users=users, think_time=0.5, call=call)
    if fault:
        fl.inject(sim, db, fault, when=when)
    if objectives:
        sim.add_objectives(**objectives)
    return sim


def passing(at_most, warm_up=None, **overrides):
    """Return the outcome of a gate that passes, and whether it warned."""
    with warnings.catch_warnings(record=True, action="error") as seen:
        verdicts = lab.gate(
            office,
            at_most=at_most,
            overrides=overrides,
            warm_up=warm_up,
            seeds=1,
            until=60,
            workers=0,
        )
    assert verdicts
    return verdicts.results.runs[0].finished[0], any(w.category is IncompleteGate for w in seen)


def pause(seconds):
    return {"fault": fl.Pause(), "when": fl.Window(start=20, duration=seconds)}


@pytest.mark.parametrize(
    ("at_most", "overrides", "warns"),
    [
        (P95, pause(6), True),
        (P95, pause(2), False),
        (P95, pause(20) | {"users": 1}, True),
        (P95, {"fault": fl.Pause(), "when": fl.Periodic(every=17, duration=3)}, True),
        ({"p50": 1}, {"export": 0.05}, False),
        ({"error_rate": 0.01}, pause(20), True),
        (P95 | {"staff.max": 30}, pause(20), False),
        ({"p95": 30}, pause(20), False),
    ],
)
def test_frozen_users_are_reported_unless_a_limit_allows_the_wait(at_most, overrides, warns):
    assert passing(at_most, **overrides)[1] == warns


@pytest.mark.parametrize(("warm_up", "share"), [(None, 20 / 60), (30, 10 / 30)])
def test_freeze_has_the_requests_and_the_time_after_the_warm_up(warm_up, share):
    (freeze,) = passing(P95, warm_up, **pause(20))[0].freezes
    assert (freeze.requests, freeze.share) == (5, pytest.approx(share, abs=0.01))


@pytest.mark.parametrize(
    ("when", "objectives", "is_hidden"),
    [
        (fl.Window(start=5, duration=10), None, True),
        (fl.Window(start=5, duration=16), None, True),
        (fl.Window(start=15, duration=10), None, False),
        (fl.Window(start=30, duration=10), None, False),
        (fl.Periodic(every=8, duration=2), None, False),
        (fl.Window(start=5, duration=10), {"at_most": P95, "start": 0, "until": 10}, False),
        (fl.Window(start=5, duration=10), {"at_most": P95, "start": 30, "until": 40}, True),
    ],
)
def test_fault_is_hidden_if_nothing_measures_it(when, objectives, is_hidden):
    run, warns = passing(P95, 20, fault=fl.SlowDown(factor=2), when=when, objectives=objectives)
    assert [each.kind for each in run.cautions] == ["hidden_fault"] * is_hidden
    assert warns == is_hidden
