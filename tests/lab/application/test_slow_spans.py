"""Correlations and the report point to the inner span that slowed down."""

# lab: allow-sleep-in-file the applications run on the virtual clock

import asyncio
import cProfile
import pstats
import re
from contextlib import suppress
from functools import cache

import pytest

from foundation_lab import lab, telemetry
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.findings.opening import answer
from tests.lab.application.traced import call, recorded


@cache
def site(fault):
    """Record a page of 0.7 s per second, with a fault from 100 s to 130 s."""
    pool = asyncio.Lock()

    @telemetry.span("page")
    async def page(active):
        await call("auth", 0.02 if active == "slow" else 0.001)
        with telemetry.span("load"):
            with telemetry.span("pool"):
                await pool.acquire()
            try:
                seconds = {"slow": 0.9, "queue": 1.5, "timeout": 5}.get(active, 0.1)
                async with asyncio.timeout(0.9 if active == "timeout" else None):
                    for _ in range(9 if active == "repeated" else 1):
                        await call("db", seconds)
            finally:
                pool.release()
            await asyncio.sleep(0.8 if active == "own" else 0)
        await call("render", 0.599)

    async def visit(second):
        await asyncio.sleep(second)
        with suppress(TimeoutError):
            await page(fault if 100 <= second < 130 else None)

    async def main():
        await asyncio.gather(*map(visit, range(200)))

    return recorded(main)


CAUSES = {
    "slow": ("db",),
    "repeated": ("db",),
    "timeout": ("db",),
    "own": ("load",),
    "queue": ("pool", "db"),
}


@pytest.mark.parametrize(("fault", "inner"), CAUSES.items())
def test_correlations_lead_from_the_request_to_the_inner_span(fault, inner):
    result = lab.correlations(site(fault))
    assert re.findall(r"`(\w+)`", result.headline) == ["page", *inner]
    first = result.frame["stream", "related", "related_metric", "outcome"].head(len(inner))
    assert first.rows() == [("page", name, "self_time", "found") for name in inner]


def test_slow_span_is_not_explained_by_its_callers():
    rows = lab.correlations(site("own"), stream="load").frame
    assert rows["related"].to_list() == ["load"]
    rows = lab.correlations(site("slow"), stream="db").frame
    assert not {"page", "load"} & {*rows["related"]}


@pytest.mark.parametrize(("fault", "inner"), CAUSES.items())
def test_slow_period_is_traced_to_the_inner_span(fault, inner):
    (found,) = Evidence(site(fault)).slowdowns
    assert (found.inner, found.outer) == (inner, "page")
    assert found.start == pytest.approx(100, abs=2)
    assert found.baseline == pytest.approx(0.7, abs=0.03)
    added = found.value - found.baseline if fault == "queue" else 0.8
    assert found.added == pytest.approx(added, rel=0.05)


def test_span_with_a_service_field_is_traced_by_its_own_name():
    async def main():
        for number in range(150):
            with telemetry.span("page", service="web"):
                await call("render", 1)
                with telemetry.span("db", service="postgres"):
                    await asyncio.sleep(2 if 80 <= number < 110 else 0.1)

    run = recorded(main)
    assert lab.correlations(run).frame["stream", "related"].row(0) == ("web", "db")
    assert [found.inner for found in Evidence(run).slowdowns] == [("db",)]
    assert lab.breakdown(run, stream="page").frame["stage"].to_list() == ["render", "db"]


def named_spans(evidence):
    return list(dict.fromkeys(re.findall(r"`(\w+)`", answer(evidence).card.headline)))


def test_steady_application_names_its_largest_stage():
    evidence = Evidence(site(None))
    assert not evidence.slowdowns
    assert named_spans(evidence) == ["page", "render"]


def test_first_screen_names_and_charts_the_inner_span(tmp_path):
    page = lab.report(site("slow"), tmp_path / "report.html").read_text(encoding="utf-8")
    sections = dict(re.findall(r'<section id="(\w+)"(.*?)</section>', page, re.DOTALL))
    assert re.findall(r"<code[^>]*>(\w+)", sections["answer"])[:2] == ["db", "page"]
    assert "render" not in sections["answer"]
    assert all(name in sections["breakdown"] for name in ("db", "render"))
    assert page.index('id="breakdown"') < page.index('id="appendix"')


def test_cost_is_linear_in_the_number_of_span_names():
    def calls(names):
        with lab.record() as runs:
            for number in range(names):
                with telemetry.span(f"route_{number}"):
                    pass
        with cProfile.Profile() as profile:
            lab.percentiles(runs[0])
            lab.breakdown(runs[0])
        return pstats.Stats(profile).total_calls

    calls(1)
    assert calls(20) < 5 * calls(4)


def test_span_is_not_blamed_for_being_moved_onto_the_critical_path():
    async def hotels(number):
        with telemetry.span("rooms") as rooms:
            await asyncio.sleep(0.9)
            rooms.set(outcome="ok" if number % 5 else "error")
        await call("rates", 0.7 if 80 <= number < 110 else 0.01)

    async def main():
        for number in range(150):
            with telemetry.span("trip"):
                await asyncio.gather(hotels(number), call("flights", 1))

    run = recorded(main)
    found = lab.correlations(run, stream="trip").frame.filter(related_metric="self_time")
    assert found["related"].to_list() == ["rates"]
    assert [found.inner for found in Evidence(run).slowdowns] == [("rates",)]


def test_largest_inner_span_is_named_beside_the_callers_own_time():
    async def main():
        for _ in range(20):
            with telemetry.span("upload"):
                await call("scan", 1, after=5)
                await call("store", 3)

    assert named_spans(Evidence(recorded(main))) == ["upload", "store"]
