"""Holds in the steps of a model, on requests written by hand."""

import json

import pytest

from foundation_lab.learning.limits.search import Quality
from foundation_lab.learning.system import System
from tests.learning.by_hand import MS, request, snapshot, traces


def statement(start, end, name, **more):
    more |= {"is_checkout": name == "connect"}
    return request(start, end, f"db.{name}", has_span=False, is_timed_by_caller=True, **more)


def transaction(now, wait, first="connect", outcome="ok", **more):
    """Work for 5 ms, wait, use the database for 1 + 9 + 90 ms, and work for another 20 ms."""
    got = now + 5 + wait
    calls = (
        statement(now + 5, got + 1, first),
        statement(got + 10, got + 100, "get", outcome=outcome),
    )
    return request(now, got + 120, "api.get", *calls, outcome=outcome, **more)


def rounds(first="connect", **more):
    """In each round, the second request waits until 2 ms after the first one's last statement."""
    return [
        transaction(1000 * n + late, wait, first, **more)
        for n in range(12)
        for late, wait in ((0, 0), (50, 52))
    ]


def steps(system):
    return [json.loads(each) for each in system.table().filter(endpoint="api.get")["steps"]]


@pytest.mark.parametrize(("first", "name"), [("connect", "api_pool"), ("UPDATE", "api_lock")])
def test_hold_has_no_wait_and_lasts_until_the_next_request_can_have_it(first, name):
    requests = traces(*rounds(first))
    before = snapshot(requests)
    system = System(requests, Quality())
    inside = [{"call": f"db.{first}", "rows": [1]}, 0.009, {"call": "db.get", "rows": [1]}, 0.002]
    assert steps(system)[1] == [0.005, {"hold": name, "steps": inside}, 0.018]
    assert {each.end - each.start for each in system.endpoints[f"db.{first}"]} == {10**6}
    assert system.exact("t")["services"][name]["size"] == 1
    assert snapshot(requests) == before


@pytest.mark.parametrize(("reconnect", "expected"), [(0, {}), (20, {"handover": 0.02})])
def test_time_that_only_calls_after_a_wait_lose_is_the_handover_of_their_pool(reconnect, expected):
    def page(sent, connected, callee):
        times = {"sent": sent, "received": connected + 104, "is_timed_by_caller": True}
        call = request(connected + 2, connected + 102, f"{callee}.get", **times)
        return request(sent, connected + 104, "api.get", call)

    firsts = [page(1000 * n, 1000 * n, "prices") for n in range(24)]
    waiting = [page(1000 * n + 50, 1000 * n + 104 + reconnect, "prices") for n in range(12)]
    waiting[::2] = [page(each.start / MS, each.end / MS - 104, "stock") for each in waiting[::2]]
    firsts[1::2] = [page(each.start / MS, each.start / MS, "stock") for each in firsts[1::2]]
    (hold,) = steps(System(traces(*firsts, *waiting), Quality()))[0]
    assert hold == {"hold": "api_pool", **expected, "steps": hold["steps"]}


def test_calls_to_each_service_can_have_a_pool_of_their_own():
    def page(start, connected, callee):
        times = {"sent": connected, "received": connected + 104, "is_timed_by_caller": True}
        call = request(connected + 2, connected + 102, f"{callee}.get", **times)
        return request(start, connected + 104, "api.get", call)

    # The two services are called at the same time only in some rounds.
    starts = [(1000 * n, "prices") for n in range(24)]
    starts += [(1000 * n + (20 if n % 2 else 500), "stock") for n in range(24)]
    firsts = [page(at, at, callee) for at, callee in starts]
    waiting = [page(at + 50, at + 104, callee) for at, callee in starts]
    pools = System(traces(*firsts, *waiting), Quality()).pools
    assert [pool.size for pool in pools.values()] == [1, 1]


def test_request_that_fails_within_a_hold_does_not_fail_twice():
    system = System(traces(*rounds(), transaction(20_000, 0, outcome="error")), Quality())
    assert "error_rate" not in json.dumps(steps(system)[-1])
    assert system.exact("t")["services"]["api"]["endpoints"]["get"]["recorded"]["calls"] == {
        "db.connect": "db.connect",
        "db.get": "db.get",
    }


def test_statement_that_two_requests_pass_at_once_is_not_a_lock():
    places = ((0, 0), (10, 0), (50, 52))
    requests = [
        transaction(1000 * n + at, wait, "UPDATE") for n in range(12) for at, wait in places
    ]
    assert "api_lock" not in System(traces(*requests), Quality()).pools


def test_sample_shows_a_pool_but_neither_its_size_nor_a_lock():
    sampled = Quality(sample_rate=0.5)
    assert System(traces(*rounds()), sampled).pools["api_pool"].size is None
    assert System(traces(*rounds("UPDATE")), sampled).pools == {}


def test_agents_and_hosted_models_get_no_limits():
    requests = [request(1000 * (n // 3), 1000 * (n // 3) + 100 * (n % 3 + 1)) for n in range(60)]
    assert System(requests, Quality()).workers["api"].number == 1
    for each in requests:
        each.has_workers = False
    system = System(requests, Quality())
    assert (system.workers["api"].number, system.on_demand) == (None, {"api"})


def test_statements_that_seem_to_overlap_at_a_handover_give_the_database_no_workers():
    def borrow(now, wait):
        got = now + wait
        calls = statement(now, got, "connect"), statement(got, got + 100, "get")
        return request(now, got + 101, "api.get", *calls)

    waits = ((0, 0.2), (50, 49.8))  # the second statement starts 0.4 ms before the first has ended
    requests = traces(*(borrow(1000 * n + late, wait) for n in range(24) for late, wait in waits))
    services = System(requests, Quality()).exact("t")["services"]
    assert (services["api_pool"]["size"], services["db"]["workers"]) == (1, None)


def test_statements_of_a_loop_do_not_wait_for_each_other():
    def loop(now, count):
        return [statement(now + 10 * n + n % 3 / 2, now + 10 * n + 9, "get") for n in range(count)]

    requests = [request(1000 * n, 1000 * n + 21, "api.get", *loop(1000 * n, 2)) for n in range(40)]
    requests += [request(start, start + 400, "api.get", *loop(start, 39)) for start in (100, 104)]
    assert System(traces(*requests), Quality()).pools == {}
