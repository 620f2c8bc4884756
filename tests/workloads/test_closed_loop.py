"""Closed loops: users who send requests, wait, think, and come and go."""

from __future__ import annotations

from functools import partial
from typing import Any

import pytest
from hypothesis import given, strategies as st

from foundation_lab.distributions.distribution import exponential
from foundation_lab.errors import BackendError
from foundation_lab.services import Backend
from foundation_lab.simulation.engine import Simulation
from foundation_lab.telemetry import events
from foundation_lab.workloads.closed_loop import ClosedLoop
from tests.sizes import examples

SEED = 62


def started(sim: Simulation) -> list[float]:
    return sim.recording.frame(events.request.Started)["time"].to_list()


def present(sim: Simulation) -> list[tuple[float, int, int]]:
    frame = sim.recording.frame(events.workload.UsersChanged)
    return frame.select("time", "users", "leaving").rows()


def test_user_sends_a_request_on_arrival_and_thinks_after_each_response() -> None:
    sim = Simulation(seed=SEED)
    loop = ClosedLoop(sim, "web", users=1, think_time=3, call=lambda: sim.sleep(2))
    sim.run(until=12)
    assert started(sim) == [0, 5, 10]
    assert loop.status == "1 users, 3 sent"
    sim.check_invariants()
    frame = sim.recording.frame(events.request.Started)
    assert frame["correlation_id"].n_unique() == 3
    assert frame["cause"].null_count() == 3


def test_throughput_is_limited_by_the_server() -> None:
    sim = Simulation(seed=SEED)
    server = Backend(sim, "server", service_time=1)
    loop = ClosedLoop(sim, "web", users=5, call=server.request)
    sim.run(until=100.5)
    assert loop.finished == 100
    assert (loop.in_flight, server.serving, server.waiting) == (5, 1, 4)
    durations = sim.recording.frame(events.request.Finished)["duration"].to_list()
    assert set(durations[5:]) == {5}


def test_user_also_thinks_after_a_failure() -> None:
    sim = Simulation(seed=SEED)

    def fail() -> Any:
        yield 1
        raise BackendError("no")

    ClosedLoop(sim, "web", users=1, think_time=1, call=fail)
    sim.run(until=5)
    assert started(sim) == [0, 2, 4]


def test_removed_users_leave_after_the_response_or_at_once_while_thinking() -> None:
    sim = Simulation(seed=SEED)
    durations = iter([1, 1, 9, 9])
    loop = ClosedLoop(sim, "web", users=3, think_time=5, call=lambda: sim.sleep(next(durations)))
    sim.run(until=3)
    loop.set_users(1)  # the third user waits for a response, the second one thinks
    assert (loop.users, loop.leaving) == (1, 1)
    sim.run(until=3.1)
    assert len(sim.living()) == 2
    sim.run(until=8)
    sim.check_invariants()
    assert started(sim) == [0, 0, 0, 6]
    sim.run(until=10)
    assert (loop.users, loop.leaving, loop.in_flight) == (1, 0, 1)
    assert present(sim) == [(0, 3, 0), (3, 1, 1)]


def test_user_removed_at_the_end_of_think_time_sends_no_request() -> None:
    sim = Simulation(seed=SEED)
    loop = ClosedLoop(sim, "web", users=2, think_time=1, call=lambda: sim.sleep(1))
    sim.call_at(2, lambda: loop.set_users(0))
    sim.run()
    assert started(sim) == [0, 0]
    assert not sim.living()
    sim.check_invariants()


def test_users_removed_before_their_start_send_no_request() -> None:
    sim = Simulation(seed=SEED)
    loop = ClosedLoop(sim, "web", users=5, call=lambda: sim.sleep(1))
    loop.set_users(2)
    sim.run(until=0.5)
    assert (loop.sent, loop.leaving) == (2, 0)
    sim.check_invariants()


def test_request_may_remove_its_own_user() -> None:
    sim = Simulation(seed=SEED)
    loop: ClosedLoop

    def call() -> Any:
        yield 1
        loop.set_users(0)

    loop = ClosedLoop(sim, "web", users=2, think_time=1, call=call)
    sim.run()
    assert loop.finished == 2
    assert not sim.living()


