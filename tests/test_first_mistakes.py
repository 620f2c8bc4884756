"""The mistakes of someone who builds a first model are named, with a remedy."""

import re
from contextlib import nullcontext

import polars as pl
import pytest

from foundation_lab import (
    Backend,
    CircuitBreaker,
    Simulation,
    Window,
    Workload,
    analytics,
    constant_rate,
    lab,
    reporting,
)
from foundation_lab.errors import ModelDefect, SimulationFailed, UnknownName
from foundation_lab.reporting import charts
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.findings.opening import answer
from foundation_lab.testing import assert_event, refute_event


def shop(order):
    sim = Simulation(seed=1)
    db, breaker = Backend(sim, "db", service_time=0.1), CircuitBreaker(sim, "breaker")
    Workload(sim, "web", constant_rate(1), lambda: order(db, breaker))
    return sim


def guarded(db, breaker):
    return breaker.call(db.request)


def forgetful(db, _):
    db.request()


@pytest.mark.parametrize("order", [forgetful, guarded])
def test_the_answer_names_a_forgotten_yield_from(order):
    with pytest.warns(ModelDefect) if order is forgetful else nullcontext():
        run = lab.run(shop(order), until=5)
    found = answer(Evidence(run))
    assert ("'yield from'" in found.card.headline) == (order is forgetful)


@pytest.mark.parametrize(
    ("order", "remedy"),
    [
        (lambda db, breaker: breaker.call(db.request()), "the function itself, without calling it"),
        (lambda db, breaker: breaker.call(db), "<Backend 'db' up> is invalid. Pass a function"),
    ],
)
def test_a_wrapper_says_that_it_needs_a_function(order, remedy):
    with pytest.raises(SimulationFailed, match=remedy):
        lab.run(shop(order), until=5)


@pytest.mark.parametrize("check", [assert_event, refute_event])
def test_an_assertion_says_that_it_needs_a_simulation(check):
    run = lab.run(shop(guarded), until=2)
    with pytest.raises(TypeError, match=r"must be a Simulation.*recording\.frame"):
        check(run, "backend.served")


def test_a_name_is_suggested_once():
    error = UnknownName.among("event", "served", ["backend.served", "backend.served"])
    assert str(error).endswith("did you mean 'backend.served'?")


def test_a_correct_name_of_an_event_is_not_taken_for_a_typo():
    with (
        pytest.raises(AssertionError, match="no event with this name") as failure,
        assert_event(shop(guarded), "circuit_breaker.state_change", within=3),
    ):
        pass
    assert "did you mean" not in str(failure.value)


def test_the_package_leaves_the_frames_of_polars_as_they_are():
    members = [getattr(each, "fget", each) for each in vars(pl.DataFrame).values()]
    modules = {getattr(each, "__module__", "") for each in members}
    assert not [name for name in modules if name.startswith("foundation_lab")]


def test_lab_offers_plots_and_reports():
    assert (lab.plot, lab.report) == (charts.plot, reporting.write_report)


@pytest.mark.parametrize(
    ("call", "remedy"),
    [
        (lambda: Backend(Simulation(), "db", servicetime=1), "did you mean service_time"),
        (lambda: Window(start=1, end=5), "valid arguments: duration, start"),
    ],
)
def test_a_wrong_keyword_is_refused_with_the_right_one(call, remedy):
    with pytest.raises(TypeError, match=remedy):
        call()


@pytest.mark.parametrize(
    "start",
    [
        lambda sim, order: sim.run_async(order()),
        lambda sim, order: sim.task(order()) and sim.run(),
        lambda sim, order: (Workload(sim, "web", constant_rate(1), order), lab.run(sim, until=5)),
    ],
    ids=["main", "task", "workload"],
)
def test_an_awaited_call_of_a_service_is_refused_with_the_form_that_works(start):
    sim = Simulation(seed=1)
    db = Backend(sim, "db", service_time=0.1)

    async def order():
        await db.request()

    with pytest.raises(Exception, match=re.escape("await sim.do(db.request())")):
        start(sim, order)


def refusal(call):
    with pytest.raises((TypeError, AttributeError)) as raised:
        call()
    return str(raised.value).partition("; ")[2]


def test_a_name_that_only_looks_like_another_is_not_taken_for_it():
    assert refusal(lambda: lab.eventually_sequence) == refusal(lambda: analytics.readiness) == ""


def test_a_misspelt_attribute_of_a_run_gets_a_suggestion():
    run = lab.run(shop(guarded), until=2)
    assert refusal(lambda: run.reqests) == "did you mean requests?"
    assert refusal(lambda: run.qqqq) == ""
