"""A failure shows the values that a condition saw, and where large values differ."""

from dataclasses import dataclass
from functools import partial

import pytest

from foundation_lab import Simulation, testing
from foundation_lab.testing.formatting import describe_differences


@dataclass
class Breaker:
    state: str = "shut"
    errors: tuple = ("refused",)

    def is_open(self):
        if not self.errors:
            return False
        return self.state == "open"


BREAKER = Breaker()
STOCK = {f"item{number}": "in stock" for number in range(30)}


def has_state(breaker, wanted):
    state = breaker.state
    if state == wanted:
        return True
    return None


def failure_of(condition):
    with pytest.raises(AssertionError) as failure:
        testing.wait_for(Simulation(), condition)
    return str(failure.value)


@pytest.mark.parametrize(
    ("condition", "line"),
    [
        (lambda: BREAKER.state == "open", "BREAKER.state is 'shut'"),
        (lambda: len(BREAKER.errors) > 2, "len(BREAKER.errors) is 1"),
        (lambda: BREAKER.state and not BREAKER.errors, "BREAKER.errors is ('refused',)"),
        (lambda: any(not error for error in BREAKER.errors), "errors is ('refused',)"),
        (lambda: STOCK.get("lost"), "STOCK.get('lost') is None"),
        (
            lambda: {**STOCK, "item25": "sold"} == STOCK,
            "['item25']: expected 'in stock', got 'sold'",
        ),
        (lambda: BREAKER.is_open(), "self.state is 'shut'"),  # noqa: PLW0108  (as tests write it)
        (BREAKER.is_open, "self.state is 'shut'"),
        (partial(has_state, BREAKER, "open"), "state is 'shut'"),
        (list, "the condition returns []"),
    ],
)
def test_failed_wait_shows_what_its_condition_saw(condition, line):
    assert line in failure_of(condition)


def test_part_that_python_skipped_is_not_evaluated():
    calls = []
    assert "calls is []" in failure_of(lambda: calls and calls.append(1))
    assert calls == []


@pytest.mark.parametrize(
    ("wanted", "got", "lines"),
    [
        ({"a": 1}, {"a": 2}, []),
        ({"in": STOCK}, {"in": {**STOCK, "new": 1}}, ["x['in']['new']: unexpected item 1"]),
        ({**STOCK, "new": 1}, STOCK, ["x['new']: expected 1, but it is missing"]),
        (
            [*range(40)],
            [*range(30), *range(31, 40)],
            ["x: expected 40 items, got 39", "x[30]: expected 30, got 31"],
        ),
        ({*range(40)}, {*range(1, 41)}, ["x: 0 is missing", "x: 40 is unexpected"]),
        (Breaker(errors=STOCK), Breaker("open", STOCK), ["x.state: expected 'shut', got 'open'"]),
        (
            "a" * 300 + "b",
            "a" * 300 + "c",
            [f"x[280:340]: expected '{'a' * 20}b', got '{'a' * 20}c'"],
        ),
    ],
)
def test_large_values_are_compared_part_by_part(wanted, got, lines):
    assert describe_differences("x", wanted, got) == lines


def test_event_with_a_large_field_shows_the_item_that_differs(sim, assert_event):
    words = r"cart\['item25'\]: expected 'in stock', got 'sold'"
    with pytest.raises(AssertionError, match=words), assert_event("shop.paid", cart=STOCK):
        sim.telemetry.emit("shop.paid", cart={**STOCK, "item25": "sold"})
