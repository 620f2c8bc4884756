"""`lab.breakdown` splits an application's spans by self time."""

# lab: allow-sleep-in-file the applications run on the virtual clock

import asyncio
import contextvars
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress

import pytest

from foundation_lab import Simulation, lab, telemetry
from foundation_lab.testing import virtual_time
from tests.lab.application.traced import call, recorded


def stages(run, **options):
    frame = lab.breakdown(run, **options).frame
    return pytest.approx(dict(frame["stage", "typical"].rows()))


def page_with(**children):
    """Record a span of 10 seconds whose children have the given starts and ends."""

    async def main():
        with telemetry.span("page"):
            tasks = [
                asyncio.create_task(call(name, end - start, after=start))
                for name, (start, end) in children.items()
            ]
            await asyncio.sleep(10)
        await asyncio.wait(tasks, timeout=10)

    return recorded(main)


@pytest.mark.parametrize(
    ("children", "expected"),
    [
        ({"a": (1, 3), "b": (3, 8)}, {"page": 3, "a": 2, "b": 5}),
        ({"a": (1, 3), "b": (1, 8)}, {"page": 3, "b": 7}),
        ({"a": (1, 5), "b": (3, 8), "c": (4, 4.5)}, {"page": 3, "a": 2, "b": 5}),
        ({"a": (0, 4), "b": (4, 9), "aside": (0, 6)}, {"page": 1, "a": 4, "b": 5}),
        ({"a": (1, 3), "longer": (2, 15), "later": (11, 12)}, {"page": 8, "a": 2}),
        ({"a": (1, 8), "b": (5, 8), "instant": (9, 9)}, {"page": 3, "a": 7}),
    ],
)
def test_each_instant_belongs_to_one_span(children, expected):
    assert stages(page_with(**children)) == expected


def test_background_span_is_named_and_can_be_selected():
    run = page_with(audit=(2, 15))
    assert "audit" in lab.breakdown(run).footer
    assert not lab.breakdown(run).cautions
    assert stages(run, stream="audit") == {"audit": 13}


def test_span_that_timed_out_waited_for_the_child_that_outlived_it():
    async def query():
        with telemetry.span("query"):
            await call("connect", 5, after=1)
            await call("read", 1)

    async def main():
        with telemetry.span("page"), suppress(TimeoutError), telemetry.span("attempt"):
            task = asyncio.create_task(query())
            await asyncio.wait_for(asyncio.shield(task), 3)
        await task

    assert stages(recorded(main)) == {"query": 1, "connect": 2}


def test_winner_of_a_race_counts_instead_of_the_cancelled_loser():
    async def main():
        with telemetry.span("page"):
            loser = asyncio.create_task(call("loser", 9))
            await call("winner", 2)
            loser.cancel()
            await asyncio.wait([loser])

    assert stages(recorded(main)) == {"winner": 2}


def test_span_that_is_mostly_nested_is_only_a_stage():
    async def main():
        await call("db", 9)
        for _ in range(2):
            with telemetry.span("page"):
                await call("db", 1)

    assert lab.breakdown(recorded(main)).frame["stream", "stage"].rows() == [("page", "db")]


def test_deep_recursion_is_one_journey():
    async def main():
        with ExitStack() as stack:
            for name in ["walk", "visit"] * 600:
                stack.enter_context(telemetry.span(name))
                await asyncio.sleep(1)

    assert stages(recorded(main)) == {"walk": 600, "visit": 600}


@pytest.mark.parametrize("is_linked", [True, False])
def test_span_in_a_thread_is_a_stage_or_gets_a_caution(is_linked):
    def resize(seconds):
        with telemetry.span("resize"):
            time.sleep(seconds)

    with virtual_time(Simulation()), lab.record() as runs:
        for _ in range(2):
            with telemetry.span("page"), ThreadPoolExecutor() as pool:
                time.sleep(1)
                for seconds in (2, 3):
                    context = contextvars.copy_context() if is_linked else contextvars.Context()
                    pool.submit(context.run, resize, seconds)

    expected = {"page": 1, "resize": 3} if is_linked else {"page": 4}
    assert stages(runs[0], stream="page") == expected
    assert len(lab.breakdown(runs[0]).cautions) == (not is_linked)


@pytest.mark.parametrize("pauses", [[1], [6, 9]])
def test_independent_thread_gets_no_caution(pauses):
    def clean():
        for pause in pauses:
            time.sleep(pause)
            with telemetry.span("clean"):
                time.sleep(1)

    with virtual_time(Simulation()), lab.record() as runs, ThreadPoolExecutor() as pool:
        pool.submit(contextvars.Context().run, clean)
        for seconds in (4, 5):
            with telemetry.span("page"):
                time.sleep(seconds)
    assert not lab.breakdown(runs[0]).cautions


def test_real_times_add_up_to_the_duration():
    with lab.record() as runs, telemetry.span("page", name="home"), telemetry.span("db"):
        sum(range(1000))
    page, db = (runs[0].work(name)["duration"].item() for name in ("page", "db"))
    assert stages(runs[0]) == {"page": page - db, "db": db}


def test_saved_recording_and_period_keep_the_inner_spans(tmp_path):
    run = page_with(db=(6, 9))
    run.save(tmp_path / "whole")
    run.between(0, 5).save(tmp_path / "period")
    assert stages(lab.load(tmp_path / "whole")) == {"page": 7, "db": 3}
    assert stages(run.between(0, 5)) == {"page": 7, "db": 3}
    with pytest.raises(ValueError, match="Load the whole recording"):
        lab.breakdown(lab.load(tmp_path / "period"))


def test_event_with_a_duration_is_refused():
    with lab.record() as runs, telemetry.span("page"):
        telemetry.emit("job", duration=0.0)
    with pytest.raises(ValueError, match="not a span"):
        lab.breakdown(runs[0], stream="job")
    with pytest.raises(ValueError, match="'page'"):
        lab.breakdown(runs[0], stream="pgae")
