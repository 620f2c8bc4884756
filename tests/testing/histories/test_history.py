"""What `History` makes of clients, their values and their failures."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

from __future__ import annotations

import asyncio
import threading
import time
from collections import defaultdict
from contextlib import suppress
from dataclasses import dataclass
from itertools import count
from math import nan
from random import Random
from typing import TYPE_CHECKING, Any

import numpy as np
import pytest

from foundation_lab import Simulation, Workload
from foundation_lab.agents import AgentRegistry
from foundation_lab.errors import TimedOut, UnknownName
from foundation_lab.faults import Crash, inject
from foundation_lab.testing import (
    History,
    VacuousWait,
    specifications,
    virtual_time,
)
from foundation_lab.workloads import timestamps
from tests.testing.inner import run_pytest

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

pytest_plugins = ["pytester"]


def do(
    history: History, operation: str, argument: Any = None, *result: Any, key: Any = "x"
) -> None:
    with history.op(key, operation, argument) as op:
        if result:
            (op.result,) = result


def violation_in(sim: Simulation) -> dict[str, Any]:
    (row,) = sim.recording.frame("history.violated").to_dicts()
    return row


@dataclass
class Point:
    x: float


class Plain:
    def __init__(self, x: int) -> None:
        self.x = x


# -- Values ----------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("written", "equal", "other"),
    [
        (1, True, 2),
        (1, 1.0, "1"),
        (nan, float("nan"), 0.0),
        ([1, {"a": nan}], [1, {"a": float("nan")}], [1, {"a": 0}]),
        ({"a": 1, "b": {2}}, {"b": {2}, "a": 1}, {"a": 1, "b": {3}}),
        (Point(nan), Point(float("nan")), Point(1)),
        (np.array([1, 2]), np.array([1, 2]), np.array([1, 3])),
        (np.int64(3), 3, 4),
    ],
)
@pytest.mark.parametrize("register", ["register", lambda *call: specifications.register(*call)])  # noqa: PLW0108
def test_results_are_compared_by_value(register: Any, written: Any, equal: Any, other: Any) -> None:
    history = History(Simulation(), register)
    do(history, "put", written, "acknowledged")
    do(history, "get", None, equal)
    verdicts = [history.verdict]
    do(history, "get", None, other)
    assert [*verdicts, history.verdict] == ["linearizable", "violated"]


def test_later_changes_of_arguments_and_results_have_no_effect() -> None:
    history, value = History(Simulation()), [1]
    with history.op("x", "put", [2]):  # so that the first read has to be reordered later
        do(history, "put", value)
        value.append(2)
        seen = [1]
        do(history, "get", None, seen)
        seen.clear()
        do(history, "get", None, [2])
    assert history.verdict == "linearizable"
    do(history, "get", None, value)
    assert history.verdict == "violated"


def test_a_specification_may_change_its_state_in_place() -> None:
    class Stack:
        def __init__(self) -> None:
            self.items: list[Any] = []

    def stack(state: Stack, operation: str, item: Any) -> tuple[Stack, Any]:
        if operation == "push":
            state.items.append(item)
            return state, None
        return state, state.items.pop() if state.items else None

    history, first, second = History(Simulation(), stack, Stack()), Plain(1), Plain(1)
    do(history, "push", "elsewhere", key="y")
    with history.op("x", "push", first):
        do(history, "push", second)
    for expected in (second, first, None):
        do(history, "pop", None, expected)
    assert history.verdict == "linearizable"
    do(history, "pop", None, "elsewhere")
    assert history.verdict == "violated"


def test_states_that_are_equal_but_behave_differently_are_kept_apart() -> None:
    def typed(state: Any, operation: str, value: Any) -> tuple[Any, Any]:
        return (value, None) if operation == "put" else (state, type(state).__name__)

    for name in ("int", "bool"):
        history = History(Simulation(), typed)
        with history.op("x", "put", 1):
            do(history, "put", argument=True)
        do(history, "type", None, name)
        assert history.verdict == "linearizable"


def test_a_result_that_cannot_be_judged_is_an_error_and_no_violation() -> None:
    sim = Simulation()
    forgetful, copying, broken = History(sim), History(sim), History(sim, lambda *_: None)  # type: ignore[arg-type]
    do(forgetful, "get")  # None is right so far
    do(forgetful, "put", 1)
    do(forgetful, "get")
    do(copying, "put", Plain(1))
    do(copying, "get", None, Plain(1))
    do(broken, "get")
    for history, words in ((forgetful, r"op\.result"), (copying, "__eq__"), (broken, "tuple")):
        with pytest.raises((TypeError, ValueError), match=words):
            history.check()
    assert "foundation.history.violated" not in sim.recording.counts


def test_keys_are_independent_and_start_from_the_initial_state() -> None:
    history = History(Simulation(), specifications.counter, initial=5)
    do(history, "add", 0.1, key=("a", 1))
    do(history, "increment", None, 6.1, key=("a", 1))
    do(history, "read", None, 5, key=1)
    do(history, "add", 1, "ok", key="1")
    do(history, "get", None, 5, key=1)
    assert history.verdict == "linearizable"


def test_secrets_reach_no_event_and_no_message() -> None:
    sim = Simulation()
    history = History(sim)
    do(history, "put", "hunter2-old", key="db_password")
    do(history, "put", {"api_key": "hunter2", "url": "redis://:hunter2@cache"})
    do(history, "get", None, "hunter2-new", key="db_password")
    with pytest.raises(AssertionError) as failure:
        history.check()
    assert "hunter2" not in f"{failure.value}{history.frame.rows()}{violation_in(sim)}"


@pytest.mark.parametrize("place", ["key", "argument", "result", "client", "reason"])
def test_a_key_in_a_well_known_format_is_masked_under_any_name(place: str) -> None:
    sim = Simulation()
    history = History(sim)
    texts = defaultdict(lambda: "plain", {place: "sk-" + "hunter2" * 4})
    with history.op(texts["key"], "put", [texts["argument"]], client=texts["client"]) as op:
        op.fail(texts["reason"])
    do(history, "get", None, {"rows": texts["result"].encode()}, key=texts["key"])
    with pytest.raises(AssertionError) as failure:
        history.check()
    assert "hunter2" not in f"{failure.value}{history.frame.rows()}{violation_in(sim)}"


@pytest.mark.parametrize("value", [10**5000, (10**5000,), "\ud800"], ids=count())
def test_a_value_that_cannot_be_printed_is_still_checked(value: Any) -> None:
    history = History(Simulation())
    do(history, "put", value, key=value)
    do(history, "get", None, value, key=value)
    assert (history.verdict, len(history.frame)) == ("linearizable", 2)


def test_a_failed_check_has_one_line_for_each_operation() -> None:
    history = History(Simulation())
    do(history, "put", "old; stale")
    do(history, "put", "new")
    do(history, "get", None, "old; stale")
    with pytest.raises(AssertionError) as failure:
        history.check()
    lines = str(failure.value).splitlines()[1:4]
    assert ["old; stale" in line for line in lines] == [True, False, True]


@pytest.mark.parametrize(
    ("misuse", "error"),
    [
        (lambda sim: History(sim, "regster"), UnknownName),
        (lambda sim: History(sim, budget=0), ValueError),
        (lambda sim: [History(sim, name="kv"), History(sim, name="kv")], ValueError),
        (lambda sim: History(sim).op("x", "delete"), UnknownName),
        (lambda sim: History(sim).op("put", 1), TypeError),  # type: ignore[arg-type]
        (lambda sim: History(sim).op([1], "get"), TypeError),  # type: ignore[arg-type]
        (lambda sim: History(sim).op("x", "cas", 1), TypeError),
        (lambda sim: History(sim).op("x", "get").fail(), RuntimeError),
        (lambda sim: History(sim, "counter").op("x", "add", "one"), TypeError),
        (lambda sim: History(sim, "queue").op("x", "enqueue"), ValueError),
    ],
    ids=count(),
)
def test_a_mistake_raises_at_once(misuse: Callable[[Any], Any], error: type[Exception]) -> None:
    with pytest.raises(error):
        misuse(Simulation())


# -- Outcomes --------------------------------------------------------------------------------------


def test_a_write_that_raises_may_take_effect_much_later_but_only_once() -> None:
    history = History(Simulation())
    with suppress(TimedOut), history.op("x", "put", 1):
        raise TimedOut("no answer")
    do(history, "get", None, None)
    do(history, "get", None, 1)
    do(history, "put", 2)
    assert history.verdict == "linearizable"
    do(history, "get", None, 1)
    assert history.verdict == "violated"
    assert (
        history.frame.row(0, named=True).items()
        >= {"outcome": "unknown", "status": "timeout"}.items()
    )


def test_a_write_that_was_seen_cannot_have_failed() -> None:
    sim = Simulation()
    history = History(sim)
    with history.op("x", "put", 1) as write:
        do(history, "get", None, 1)
        write.fail("rolled back")
    found = violation_in(sim)
    assert (found["operation"], found["possible"], found["operations"]) == (
        "get",
        ["None"],
        ["1", "2"],
    )


def test_the_few_operations_leave_out_the_unrelated_ones() -> None:
    sim = Simulation()
    history = History(sim)
    for value in range(40):
        do(history, "put", value)
        do(history, "put", value, key="y")
    do(history, "get", None, 3)
    found, rows = violation_in(sim), history.frame
    shown = rows.filter(rows["operation_id"].is_in(found["operations"]))
    assert shown.select("operation", "argument").rows() == [
        ("put", "3"),
        ("put", "39"),
        ("get", None),
    ]
    assert found["possible"] == ["39"]


@pytest.mark.parametrize(("lost", "verdict"), [(1, "violated"), (2, "linearizable")])
def test_each_skipped_item_needs_a_dequeue_of_unknown_outcome(lost: int, verdict: str) -> None:
    history = History(Simulation(), "queue", initial="abc")
    for _ in range(lost):
        with history.op("x", "dequeue") as op:
            op.unknown()
    do(history, "dequeue", None, "c")
    assert history.verdict == verdict


def test_a_lock_has_one_holder() -> None:
    history = History(Simulation(), "lock")
    do(history, "acquire", "ann")
    do(history, "acquire", "bob", False)  # noqa: FBT003
    do(history, "release", "bob")
    assert history.verdict == "linearizable"
    do(history, "acquire", "bob", "token-7")
    assert history.verdict == "violated"


def test_a_history_without_completed_operations_is_vacuous() -> None:
    history = History(Simulation())
    with history.op("x", "get") as op:
        op.unknown()
    with pytest.warns(VacuousWait):
        history.check()


# -- Clients ---------------------------------------------------------------------------------------


@pytest.mark.parametrize("is_coroutine", [False, True])
def test_a_crash_leaves_the_outcome_unknown(*, is_coroutine: bool) -> None:
    sim = Simulation()
    history = History(sim)

    def write(_agent: Any) -> Generator[float, Any, None]:
        with history.op("x", "put", 1):
            yield 10

    async def write_and_await(_agent: Any) -> None:
        with history.op("x", "put", 1):
            await sim.do(seconds for seconds in [10])

    ann = AgentRegistry(sim).register("ann", main=write_and_await if is_coroutine else write)
    inject(sim, ann, Crash(start=1, duration=100))
    sim.run(until=2)
    assert history.frame.select("client", "outcome", "time").rows() == [("ann", "unknown", 1)]


def test_tasks_threads_and_requests_are_clients() -> None:
    sim = Simulation()
    history = History(sim, "counter")

    async def in_a_task() -> None:
        with history.op("x", "add"):
            await asyncio.sleep(1)

    async def cancelled() -> None:
        with suppress(TimeoutError):
            await asyncio.wait_for(in_a_task(), 0.5)

    def in_a_thread() -> None:
        with history.op("x", "add"):
            time.sleep(2)

    def in_a_request() -> Generator[float, Any, None]:
        with history.op("x", "add"):
            yield 3

    Workload(sim, "web", timestamps([0]), in_a_request)
    sim.task(in_a_task())
    sim.task(cancelled())
    with virtual_time(sim):
        threading.Thread(target=in_a_thread, name="worker").start()
        sim.run(until=5)
    rows = history.frame.sort("duration")
    assert rows.select("duration", "outcome").rows() == [
        (0.5, "unknown"),
        (1, "ok"),
        (2, "ok"),
        (3, "ok"),
    ]
    assert rows["client"].to_list()[2:] == ["worker", "web"]
    do(history, "get", None, 2)
    assert history.verdict == "violated"


def test_the_fixture_checks_a_history_unless_the_test_has(pytester: pytest.Pytester) -> None:
    pytester.makepyfile("""
        import pytest
        from foundation_lab.testing import History

        def reads(sim, result):
            history = History(sim)
            with history.op("x", "get") as op:
                op.result = result
            return history

        def test_right(sim):
            reads(sim, None)

        def test_wrong(sim):
            reads(sim, 1)

        def test_expected(sim):
            with pytest.raises(AssertionError):
                reads(sim, 1).check()
    """)
    result = run_pytest(pytester)
    failures = result.reprec.getfailures()  # type: ignore[attr-defined]
    assert [each.head_line for each in failures] == ["test_wrong"]


# -- Size ------------------------------------------------------------------------------------------

CALLS: dict[str, Callable[[Random, int], tuple[str, Any]]] = {
    "register": lambda rng, number: rng.choice([("get", None), ("put", number)]),
    "counter": lambda rng, _: rng.choice([("get", None), ("add", 1)]),
    "queue": lambda rng, number: rng.choice([("dequeue", None), *[("enqueue", number)] * 2]),
    "lock": lambda rng, number: (rng.choice(["acquire", "release"]), number % 5),
}


@pytest.mark.parametrize("kind", CALLS)
def test_a_correct_object_with_many_clients_and_timeouts_is_decided(kind: str) -> None:
    sim, rng, states = Simulation(), Random(1), [None]
    history, numbers = History(sim, kind, budget=50_000), iter(range(500))

    def serve(*call: Any) -> Any:
        states[0], result = getattr(specifications, kind)(states[0], *call)
        return result

    def client() -> Generator[float, Any, None]:
        for number in numbers:
            call = CALLS[kind](rng, number)
            with history.op("x", *call) as op:
                yield rng.expovariate(1)
                if rng.random() < 0.2:
                    sim.call_in(rng.choice([1, 10, 10_000]), lambda call=call: serve(*call))  # type: ignore[misc]
                    op.unknown()
                else:
                    op.result = serve(*call)
                    yield rng.expovariate(1)

    for _ in range(20):
        sim.process(client())
    sim.run()
    assert history.verdict == "linearizable"
    assert (history.frame["outcome"] == "unknown").sum() > 70
