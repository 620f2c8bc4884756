"""Waiting for k of n calls."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import asyncio

import pytest

from foundation_lab import Backend, Simulation, TimedOut, request


def after(seconds, result, ended=None):
    yield seconds
    if ended is not None:
        ended.append(result)
    if isinstance(result, Exception):
        raise result
    return result


def test_quorum_takes_every_form_of_call_and_returns_results_in_order_of_arrival():
    sim = Simulation()
    calls = [
        lambda: after(4, "function"),
        after(3, "generator"),
        asyncio.sleep(2, "coroutine"),
        sim.process(after(1, "process")),
        sim.timeout(9, "late"),
    ]
    results = sim.run(sim.process(sim.quorum(4, calls)))
    assert (results, sim.now) == (["process", "coroutine", "generator", "function"], 4)


@pytest.mark.parametrize(("cancel", "expected"), [(False, ["a", "b"]), (True, ["a"])])
def test_remaining_calls_continue_unless_cancelled(cancel, expected):
    sim, ended = Simulation(), []
    sim.process(sim.quorum(1, [after(1, "a", ended), after(2, "b", ended)], cancel=cancel))
    sim.run()
    assert ended == expected


@pytest.mark.parametrize(("needed", "results"), [(0, []), (1, ["a"])])
def test_simultaneous_answers_give_only_the_results_needed(needed, results):
    sim = Simulation()
    calls = [lambda: after(1, "a"), lambda: after(1, "b")]
    assert sim.run(sim.process(sim.quorum(needed, calls, cancel=True))) == results
    sim.run()


def test_failures_are_borne_until_too_few_calls_are_left():
    def calls():
        return [after(1, TimedOut("first")), after(2, "a"), after(3, TimedOut("second"))]

    sim = Simulation()
    assert sim.run(sim.process(sim.quorum(1, calls()))) == ["a"]
    sim.run()
    sim = Simulation()
    with pytest.raises(TimedOut, match="second"):
        sim.run(sim.process(sim.quorum(3, [*calls(), after(9, "b")])))
    assert sim.now == 3


def test_bug_in_a_call_that_is_no_longer_needed_ends_the_run():
    sim = Simulation()
    sim.process(sim.quorum(1, [after(1, "a"), after(2, KeyError("bug"))]))
    with pytest.raises(KeyError, match="bug"):
        sim.run()


def test_calls_belong_to_the_request_and_are_cancelled_at_its_deadline():
    sim = Simulation()
    replicas = [Backend(sim, f"db{seconds}", service_time=seconds) for seconds in (1, 5)]

    def read():
        with sim.deadline(2):
            yield from sim.quorum(2, [each.request for each in replicas], cancel=True)

    assert sim.run(sim.process(request(sim, "web", read))) == "timeout"
    sim.run()
    abandoned = sim.recording.frame(Backend.Abandoned, ["time", "correlation_id"])
    assert abandoned.rows() == [(2.0, sim.recording.requests["correlation_id"].item())]
    sim.check_invariants()


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ((2, [print]), "needed=2 .* between 0 and 1"),
        (([print], 1), "first argument must be the number"),
        ((1, [0.5]), "0.5 is not a valid call"),
    ],
)
def test_wrong_arguments_are_refused_at_once(arguments, message):
    with pytest.raises((TypeError, ValueError), match=message):
        Simulation().quorum(*arguments)


def test_calls_carry_the_name_of_their_caller_and_continue_by_default():
    sim, names = Simulation(), []

    def call(seconds):
        yield seconds
        names.append(sim.active_process.name)

    sim.process(sim.quorum(1, [call(1), call(2)]), name="reader")
    sim.run()
    assert names == ["reader", "reader"]
