"""The fixture `sim` warns of calls that never started."""

from __future__ import annotations

import asyncio
import inspect
import warnings
from collections import deque

import pytest

from foundation_lab import (
    Backend,
    CircuitBreaker,
    Retry,
    Server,
    Simulation,
    Workload,
    poisson,
    testing,
)
from foundation_lab.errors import ModelDefect
from foundation_lab.testing import VacuousWait
from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]


def bare(sim, db, breaker):
    breaker.call(db.request)


def without_yield_from(sim, db, breaker):
    def user():
        db.request()
        yield 1

    sim.process(user())


def without_return(sim, db, breaker):
    def query():
        db.request()

    Workload(sim, "users", poisson(5), lambda: breaker.call(query))


def in_a_coroutine(sim, db, breaker):
    async def user():
        db.request()

    sim.task(user())


def of_a_server(sim, db, breaker):
    api = Server(sim, "api")
    api.endpoint(lambda call: db.request())
    api.request()


def of_an_endpoint(sim, db, breaker):
    pay = Server(sim, "api").endpoint(lambda call: db.request(), "pay")
    sim.process(pay())
    pay()


def beside_a_sound_call(sim, db, breaker):
    sim.process(db.request())
    db.request()


def in_a_comprehension(sim, db, breaker):
    [breaker.call(db.request) for _ in range(3)]


def in_a_dict_comprehension(sim, db, breaker):
    return {number: db.request() for number in range(3)}


def in_nested_displays(sim, db, breaker):
    return {"first": (db.request(), len(db.name), 2), "second": None}


def in_a_generator_expression(sim, db, breaker):
    return set(db.request() for _ in range(3))  # noqa: C401  (the form under test)


def started_from_a_display(sim, db, breaker):
    sim.process(sim.quorum(1, [db.request(), breaker.call(db.request)]))


def data_in_a_display(sim, db, breaker):
    def rows():
        yield 1

    def prepare():
        if db is None:
            rows()  # makes the fixture watch this function
        return [rows(), (sim.process(db.request()), 2)]

    sim.call_in(1, prepare)


def in_a_timer(sim, db, breaker):
    sim.call_in(1, db.request)


def started_later(sim, db, breaker):
    calls = [db.request() for _ in range(20)]
    sim.call_in(1, lambda: [sim.process(each) for each in calls])


def closed(sim, db, breaker):
    db.request().close()


def only_some_started(sim, db, breaker):
    calls = [db.request() for _ in range(20)]
    sim.process(calls[0])


def started_at_the_end(sim, db, breaker):
    sim.run(until=3)
    sim.process(db.request())


def cancelled_at_once(sim, db, breaker):
    async def user():
        asyncio.ensure_future(sim.do(db.request())).cancel()

    sim.task(user())


def nested(sim, db, breaker):
    retry = Retry(sim, "retry")
    Workload(sim, "users", poisson(5), lambda: retry.call(lambda: breaker.call(db.request)))


UNSTARTED = [
    bare,
    without_yield_from,
    without_return,
    in_a_coroutine,
    of_a_server,
    of_an_endpoint,
    beside_a_sound_call,
    in_a_comprehension,
    in_a_dict_comprehension,
    in_nested_displays,
    in_a_generator_expression,
]
MEANT_SO = [
    started_from_a_display,
    data_in_a_display,
    in_a_timer,
    started_later,
    closed,
    only_some_started,
    started_at_the_end,
    cancelled_at_once,
    nested,
]

TEST = """
def test_{name}(sim):
    {name}(sim, Backend(sim, "db", service_time=0.1), CircuitBreaker(sim, "breaker"))
    if sim.now == 0:
        sim.run(until=2)
"""


def warnings_of(pytester, actions):
    """Return the warnings of a test for each action, each of which fails its teardown."""
    header = "import asyncio\nfrom foundation_lab import *\n"
    tests = [inspect.getsource(action) + TEST.format(name=action.__name__) for action in actions]
    pytester.makepyfile("\n".join([header, *tests]))
    result = run_pytest(pytester, "-W", "always::UserWarning")
    calls = result.reprec.getcalls("pytest_warning_recorded")
    result.assert_outcomes(passed=len(actions), errors=len(calls))
    return [(call.nodeid.partition("::test_")[2], call.warning_message.message) for call in calls]


def test_call_that_never_started_warns_once(pytester) -> None:
    found = warnings_of(pytester, UNSTARTED)
    assert [name for name, _ in found] == [action.__name__ for action in UNSTARTED]
    for _, warning in found:
        assert "never started" in str(warning)
        assert isinstance(warning, VacuousWait)
        assert isinstance(warning, ModelDefect)


