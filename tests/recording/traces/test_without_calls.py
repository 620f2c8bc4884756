"""A comparison finds routes and attributes without building the table of all calls."""

from typing import ClassVar

import polars as pl
import pytest

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.recording.traces.attributes import attribute_texts, with_attribute_columns
from foundation_lab.telemetry import CallKind, Label, Seconds
from foundation_lab.telemetry.events import request


def shop(seed=1, work=0.002, row_limit=None, *, has_server=True, has_attributes=True):
    """Buyers call `buy` and then `read`. A limiter refuses some requests before that."""
    sim = fl.Simulation(seed, row_limit=row_limit)
    api = fl.Server(sim, "api", workers=8)
    limiter = fl.RateLimiter(sim, "limiter", lambda: fl.TokenBucket(rate=70, capacity=5))
    db = fl.Backend(sim, "db", concurrency=8, service_time=fl.exponential(work))

    @api.endpoint
    def read(call):
        yield from call.work(0.002)

    @api.endpoint
    def buy(_):
        yield from db.request()
        yield from read()

    options = {"attributes": {"region": {"eu": 1, "us": 1}}} if has_attributes else {}
    for name, endpoint in {"buy": buy, "read": read}.items():
        target = endpoint if has_server else db.request
        fl.Workload(sim, name, fl.poisson(40), lambda to=target: limiter.call(to), **options)
    fl.Workload(sim, "probe", fl.poisson(2), db.request)
    return sim


@pytest.mark.parametrize(
    "options", [{}, {"has_server": False}, {"has_attributes": False}, {"row_limit": 2000}]
)
def test_comparison_builds_no_calls_and_agrees_with_one_that_has_them(options):
    def runs():
        return [lab.run(shop, overrides=options | {"work": s}, until=10) for s in (0.002, 0.05)]

    bare, with_calls = runs(), runs()
    assert all(len(run.calls) for run in with_calls)
    found, expected = lab.compare(*bare), lab.compare(*with_calls)
    assert [run._calls for run in bare] == [None, None]
    assert str(found) == str(expected)
    assert found.table.equals(expected.table)
    assert found.columns == expected.columns


@pytest.mark.parametrize("row_limit", [None, 2000])
def test_a_request_has_its_first_endpoint_and_its_own_attributes(row_limit):
    run = lab.run(shop, overrides={"row_limit": row_limit}, until=10)
    rows = with_attribute_columns(run, run._requests)
    assert set(rows.select("client", pl.col("outcome") == "ok", "operation").rows()) == {
        *((name, True, name) for name in ("buy", "read")),
        *((name, False, None) for name in ("buy", "read")),
        ("probe", True, None),
    }
    described = run.frame("request.described")
    regions = described["attributes"].str.json_path_match("$.region")
    region_of = dict(zip(described["correlation_id"], regions, strict=True))
    assert rows["region"].to_list() == [region_of.get(each) for each in rows["correlation_id"]]


def one_request(steps):
    """Return a short run, whose requests call `steps` with the simulation and an endpoint."""
    sim = fl.Simulation(1)
    api = fl.Server(sim, "api", workers=8)

    @api.endpoint
    def inner(call):
        yield from call.work(0.1)

    @api.endpoint
    def outer(_):
        yield from inner()

    fl.Workload(sim, "web", fl.constant_rate(1), lambda: steps(sim, outer), attributes={"v": "1"})
    sim.run(until=1.9)
    return sim.recording


def test_of_calls_with_one_start_the_outer_names_the_request_and_each_keeps_its_own_name():
    run = one_request(lambda _, outer: outer())
    rows = with_attribute_columns(run, run.calls)
    assert rows["operation"].to_list()[:3] == ["inner", "outer", "outer"]


def test_a_gate_does_not_name_a_request():
    class Delayed(fl.Event, frozen=True):
        event_name: ClassVar[str] = "without_calls.door.delayed"
        call_part: ClassVar = CallKind("door", role="gate").whole()
        service_id: Label
        operation: Label
        duration: Seconds

    def steps(sim, outer):
        yield sim.timeout(0.1)
        sim.telemetry.emit(Delayed("door", "knock", 0.1))
        yield from outer()

    run = one_request(steps)
    assert set(with_attribute_columns(run, run._requests)["operation"]) == {"outer"}
    assert "knock" in run.calls["operation"]


def test_the_last_description_of_a_request_counts():
    def steps(sim, outer):
        sim.telemetry.emit(request.Described("web", {"v": "2"}))
        yield from outer()

    run = one_request(steps)
    assert set(with_attribute_columns(run, run._requests)["v"]) == {"2"}


def test_only_described_calls_have_attributes():
    run = lab.run(shop, until=5)
    described = run.calls.filter(pl.col("client") != "probe")["sequence"]
    assert attribute_texts(run)["sequence"].sort().equals(described)
