from __future__ import annotations

import gc
from typing import TYPE_CHECKING, Any

import pytest
import simpy

from foundation_lab.services import (
    AdaptiveLimiter,
    Backend,
    Bulkhead,
    CircuitBreaker,
    ConnectionManager,
    ResourceManager,
)
from foundation_lab.simulation.engine import Simulation
from foundation_lab.testing.leaks import LeakError, check_leaks, held, lost
from tests.testing.inner import run_pytest

if TYPE_CHECKING:
    from collections.abc import Generator

    from pytest import Pytester, RunResult  # noqa: PT013  (types alone)

pytest_plugins = ["pytester"]


def run(pytester: Pytester, code: str, *options: str) -> RunResult:
    pytester.makepyfile(test_orders=code)
    return run_pytest(pytester, *options)


def takes(sim: Simulation, desk: Any) -> Generator[Any, Any, None]:
    yield desk.request()
    yield sim.timeout(1.0)


def test_a_slot_whose_process_has_ended_is_lost() -> None:
    sim = Simulation()
    desk, idle = sim.Resource(2), sim.Resource(1)
    sim.process(takes(sim, desk), name="ada")
    sim.run(until=0.5)
    assert lost(sim) == []
    (line, living) = held(sim)
    assert line.startswith("a slot of a Resource (capacity 2): held by ada, at ")
    assert living.startswith("the process ada waits for a timeout of 1 s (")
    sim.run()
    assert lost(sim) == held(sim)
    assert lost(sim) == ["a slot of a Resource (capacity 2): held by ada, which has ended"]
    assert idle.count == 0


def test_a_slot_of_the_main_program_is_held_but_not_lost() -> None:
    sim = Simulation()
    desk = sim.Resource()
    desk.request()
    assert held(sim) == ["a slot of a Resource (capacity 1): held by main"]
    assert lost(sim) == []


def test_an_unreferenced_resource_is_freed() -> None:
    sim = Simulation()
    for _ in range(5):
        sim.Resource().request()
    sim.run()
    gc.collect()
    assert len(sim.resources) == 0
    assert held(sim) == []


def test_simpy_resources_are_checked_for_leaks() -> None:
    sim = Simulation()
    desk: Any = simpy.PriorityResource(sim, 1)
    free = simpy.Store(sim)
    sim.process(takes(sim, desk), name="ada")
    free.put("a thing")
    sim.run()
    assert lost(sim) == ["a slot of a PriorityResource (capacity 1): held by ada, which has ended"]
    desk.release(desk.users[0])
    sim.run()
    assert held(sim) == []
    del desk, free
    gc.collect()
    assert len(sim.resources) == 0


def test_service_resources_are_held_by_the_calling_process() -> None:
    sim = Simulation()
    bulkhead = Bulkhead(sim, "orders", max_concurrent=1, max_wait=None)
    limiter = AdaptiveLimiter(sim, "limit")
    breaker = CircuitBreaker(sim, "payments")
    pool = ConnectionManager(sim, "db", size=1)
    tokens = ResourceManager(sim, "files", {"file": 2})
    backend = Backend(sim, "disk", service_time=5.0)

    def ada() -> Generator[Any, Any, None]:
        with (yield from pool.checkout()), (yield from tokens.acquire("file")):
            yield from bulkhead.call(lambda: limiter.call(lambda: breaker.call(backend.request)))

    def bob() -> Generator[Any, Any, None]:
        yield from bulkhead.call(lambda: 1)

    sim.process(ada(), name="ada")
    sim.process(bob(), name="bob")
    sim.run(until=1.0)
    assert lost(sim) == []
    lines = [line.partition(", at ")[0] for line in held(sim)]
    assert lines[:6] == [
        "a slot of bulkhead 'orders': held by ada",
        "a slot of adaptive limiter 'limit': held by ada",
        "a call through circuit breaker 'payments': held by ada",
        "connection 'db-1' of pool 'db': held by ada",
        "token 'file-1' of 'files': held by ada",
        "a slot of backend 'disk': held by ada",
    ]
    sim.run()
    assert held(sim) == []


