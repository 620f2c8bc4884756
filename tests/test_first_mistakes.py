"""The mistakes of someone who builds a first model are named, with a remedy."""

import pytest

from foundation_lab import Backend, CircuitBreaker, Simulation, Workload, constant_rate, lab
from foundation_lab.errors import SimulationFailed, UnknownName
from foundation_lab.reporting import summarise
from foundation_lab.reporting.answer import answer
from foundation_lab.reporting.views.evidence import Evidence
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
    run = lab.run(shop(order), until=5)
    found = answer(Evidence(run), summarise(run))
    assert ("'yield from'" in found.sentence) == (order is forgetful)


@pytest.mark.parametrize(
    ("order", "remedy"),
    [
        (lambda db, breaker: breaker.call(db.request()), "the function itself, without calling it"),
        (lambda db, breaker: breaker.call(db), "<Backend 'db' up>; give a function"),
    ],
)
def test_a_wrapper_says_that_it_needs_a_function(order, remedy):
    with pytest.raises(SimulationFailed, match=remedy):
        lab.run(shop(order), until=5)


@pytest.mark.parametrize("check", [assert_event, refute_event])
def test_an_assertion_says_that_it_needs_a_simulation(check):
    run = lab.run(shop(guarded), until=2)
    with pytest.raises(TypeError, match=r"give a Simulation.*recording\.frame"):
        check(run, "backend.served")


def test_a_name_is_suggested_once():
    error = UnknownName.among("event", "served", ["backend.served", "backend.served"])
    assert str(error).endswith("did you mean 'backend.served'?")


def test_a_correct_name_of_an_event_is_not_taken_for_a_typo():
    with (
        pytest.raises(AssertionError, match="no event of this name") as failure,
        assert_event(shop(guarded), "circuit_breaker.state_change", within=3),
    ):
        pass
    assert "did you mean" not in str(failure.value)
