"""`History` agrees with trying every order, on small random histories."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, replace
from math import inf
from random import Random
from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab import Simulation
from foundation_lab.testing import History
from tests.sizes import scaled

if TYPE_CHECKING:
    from collections.abc import Callable

    Step = Callable[[Any, str, Any], tuple[Any, Any]]

UNCHECKED = "unchecked"


def register(state: Any, name: str, argument: Any) -> tuple[Any, Any]:
    if name == "cas":
        return (argument[1], True) if state == argument[0] else (state, False)
    return (argument, None) if name == "put" else (state, state)


def counter(state: Any, name: str, argument: Any) -> tuple[Any, Any]:
    if name == "get":
        return state, state
    return state + argument, (state + argument if name == "increment" else None)


def queue(state: Any, name: str, argument: Any) -> tuple[Any, Any]:
    if name == "enqueue":
        return [*state, argument], None
    return state[1:], (state[0] if state else None)


def lock(state: Any, name: str, holder: Any) -> tuple[Any, Any]:
    if name == "release":
        return (None if holder is None or state in {holder, "anyone"} else state), None
    if state is None:
        return holder or "anyone", True
    return state, (UNCHECKED if state == holder else False)


def calls_of(kind: str, rng: Random) -> list[tuple[str, Any]]:
    one, other = rng.randint(1, 3), rng.choice([None, 1, 2, 3])
    calls: dict[str, list[tuple[str, Any]]] = {
        "register": [("get", None), ("get", None), ("put", one), ("cas", (other, one))],
        "plain register": [("get", None), ("put", rng.choice([one, rng.randint(1, 9)]))],
        "counter": [("get", None), ("add", rng.choice([1, 1, 2, 3, -1])), ("increment", one)],
        "queue": [("enqueue", rng.choice([one, rng.randint(1, 9)])), ("dequeue", None)],
        "lock": [("acquire", other), ("acquire", other), ("release", other)],
    }
    return calls[kind]


SPECIFICATIONS: dict[str, tuple[Step, list[Any], list[Any]]] = {
    # The function, some initial states, and every result that is worth trying.
    "register": (register, [None, 1], [None, 1, 2, 3]),
    "plain register": (register, [None, 1], [None, *range(1, 10)]),
    "counter": (counter, [0, 2], list(range(-9, 30))),
    "queue": (queue, [[], [], [1, 2]], [None, *range(1, 10)]),
    "lock": (lock, [None, None, 1], [True, False]),
}


@dataclass(frozen=True)
class Call:
    name: str
    argument: Any
    start: float
    end: float
    outcome: str
    result: Any = None


def has_order(step: Step, state: Any, calls: list[Call]) -> bool:
    """Try each call that may go first. Those that have not completed may also be left out."""
    deadline = min((call.end for call in calls if call.outcome == "ok"), default=inf)
    if deadline == inf:
        return True
    for call in calls:
        if call.start < deadline and call.outcome != "failed":
            following, result = step(state, call.name, call.argument)
            fits = call.outcome != "ok" or result in (call.result, UNCHECKED)
            if fits and has_order(step, following, [each for each in calls if each is not call]):
                return True
    return False


def until(time: float, calls: list[Call]) -> list[Call]:
    begun = (call for call in calls if call.start <= time)
    return [call if call.end <= time else replace(call, outcome="open") for call in begun]


def results_of(kind: str, name: str) -> list[Any]:
    if name in {"put", "add", "enqueue", "release"}:
        return [None]
    return [True, False] if name == "cas" else SPECIFICATIONS[kind][2]


def random_calls(kind: str, initial: Any, rng: Random) -> list[Call]:
    """Run calls on a correct object, and then spoil some results and outcomes."""
    step, state, calls = SPECIFICATIONS[kind][0], initial, []
    width, trouble = rng.choice([0.5, 2, 4]), rng.choice([0, 0.3, 0.6])
    for instant in range(rng.randint(2, 8)):
        name, argument = rng.choice(calls_of(kind, rng))
        outcome = "ok"
        if rng.random() < trouble:
            outcome = rng.choice(["unknown", "unknown", "open", "failed"])
        following, result = step(state, name, argument)
        if outcome == "ok" or rng.random() < 0.6:
            state = following
        if result == UNCHECKED or rng.random() < 0.15:
            result = rng.choice(results_of(kind, name)[:16])
        start, end = instant - rng.random() * width, instant + rng.random() * width
        if outcome == "unknown":  # it may take effect after its client gave up
            end = rng.uniform(start, end)
        calls.append(
            Call(name, argument, start, inf if outcome == "open" else end, outcome, result)
        )
    return sorted(calls, key=lambda call: call.start)


def play(history: History, calls: list[Call]) -> float | None:
    """Record the calls, and return the time at which the history is first violated."""
    ops = [history.op("x", call.name, call.argument) for call in calls]
    starts = [(call.start, at) for at, call in enumerate(calls)]
    ends = [(call.end, at) for at, call in enumerate(calls) if call.end < inf]
    for time, at in sorted(starts + ends):
        call, op = calls[at], ops[at]
        if time == call.start:
            op.__enter__()
            continue
        op.result = call.result
        if call.outcome == "failed":
            op.fail()
        op.__exit__(None, TimeoutError() if call.outcome == "unknown" else None, None)
        if history.verdict != "linearizable":
            assert history.verdict == "violated"
            return time
    return None


@pytest.mark.parametrize(
    ("kind", "is_built_in"),
    [
        *((kind, True) for kind in SPECIFICATIONS),
        ("register", False),
        ("queue", False),
        ("counter", False),
    ],
)
def test_the_verdict_and_its_reasons_are_those_of_brute_force(
    kind: str, *, is_built_in: bool
) -> None:
    step, initial_states, _ = SPECIFICATIONS[kind]
    verdicts: Counter[bool] = Counter()
    for seed in range(scaled(300)):
        rng, sim, violations = Random(seed), Simulation(), list[Any]()
        sim.telemetry.attach("test", "history.violated", violations.append)
        initial = rng.choice(initial_states)
        calls = random_calls(kind, initial, rng)

        time = play(
            History(sim, kind.rsplit(maxsplit=1)[-1] if is_built_in else step, initial), calls
        )

        ends = sorted(call.end for call in calls)
        broken = (end for end in ends if not has_order(step, initial, until(end, calls)))
        assert time == next(broken, None), seed
        verdicts[time is None] += 1
        if time is None:
            continue
        (event,) = violations
        calls = until(time, calls)
        culprit = calls[int(event["operation_id"]) - 1]
        shown = [calls[int(number) - 1] for number in event["operations"]]
        assert culprit in shown, seed
        # The few operations conflict even if all others may have done anything or nothing.
        others = [each for each in calls if each not in shown and each.outcome != "failed"]
        relaxed = [replace(each, outcome="unknown") for each in others]
        assert not has_order(step, initial, shown + relaxed), seed

        earlier = [
            replace(each, outcome="open")
            if each.end > culprit.end and each.outcome == "ok"
            else each
            for each in calls
            if each is not culprit
        ]
        possible = {
            repr(result)
            for result in results_of(kind, culprit.name)
            if has_order(step, initial, [*earlier, replace(culprit, result=result)])
        }
        assert repr(culprit.result) not in possible, seed
        if "…" in event["possible"]:
            assert set(event["possible"]) - {"…"} < possible, seed
        else:
            assert set(event["possible"]) == possible, seed
    assert min(verdicts[True], verdicts[False]) > verdicts.total() / 30