def test_a_nested_call_to_one_service_is_no_leak() -> None:
    sim = Simulation()
    bulkhead = Bulkhead(sim, "orders", max_concurrent=2)
    sim.process(bulkhead.call(lambda: bulkhead.call(lambda: sim.sleep(1.0))), name="ada")
    sim.run(until=0.5)
    assert lost(sim) == []
    assert len(held(sim)) == 3


def test_a_slot_without_a_living_holder_is_lost() -> None:
    sim = Simulation()
    bulkhead = Bulkhead(sim, "orders", max_concurrent=2)
    bulkhead._slots.try_acquire()
    assert lost(sim) == ["a slot of bulkhead 'orders': held by no living process"]


def test_a_killed_manager_holds_no_tokens() -> None:
    sim = Simulation()
    tokens = ResourceManager(sim, "files", {"file": 2})

    def ada() -> Generator[Any, Any, None]:
        with (yield from tokens.acquire("file")):
            yield 2.0

    sim.process(ada(), name="ada")
    sim.run(until=1.0)
    assert len(tokens.held()) == 1
    tokens.kill()
    tokens.restart()
    assert tokens.held() == []
    sim.run()
    assert tokens.held() == []


def test_a_span_whose_process_has_ended_is_lost() -> None:
    sim = Simulation()

    def careless() -> Generator[Any, Any, None]:
        sim.telemetry.span("shop.order").__enter__()
        yield 1.0

    sim.process(careless(), name="ada")
    with sim.telemetry.span("shop.day"):
        sim.run()
        assert lost(sim) == ["span 'shop.order' is open: held by ada, which has ended"]
        assert "span 'shop.day' is open: held by main" in held(sim)
    assert len(held(sim)) == 1


def test_processes_tasks_and_handlers_are_held_except_daemons() -> None:
    sim = Simulation()

    async def sleeper() -> None:
        await sim.event()

    sim.process(iter_for_ever(sim), name="server")
    sim.process(iter_for_ever(sim), name="daemon", daemon=True)
    sim.task(sleeper(), name="sleeper")
    sim.telemetry.attach("mine", "shop", print)
    sim.run(until=1.0)
    found = [line.partition(" (")[0] for line in held(sim)]
    assert found == [
        "the process server waits for an event that is not triggered",
        "the task sleeper waits for an event that is not triggered",
        "handler 'mine' is attached",
    ]
    assert lost(sim) == []


def iter_for_ever(sim: Simulation) -> Generator[Any, Any, None]:
    yield sim.event()


def test_simpy_processes_can_hold_resources() -> None:
    sim = Simulation()
    desk = sim.Resource()
    simpy.Process(sim, takes(sim, desk))
    sim.run()
    assert lost(sim) == ["a slot of a Resource (capacity 1): held by takes, which has ended"]


def test_levels_allow_lost_and_forbid() -> None:
    sim = Simulation()
    desk = sim.Resource()
    desk.request()
    check_leaks(sim, "allow")
    check_leaks(sim, "lost")
    with pytest.raises(LeakError) as caught:
        check_leaks(sim)
    assert str(caught.value) == (
        "The run ended at t=0 with resources that were not released:\n"
        "  a slot of a Resource (capacity 1): held by main\n"
        'If this is intended, mark the test with @pytest.mark.lab(leaks="allow").'
    )
    wrong: Any = "some"
    with pytest.raises(ValueError, match=r"'some'\. Available: allow, lost, forbid"):
        check_leaks(sim, wrong)


LEAKS = """
    import pytest

    def takes(sim, desk):
        yield desk.request()
        yield 1.0

    {mark}
    def test_it(sim):
        desk = sim.Resource()
        sim.process(takes(sim, desk), name="ada")
        sim.run({until})
"""