def test_stages_add_and_remove_users_one_at_a_time() -> None:
    sim = Simulation(seed=SEED)
    ClosedLoop(
        sim,
        "web",
        users=0,
        think_time=1000,
        call=lambda: 1,
        stages=[(6, 3), (4, 3), (0, 5), (10, 1)],
    )
    sim.run(until=30)
    sim.check_invariants()
    assert started(sim) == [2, 4, 6, 10, 10]
    assert present(sim) == [
        (2, 1, 0), (4, 2, 0), (6, 3, 0), (10, 4, 0), (10, 5, 0),
        (12.5, 4, 0), (15, 3, 0), (17.5, 2, 0), (20, 1, 0),
    ]  # fmt: skip


def test_set_users_cancels_remaining_stages() -> None:
    sim = Simulation(seed=SEED)
    loop = ClosedLoop(sim, "web", users=1, think_time=9, call=lambda: 1, stages=[(10, 11)])
    sim.call_at(3, lambda: loop.set_users(2))
    sim.run(until=20)
    assert loop.users == 2
    loop.ramp_to(4, 10)
    sim.run(until=24.9)
    assert loop.users == 2
    sim.run(until=25.1)
    assert loop.users == 3
    sim.run(until=30.1)
    assert loop.users == 4


def test_load_factor_scales_the_users_and_stop_removes_them() -> None:
    sim = Simulation(seed=SEED)
    loop = ClosedLoop(sim, "web", users=5, think_time=1, call=lambda: 1)
    counts = []
    for change in (
        partial(loop.change_load, 2),
        loop.stop,
        loop.stop,
        partial(loop.set_users, 3),
        loop.start,
        loop.start,
        partial(loop.change_load, 0.5),
        partial(loop.change_load, 0),
    ):
        change()
        sim.run(until=sim.now + 2.5)
        counts.append(loop.users)
    sim.check_invariants()
    assert counts == [10, 0, 0, 0, 6, 6, 2, 0]
    factors = sim.recording.frame(events.workload.LoadChanged)["factor"].to_list()
    assert factors == [2, 0, 2, 0.5, 0]


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"users": -1}, "users=-1"),
        ({"users": 1.5}, "users=1.5"),
        ({"users": 1, "think_time": -1}, "think_time=-1"),
        ({"users": 1, "stages": [(1, -2)]}, "users=-2"),
        ({"users": 1, "stages": [(-1, 2)]}, "seconds=-1"),
    ],
)
def test_invalid_arguments_are_refused(arguments: dict[str, Any], message: str) -> None:
    sim = Simulation(seed=SEED)
    with pytest.raises(ValueError, match=message):
        ClosedLoop(sim, "web", call=lambda: 1, **arguments)
    assert not sim.components


def test_lost_user_violates_the_invariant() -> None:
    sim = Simulation(seed=SEED)
    loop = ClosedLoop(sim, "web", users=2, think_time=9, call=lambda: 1)
    sim.run(until=1)
    loop._users[0].process.interrupt()
    with pytest.raises(Exception, match="Interrupt"):
        sim.run(until=2)
    assert loop.violations() == ["2 users, but 1 running processes"]
    loop._ledger.sent += 3
    assert loop.violations()[2] == "2 users have 3 requests in flight"


@examples(100)
@given(
    changes=st.lists(
        st.tuples(st.sampled_from([0.0, 0.5, 1.0, 2.0, 3.0]), st.integers(0, 5)), max_size=8
    ),
    think=st.sampled_from([0.5, 1.0, 2.0]),
)
def test_number_of_users_is_the_last_one_requested(
    changes: list[tuple[float, int]], think: float
) -> None:
    sim = Simulation(seed=SEED)
    server = Backend(sim, "server", service_time=0.5, concurrency=2)
    loop = ClosedLoop(sim, "web", users=2, think_time=think, call=server.request)
    for at, users in changes:
        sim.call_at(at, partial(loop.set_users, users))
    for until in (0.25, 0.5, 1.0, 1.5, 2.25, 3.5, 10):
        sim.run(until=until)
        sim.check_invariants()
    assert loop.users == ([2] + [users for _, users in sorted(changes, key=lambda c: c[0])])[-1]
    assert loop.leaving == 0
    loop.set_users(0)
    sim.run()
    assert not sim.living()


def test_telemetry_does_not_change_a_run() -> None:
    counts = []
    for enabled in (True, True, False):
        sim = Simulation(seed=SEED)
        if not enabled:
            sim.telemetry.disable()
        server = Backend(sim, "server", service_time=exponential(0.5))
        loop = ClosedLoop(
            sim, "web", users=4, think_time=exponential(1), call=server.request, stages=[(50, 9)]
        )
        sim.run(until=100)
        counts.append((loop.sent, loop.finished))
    assert counts[0] == counts[1] == counts[2]
