"""Spans as decorators and in ``async with``, open spans, and doubtful values."""

# lab: allow-sleep-in-file the applications run on the virtual clock

import asyncio
import inspect
from contextlib import contextmanager

import pytest

from foundation_lab import lab, telemetry
from tests.lab.application.traced import call, recorded


@telemetry.span("factorial", shard="a")
def factorial(number):
    return number * factorial(number - 1) if number else 1


def test_decorated_function_may_recurse():
    assert factorial(3) == 6
    assert list(inspect.signature(factorial).parameters) == ["number"]
    with lab.record() as runs:
        assert factorial(number=2) == 2
    spans = runs[0].work("factorial")
    assert spans["parent_span_id"].to_list() == [*spans["span_id"][1:], None]
    assert spans["shard"].to_list() == ["a"] * 3


class Sleeper:
    async def __call__(self, delay, result):
        return await asyncio.sleep(delay, result)


@pytest.mark.parametrize("function", [asyncio.sleep, Sleeper()])
def test_calls_of_a_decorated_coroutine_may_overlap(function):
    nap = telemetry.span("nap")(function)

    async def main():
        assert await asyncio.gather(nap(2, "a"), nap(1, "b")) == ["a", "b"]
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(nap(9, "c"), 3)

    assert inspect.iscoroutinefunction(nap)
    spans = recorded(main).work("nap")
    assert spans["duration", "outcome"].rows() == [(1, "ok"), (2, "ok"), (3, "cancelled")]
    assert "parent_span_id" not in spans.columns


def test_methods_keep_their_binding():
    class Shop:
        @telemetry.span("make")
        @classmethod
        def make(cls):
            return cls()

        @telemetry.span("price")
        @staticmethod
        def price(count):
            return 2 * count

    with lab.record() as runs:
        assert Shop.make().price(4) == 8
    assert len(runs[0]) == 4


def test_async_with_records_the_exception_and_raises_it():
    async def fail():
        async with telemetry.span("pay") as span:
            span.set(card="debit")
            await asyncio.sleep(2)
            raise ValueError("declined")

    async def main():
        with pytest.raises(ValueError, match="declined"):
            await fail()

    events = recorded(main).frame("pay.exception", ["duration", "card", "kind", "error"])
    assert events.rows() == [(2, "debit", "ValueError", "declined")]


def items():
    yield 1


async def async_items():
    yield 1


@pytest.mark.parametrize(
    "other",
    [items, async_items, pytest.param(contextmanager(items), id="wrapped"), Sleeper, property()],
)
def test_decorator_refuses_what_it_cannot_time(other):
    with pytest.raises(TypeError, match="cannot decorate"):
        telemetry.span("other")(other)


def test_decorator_needs_a_name():
    with pytest.raises(TypeError, match="name"):
        telemetry.span(factorial)


def test_function_that_only_returns_a_coroutine_warns():
    with pytest.warns(RuntimeWarning, match="async def"):
        telemetry.span("nap")(lambda: asyncio.sleep(1))().close()


def test_open_spans_are_listed_live_and_in_a_saved_recording(tmp_path):
    live = []

    async def order(number, seconds):
        with telemetry.span("order", correlation_id=number):
            await call("auth", 1)
            await asyncio.gather(call("db", seconds), call("db", seconds))

    async def main():
        with lab.record() as runs:
            service = runs.observe(every=60)
            live.append(service.open_requests())
            with telemetry.span("batch"):
                orders = asyncio.gather(order(1, 1), order(2, 9))
                await asyncio.sleep(5)
                live.append(service.open_requests())
        runs[0].save(tmp_path / "run")
        await orders

    recorded(main)
    hung = ("2", "order", 0, ["db"], "db.start", 1)
    assert [each.rows() for each in live] == [[], [(None, "batch", 0, [], "batch.start", 0), hung]]
    assert lab.load(tmp_path / "run").open_requests().rows() == [hung]


@pytest.mark.parametrize(
    ("outcome", "duration", "cautions"), [("ok", 0.0, 0), ("OK", 1.0, 0), ("ok", -1.0, 1)]
)
def test_doubtful_value_is_kept_with_a_caution(outcome, duration, cautions):
    async def main():
        await asyncio.sleep(2)
        for other in ["ok"] * 200 + ["sold out"]:
            telemetry.emit("job", duration=1.0, outcome=other)
        telemetry.emit("job", duration=duration, outcome=outcome)
        await asyncio.sleep(2)

    run = recorded(main)
    assert sum("`job` event" in each for each in lab.percentiles(run).cautions) == cautions
    assert run.work("job")["duration", "outcome"].row(-1) == (duration, "ok")