def test_calls_that_were_meant_so_are_silent(pytester) -> None:
    assert warnings_of(pytester, MEANT_SO) == []


def test_work_in_a_simulation_that_never_ran_warns(pytester) -> None:
    pytester.makepyfile(
        """
        from foundation_lab import Backend

        def test_call(sim):
            sim.process(Backend(sim, "db", service_time=1).request())

        def test_process(sim):
            def check():
                yield 1
            sim.process(check())
        """
    )
    result = run_pytest(pytester)
    result.assert_outcomes(passed=2, errors=2)
    result.stdout.fnmatch_lines(["*started *request(), but never ran*", "*check(), but never ran*"])


def test_failure_names_the_call_that_never_started(sim, assert_event) -> None:
    breaker = CircuitBreaker(sim, "breaker")
    with pytest.raises(AssertionError) as failure, assert_event("circuit_breaker.call_success"):
        breaker.call(int)
    assert str(failure.value).splitlines()[1].startswith("The call breaker.call() in test_failure")
    sim.end_of_run_checks._calls = None  # or the fixture would warn of it, too


CONTAINERS = {
    "list": lambda call: [call],
    "tuple": lambda call: (1, call),
    "set": lambda call: {call},
    "dict": lambda call: {"a": call},
    "key": lambda call: {call: "a"},
    "nested": lambda call: {"a": [deque([call])]}.values(),
}
CHECKS = {
    "refutation": lambda sim, block: testing.refute_event(sim, "backend.served", block=block),
    "count": lambda sim, block: testing.assert_count(sim, "backend.served", at_most=1, block=block),
    "condition": lambda sim, block: testing.assert_condition(sim, lambda: sim.now, block=block),
    "wait": lambda sim, block: testing.wait_for(sim, lambda: sim.now, block=block),
}


@pytest.mark.parametrize("check", CHECKS.values(), ids=CHECKS)
@pytest.mark.parametrize("pack", CONTAINERS.values(), ids=CONTAINERS)
def test_block_that_returns_unstarted_calls_warns(pack, check) -> None:
    sim = Simulation()
    db = Backend(sim, "db", service_time=1)
    sim.call_in(1, int)
    with pytest.raises(VacuousWait, match="never started"):  # this suite's warnings are errors
        check(sim, lambda: pack(db.request()))


def test_returned_calls_are_reported_once_and_explain_a_failure(sim, refute_event, assert_event):
    db = Backend(sim, "db", service_time=1)
    with pytest.warns(VacuousWait, match="never started"):
        refute_event("backend.served", block=lambda: [db.request()])
    with pytest.raises(AssertionError, match="never started"):
        assert_event("backend.served", block=lambda: [db.request()])


def test_block_may_return_calls_that_it_has_handed_over() -> None:
    sim = Simulation()
    calls = [Backend(sim, "db", service_time=1).request()]
    calls.append(calls)

    def act():
        sim.process(calls[0])
        sim.telemetry.emit("shop.opened")
        return calls

    assert testing.assert_event(sim, "shop.opened", block=act).result is calls


def test_returned_generator_that_may_be_data_fails_no_test() -> None:
    with pytest.warns(VacuousWait), warnings.catch_warnings(action="error"):
        testing.refute_event(Simulation(), "shop.paid", block=lambda: [(row for row in "ab")])


def test_watching_calls_leaves_the_methods_as_they_were(pytester) -> None:
    before = dict(vars(CircuitBreaker))
    warnings_of(pytester, [bare])
    assert dict(vars(CircuitBreaker)) == before


def test_fixture_reports_at_the_end_of_a_test(pytester) -> None:
    pytester.makepyfile(
        """
        from foundation_lab import Backend
        from foundation_lab.testing import assert_event, sometimes

        def test_it(sim):
            Backend(sim, "db", service_time=1).request()

        def test_rare(sim, monitor):
            with monitor(sometimes("shop.late")):
                sim.telemetry.emit("shop.paid")

        def test_fails(sim):
            with assert_event(sim, "shop.late"):
                sim.telemetry.emit("shop.paid")
        """
    )
    result = run_pytest(pytester, "-W", "default::UserWarning")
    result.stdout.fnmatch_lines(["*The call request() in test_it (*.py:5) never started*"])
    result.stdout.fnmatch_lines(["*'sometimes shop.late()' was not satisfied*"])
    assert result.stdout.str().partition("short test summary")[0].count("last 1 of 1 events") == 3
