"""A report's tables agree with `lab.percentiles`."""

import itertools
from functools import cache, partial

import polars as pl
import pytest
import simpy

import foundation_lab as fl
from foundation_lab import formats, lab
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.findings.opening import reasons
from foundation_lab.telemetry import emit
from tests.analytics import kinds
from tests.analytics.summaries.reading import columns_of
from tests.reporting.pages import read_table, render


def model(other_clients, seed=1):
    """Return a model in which 10 of 500 `web` requests take 30 s and finish in the drain phase."""
    sim, numbers = fl.Simulation(seed), itertools.count()

    def export():
        number = next(numbers)
        yield 30 if 375 <= number < 475 and number % 10 == 0 else 0.1

    def browse():
        yield 4

    fl.Workload(sim, "web", fl.constant_rate(5), export)
    for name in other_clients:
        fl.Workload(sim, name, fl.constant_rate(1), browse)
    return sim


@cache
def exports(*other_clients):
    return lab.run(partial(model, other_clients), until=100)


def packing(env):
    """Start a line on which parcels never wait, and take 2 s to pack."""
    parcels = simpy.Store(env)

    def arrive():
        while True:
            yield env.timeout(3)
            yield parcels.put(object())

    def pack():
        while True:
            yield parcels.get()
            yield env.timeout(2)

    env.process(arrive())
    env.process(pack())


def declared():
    sim = fl.Simulation(1)

    def bake():
        for seconds in itertools.cycle([1, 2, 5]):
            with sim.telemetry.span("oven.bake"):
                yield seconds

    sim.process(bake())
    return lab.run(sim, until=30)


def application():
    with lab.record() as recorded:
        for seconds in (0.1, 0.2, 0.7):
            emit("shop.pay", duration=seconds)
    return recorded[0]


def imported():
    calls = {"time": range(10, 50), "duration": [0.1, 0.9] * 20, "service": ["a", "b"] * 20}
    return formats.read_calls(pl.DataFrame(calls).with_columns(status=200), unit="s")


RUNS = {
    "clients": lambda: exports("app"),
    "excerpt": lambda: exports("app").between(10, 20),
    "drained excerpt": lambda: exports().between(70, 90),
    "agents": lambda: lab.run("agents_vote", until=15),
    "queue": kinds.broker,
    "declared": declared,
    "application": application,
    "import": imported,
}


def test_page_includes_drained_work_everywhere():
    page = render(exports())
    assert read_table(page, "totals")[0]["p99"] == "30 s"
    assert columns_of(exports(), "clients")["p99"] == [pytest.approx(30)]
    assert " 10 " in dict(reasons(Evidence(exports())))["Slowest request"]


def test_overview_includes_the_drained_work_of_each_client():
    tails = lab.overview(exports("app")).series.filter(metric="p99")
    peaks = dict(tails.group_by("name").agg(pl.max("value")).rows())
    assert peaks == pytest.approx({"web": 30, "app": 4}, rel=0.1)


@pytest.mark.parametrize("name", ["clients", "excerpt", "drained excerpt", "import"])
def test_client_and_terminal_tables_agree_with_percentiles(name):
    run, columns = RUNS[name](), ["throughput", "p50", "p95", "p99"]
    expected = lab.percentiles(run).frame
    for table in ("clients", "streams"):
        own = columns_of(run, table)
        streams = next(iter(own.values()))
        shown = {stream: [own[each][row] for each in columns] for row, stream in enumerate(streams)}
        for stream, *values in expected.select("stream", *columns).rows():
            assert shown[stream] == pytest.approx(values)