def leaking(mark: str = "", until: str = "") -> str:
    return LEAKS.replace("{mark}", mark).replace("{until}", until)


def test_lost_but_not_held_resources_fail_a_test_by_default(
    pytester: Pytester,
) -> None:
    result = run(pytester, leaking())
    result.assert_outcomes(passed=1, errors=1)
    result.stdout.fnmatch_lines(
        [
            "E *LeakError: The run ended at t=1 with resources that can no longer be released:",
            "*a slot of a Resource (capacity 1): held by ada, which has ended",
            '*If this is intended, mark the test with @pytest.mark.lab(leaks="allow").',
            "*- virtual time -*",
        ]
    )
    run(pytester, leaking(until="until=0.5")).assert_outcomes(passed=1)


def test_garbage_collection_does_not_hide_leaks(pytester: Pytester) -> None:
    result = run(
        pytester,
        """
        import gc
        import pytest
        import simpy

        @pytest.fixture
        def collected(sim):
            yield
            gc.collect()

        @pytest.mark.parametrize("kind", [simpy.Resource, lambda sim: sim.Resource()])
        def test_it(sim, collected, kind):
            desk = kind(sim)

            def takes():
                yield desk.request()

            sim.process(takes(), name="ada")
            sim.run()
        """,
    )
    result.assert_outcomes(passed=2, errors=2)


def test_a_slot_passed_to_another_process_is_not_lost(pytester: Pytester) -> None:
    result = run(
        pytester,
        """
        import pytest
        import simpy

        @pytest.fixture(params=[simpy.Resource, lambda sim, capacity: sim.Resource(capacity)])
        def desk(sim, request):
            return request.param(sim, 1)

        @pytest.mark.parametrize("keep", [lambda it: it, lambda it: [it], lambda it: {0: it}])
        @pytest.mark.parametrize("until", [5, None])
        def test_it(sim, desk, keep, until):
            store = sim.Store()

            def takes():
                slot = desk.request()
                yield slot
                yield store.put(slot)

            def gives():
                slot = yield store.get()
                held = keep(slot)
                del slot
                yield 100.0
                desk.release(held[0] if isinstance(held, list | dict) else held)

            sim.process(takes())
            sim.process(gives())
            sim.run(until=until)

        def test_in_a_store(sim, desk):
            store = sim.Store()

            def takes():
                slot = desk.request()
                yield slot
                yield store.put(slot)

            def fetches():
                yield 100.0
                desk.release((yield store.get()))

            sim.process(takes())
            sim.process(fetches())
            sim.run(until=5)

        def test_by_nobody(sim, desk):
            def takes():
                yield desk.request() | sim.timeout(9.0)

            def waits():
                yield sim.process(takes())
                yield 100.0

            sim.process(waits())
            sim.run(until=5)
        """,
    )
    result.assert_outcomes(passed=16, errors=2)
    result.stdout.fnmatch_lines(["ERROR *::test_by_nobody*", "ERROR *::test_by_nobody*"])


def test_marker_and_setting_select_the_leak_level(pytester: Pytester) -> None:
    run(pytester, leaking('@pytest.mark.lab(leaks="allow")')).assert_outcomes(passed=1)
    strict = run(pytester, leaking('@pytest.mark.lab(leaks="forbid")', "until=0.5"))
    strict.assert_outcomes(passed=1, errors=1)
    pytester.makeini("[pytest]\nlab_leaks = forbid\n")
    run(pytester, leaking(until="until=0.5")).assert_outcomes(passed=1, errors=1)
    pytester.makeini("[pytest]\nlab_leaks = some\n")
    result = run(pytester, leaking())
    result.assert_outcomes(errors=1)
    result.stdout.fnmatch_lines(["leaks must be 'allow', 'lost' or 'forbid', got 'some'"])
