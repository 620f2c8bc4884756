"""From the spans of a web application to the analyses and the report of its recording."""

import asyncio
import random
import time
from contextlib import ExitStack, suppress

import httpx
import pytest
from starlette.applications import Starlette
from starlette.responses import Response
from starlette.routing import Route

from foundation_lab import Simulation, lab, telemetry, testing
from foundation_lab.errors import InvalidRecording
from foundation_lab.recording.texts.redaction import is_shown
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.findings.problems import problems_of

FIRST_ID = 2**63 + 1
PASSWORD = "correct-horse-42"


def recorded_shop(wall, seed):
    """Record 600 orders, one a second; the database is slow for the third hundred."""
    chance = random.Random(seed)

    def pay(number):
        with telemetry.span("db.query"):
            wall.now += chance.uniform(0.01, 0.02) * (10 if 200 <= number < 300 else 1)
        if number % 100 == 99:
            telemetry.emit("db.refused", error=f"postgres://shop:{PASSWORD}@db")
            raise PermissionError(PASSWORD)
        telemetry.emit("shop.paid", order_id=FIRST_ID + number)

    async def checkout(request):
        number = request.path_params["number"]
        with telemetry.span("shop.checkout", correlation_id=number, node="web-1", pin=PASSWORD):
            await asyncio.to_thread(pay, number)
        return Response()

    async def browse():
        app = Starlette(routes=[Route("/orders/{number:int}", checkout)])
        transport = httpx.ASGITransport(app, raise_app_exceptions=False)
        async with httpx.AsyncClient(transport=transport, base_url="http://shop") as client:
            for number in range(600):
                wall.now = start + number
                await client.get(f"/orders/{number}")

    start = wall.now
    with lab.record(name="shop", row_limit=1000) as runs:
        asyncio.run(browse())
    return runs[0]


def test_events_reach_the_analyses_and_the_report(wall, tmp_path):
    run = lab.load(recorded_shop(wall, seed=1).save(tmp_path / "shop"))

    assert run.frame("shop.paid", ["correlation_id", "node", "order_id"]).rows() == [
        (str(number), "web-1", FIRST_ID + number) for number in range(600) if number % 100 != 99
    ]
    assert run.work()["work"].unique().to_list() == ["shop.checkout"]
    assert lab.percentiles(run).frame.select("stream", "count", "error_rate").rows() == [
        ("shop.checkout", 600, 0.01),
        ("db.query", 600, 0),
    ]
    for analysis in (lab.anomalies, lab.trends):
        slow = analysis(run).frame.filter(stream="db.query")
        assert slow.select("start", "end").row(0) == pytest.approx((200, 300), abs=10)
    related = lab.correlations(run).frame.row(0, named=True)
    assert {related["stream"], related["related"]} == {"shop.checkout", "db.query"}

    lab.report(run, tmp_path / "shop.html")
    for text in ((tmp_path / "shop.html").read_text(encoding="utf-8"), run._repr_html_()):
        assert "shop.checkout" in text
        assert PASSWORD not in text
        assert "seed 0" not in text.lower()


def test_named_fields_may_be_shown():
    with lab.record(keep_fields="plan, basket") as runs:
        telemetry.emit("db.query", basket="large", pin=PASSWORD)
    assert [is_shown(field, runs[0].facts) for field in ("basket", "pin")] == [True, False]


def test_recordings_of_an_application_are_not_replays(wall):
    before, after = recorded_shop(wall, seed=1), recorded_shop(wall, seed=2)
    change = lab.compare(before, after)
    assert "seed" not in f"{before!r} {change} {lab.percentiles(after)}".lower()
    with pytest.raises(InvalidRecording, match="real application"):
        lab.reproduce(before)


def test_every_outermost_span_is_judged(wall, tmp_path):
    with lab.record() as runs:
        for number in range(200):
            with telemetry.span("shop.browse"), telemetry.span("db.query") as query:
                wall.now += 0.01
                query.set(outcome="ok" if number % 2 else "timeout")  # the request recovers
            if number % 2:
                with telemetry.span("shop.pay") as payment:
                    wall.now += 0.1
                    payment.set(outcome="ok" if number % 10 != 1 else "error")
    (run,) = runs
    evidence = Evidence(run)
    problems = problems_of(evidence)
    assert [(each.symptom, each.kind.name, each.affected) for each in problems] == [
        ("failed", "shop.pay", 20)
    ]
    failed = dict(lab.overview(run).frame.select("stream", "failed").rows())
    assert (failed["shop.pay"], failed["shop.browse"]) == (20, 0)
    assert lab.percentiles(run, by="service").frame["count"].sum() == 500
    lab.report(run, tmp_path / "shop.html")


@pytest.mark.parametrize("is_outside", [False, True])
def test_report_of_virtual_time_hides_the_same(is_outside, tmp_path):
    clock = testing.virtual_time(Simulation())
    with ExitStack() as stack:
        if is_outside:
            stack.enter_context(clock)
        runs = stack.enter_context(lab.record(keep_fields="basket"))
        if not is_outside:
            stack.enter_context(clock)
        with suppress(PermissionError), telemetry.span("shop.checkout"):
            time.sleep(2)  # lab: allow-sleep it is on the virtual clock
            raise PermissionError(PASSWORD)
    assert runs[0].work()["duration"].to_list() == [2]
    assert is_shown("basket", runs[0].facts)
    lab.report(runs[0], tmp_path / "shop.html")
    assert PASSWORD not in (tmp_path / "shop.html").read_text(encoding="utf-8")
