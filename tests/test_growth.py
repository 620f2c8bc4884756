"""No step is quadratic in spans, services, agents, failing clients or the occurrences of a fault.

Work is counted in calls, in lines of Python, which also show a loop that calls nothing, and in the
queries of polars, each of which takes as long as a thousand lines. One line can also scan a whole
run, so the elements of arrays and dataframes are counted too.
"""

import cProfile
import sys
import tracemalloc
from collections import Counter
from functools import partial
from pathlib import Path

import numpy as np
import polars as pl
import pytest

import foundation_lab
from foundation_lab import (
    Backend,
    Bulkhead,
    Cache,
    CircuitBreaker,
    ConnectionManager,
    Consumer,
    Crash,
    CustomService,
    LoadBalancer,
    Outage,
    Periodic,
    Queue,
    Server,
    ServiceError,
    Simulation,
    SlowDown,
    Window,
    Workload,
    analytics,
    exponential,
    inject,
    lab,
    poisson,
)
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network
from foundation_lab.agents.protocols import Gossip
from foundation_lab.analytics.analyses.correlations import compared_series
from foundation_lab.analytics.calls.recordings import as_recording
from foundation_lab.analytics.waterfalls.waterfall import waterfall
from foundation_lab.recording.cache import remembered, sizes
from foundation_lab.reporting import views
from foundation_lab.telemetry import events
from tests.reporting.pages import render

NUMBER = pl.int_range(pl.len())


@pytest.fixture(autouse=True)
def empty_cache(monkeypatch):
    """Keep the runs that earlier tests left in the cache out of the counts."""
    monkeypatch.setattr(remembered, "_CACHE", remembered._Cache())


def spans(count, **columns):
    """Return the calls of one trace, in which number 0 contains all others, one after another."""
    usual = {
        "sequence": NUMBER,
        "parent": pl.when(NUMBER > 0).then(pl.lit(0, pl.Int64)),
        "start": NUMBER / 100,
        "time": pl.when(NUMBER > 0).then(NUMBER / 100 + 0.008).otherwise(count / 100),
        "kind": pl.lit("server"),
        "service": pl.lit("batch"),
        "outcome": pl.lit("ok"),
        "correlation_id": pl.lit("job"),
    }
    rows = pl.DataFrame({"sequence": range(count)}).with_columns(**usual | columns)
    return rows.with_columns(duration=pl.col("time") - pl.col("start"))


def deep(count):
    return spans(count, parent=NUMBER.shift(), time=(2 * count - NUMBER) / 100)


def parallel(count):
    return spans(count, time=pl.when(NUMBER > 0).then(count - NUMBER / 100).otherwise(count))


def many_services(count):
    return spans(count, service=pl.format("s{}", NUMBER))


@pytest.mark.parametrize(
    ("step", "shape"),
    [
        (views.explore, spans),
        (views.explore, many_services),
        (waterfall, spans),
        (waterfall, deep),
        (lab.learn, parallel),
        pytest.param(render, spans, marks=pytest.mark.trials),
        pytest.param(render, many_services, marks=pytest.mark.trials),
    ],
)
@pytest.mark.usefixtures("no_garbage_collection")
def test_work_is_proportional_to_the_spans(step, shape):
    def calls(count):
        recording = as_recording(shape(count))
        with cProfile.Profile() as profile:
            step(recording)
        return sum(entry.callcount for entry in profile.getstats())

    calls(250)  # the first run in a process also imports modules and fills caches
    small, middle, large = map(calls, (250, 500, 750))
    # Quadratic work would add five thirds of the first difference.
    assert large - middle < 1.2 * (middle - small) + 0.05 * small


def test_critical_path_follows_a_trace_that_is_deeper_than_the_stack():
    path = analytics.critical_path(deep(3000))
    assert path["sequence"].to_list() == [*range(3000), *reversed(range(2999))]
    assert path["duration"].sum() == pytest.approx(60)


def test_of_too_many_series_those_with_the_most_values_are_correlated(monkeypatch):
    monkeypatch.setattr(compared_series, "MOST_GROUPS", 2)
    gaps = [[None, None, 1.0], [1.0, 2.0, None], [1.0, 2.0, 4.0]]
    rows = pl.DataFrame({"time": range(60)} | {n: 20 * v for n, v in zip("abc", gaps, strict=True)})
    result = lab.correlations(rows)
    assert {*result.frame["series"], *result.frame["related"]} == {"b", "c"}
    assert "1 series" in result.cautions[0]
    noise = pl.col("time") ** 3 % 61
    rows = rows.with_columns(a=pl.col("a") * noise, c=noise)
    assert lab.correlations(rows, stream="a").frame["series"].to_list() == ["a"]


# -- Width -----------------------------------------------------------------------------------------

PACKAGE = str(Path(foundation_lab.__file__).parent)


def lines_of(step, *arguments):
    """Return how many lines of the package a step runs; each round of a loop counts."""
    lines = 0

    def count(frame, event, argument):
        nonlocal lines
        lines += event == "line"
        return count

    def trace(frame, *_):
        # The estimate of sizes samples collections, so its lines rise and fall with their length.
        file = frame.f_code.co_filename
        return count if file.startswith(PACKAGE) and file != sizes.__file__ else None

    previous = sys.gettrace()
    sys.settrace(trace)
    try:
        step(*arguments)
    finally:
        sys.settrace(previous)
    assert lines
    return lines


def queries_of(step, *arguments):
    """Return how many queries a step starts; most methods of frames and series start one."""
    queries, lazy = 0, pl.DataFrame.lazy

    def counted(frame):
        nonlocal queries
        queries += 1
        return lazy(frame)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(pl.DataFrame, "lazy", counted)
        step(*arguments)
    assert queries
    return queries


def test_a_filter_counts_as_a_query():
    rows = pl.DataFrame({"number": range(5)})
    assert queries_of(lambda: [rows.filter(number=each) for each in range(5)]) == 5


def fleet(count):
    """Return a run of equally many requests on any number of servers, each with its services."""
    sim = Simulation(seed=1)

    def host(number):
        db = Backend(sim, f"db{number}", service_time=exponential(0.05))
        inject(sim, db, Outage(), when=Window(start=10, duration=2))
        query = db.request
        for wrapper in (
            ConnectionManager(sim, f"pool{number}", size=2),
            Bulkhead(sim, f"bulkhead{number}", max_concurrent=2),
            CircuitBreaker(sim, f"breaker{number}"),
        ):
            query = partial(wrapper.call, query)

        @Server(sim, f"web{number}", workers=2).endpoint
        def page(call):
            yield from query()

        return page

    front = LoadBalancer(sim, "front", {f"web{number}": host(number) for number in range(count)})
    Workload(sim, "users", poisson(20), front.request)
    return lab.run(sim, until=20)


def replicas(count):
    """Return a run in which each replica has enough calls to be searched for unusual periods."""
    sim = Simulation(seed=1)
    hosts = [Backend(sim, f"db{number}", service_time=exponential(0.01)) for number in range(count)]
    Workload(sim, "users", poisson(100), LoadBalancer(sim, "front", hosts).request)
    return lab.run(sim, until=70)


def team(count, behaviour=None):
    sim = Simulation(seed=1)
    agents = AgentRegistry(sim, network=Network(sim, latency=0.01))
    members = [agents.register(f"a{number}", behaviour=behaviour) for number in range(count)]
    return sim, agents, members


def voters(count):
    sim, agents, members = team(count)
    inject(sim, members[99 % count], Crash(), when=Window(start=3, duration=4))
    vote = MajorityVote("Go?", ["yes", "no"])
    Coordinator(sim, agents).repeat([each.name for each in members], vote, interval=5, timeout=1)
    return lab.run(sim, until=12)


def cell(recording):
    return recording._repr_html_()


@pytest.mark.parametrize(
    ("step", "model"),
    [(cell, fleet), (render, fleet), (lab.investigate, replicas), (cell, voters), (render, voters)],
)
def test_no_query_runs_for_each_service_or_agent(step, model):
    few, many = (queries_of(step, model(count)) for count in (50, 200))
    assert many - few < (200 - 50) / 2


@pytest.mark.parametrize("model", [fleet, voters])
def test_the_lines_of_a_cell_are_proportional_to_the_services_and_agents(model):
    cell(model(2))
    small, middle, large = (lines_of(cell, model(count)) for count in (50, 150, 250))
    # A loop over all pairs would add 20,000 lines more in the second step than in the first.
    assert (large - middle) - (middle - small) < 10_000


def test_the_report_of_many_agents_lists_first_the_one_that_was_down():
    table = render(voters(300)).partition("Messages by agent</h")[2]
    assert table.index(">a99<") < table.index(">coordinator<") < table.index(">a0<")


@pytest.mark.parametrize("power", [0.3, 2], ids=["normal", "skewed"])
def test_correlations_run_no_line_for_each_pair(power):
    random = np.random.default_rng(1)
    values = (random.exponential(size=(40, 150)) + 3 * random.exponential(size=(40, 1))) ** power
    frames = [pl.DataFrame(values[:, :count]).with_row_index("time") for count in (50, 100, 150)]
    assert lab.correlations(frames[0]).outcome == "found"
    small, middle, large = (lines_of(lab.correlations, frame) for frame in frames)
    # The second step adds 2,500 pairs more than the first.
    assert (large - middle) - (middle - small) < 2_500


@pytest.mark.parametrize("algorithm", ["weighted", "random"])
def test_a_request_runs_no_line_for_each_weighted_host(algorithm):
    def lines(count):
        sim = Simulation(seed=1)
        hosts = [Backend(sim, f"db{number}", service_time=0.001) for number in range(count)]
        front = LoadBalancer(sim, "front", hosts, algorithm=algorithm, weights={"db0": 2.5})
        Workload(sim, "users", poisson(100), front.request)
        sim.run(until=1)
        return lines_of(sim.run, 6)

    assert lines(200) < 1.2 * lines(20)


def test_a_message_of_gossip_runs_no_line_for_each_agent():
    def lines_per_message(count):
        gossip = Gossip(fanout=1, rounds=5)
        sim, agents, members = team(count, gossip.handle)
        gossip.tell(members[0], "news")
        return lines_of(sim.run) / agents.network.sent

    assert lines_per_message(300) < 1.2 * lines_per_message(30)


# -- Occurrences of a fault, and failing clients ---------------------------------------------------


def elements_of(step, *arguments):
    """Return the size of the arrays that each function creates, and of the frames that it queries.

    An operator of numpy calls no function, so arrays are noticed by the memory that they take.
    """
    elements, before, lazy = Counter(), 0, pl.DataFrame.lazy

    def add(frame, count):
        while frame.f_back and not frame.f_code.co_filename.startswith(PACKAGE):
            frame = frame.f_back
        # A `Path` would intern strings, and the growth of their table would look like an array.
        elements[f"{frame.f_globals['__name__']}.{frame.f_code.co_qualname}"] += count

    def count_arrays(frame, event, argument):
        nonlocal before
        now, peak = tracemalloc.get_traced_memory()
        if peak - before > 1000:  # less may be any object
            add(frame.f_back if event == "call" else frame, peak - before)
        before = now
        tracemalloc.reset_peak()

    def count_rows(frame):
        add(sys._getframe(), 8 * len(frame))
        return lazy(frame)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(pl.DataFrame, "lazy", count_rows)
        tracemalloc.start()
        sys.setprofile(count_arrays)
        try:
            step(*arguments)
        finally:
            sys.setprofile(None)
            tracemalloc.stop()
    return elements


def test_an_operator_and_a_query_count_their_elements():
    values, rows = np.zeros(500_000), pl.DataFrame({"number": range(700_000)})
    assert 500_000 <= elements_of(lambda: values > 0).total() < 550_000
    assert elements_of(lambda: rows.filter(number=1)).total() >= 700_000


def shop(seed=1, clients=1, workers=4, *, has_second_fault=False):
    """Clients read through a cache and leave a job, while the database fails every 20 s."""
    sim = Simulation(seed=seed)
    db = Backend(sim, "db", concurrency=workers * clients, service_time=exponential(0.05))
    cache, keys, jobs = Cache(sim, "cache", ttl=1), sim.stream("keys"), Queue(sim, "jobs")
    Consumer(sim, "worker", jobs, lambda job: sim.sleep(0.01), concurrency=clients)

    def request():
        yield from cache.call(db.request, key=keys.randrange(10 * clients))
        yield from jobs.publish("job")

    for number in range(clients):
        Workload(sim, f"web{number}", poisson(8), request)
    inject(sim, db, Outage(), when=Periodic(every=20, duration=2, first=5))
    if has_second_fault:
        inject(sim, db, SlowDown(factor=6), when=Periodic(every=20, duration=2, first=15))
    sim.add_objectives(at_most={"web0.error_rate": "1%"})
    return sim


def faster_than_linear(small, large):
    """Return the functions that handle far more than 4 times the elements in 4 times the run."""
    return {name for name, count in large.items() if count > max(9 * small[name], 300_000)}


@pytest.mark.parametrize(("step", "has_second_fault"), [(cell, True), (lab.impact, False)])
def test_no_function_scans_the_run_for_each_occurrence_of_a_fault(step, has_second_fault):
    overrides = {"has_second_fault": has_second_fault}
    _, small, large = (
        elements_of(step, lab.run(shop, until=20 * count, overrides=overrides))
        for count in (1, 4, 16)
    )
    assert faster_than_linear(small, large) == set()


@pytest.mark.parametrize("step", [lab.correlations, lab.breakdown])
def test_failures_and_waits_are_not_traced_again_for_each_client(step, monkeypatch):
    def passes(clients):
        run, read = lab.run(shop, until=40, overrides={"clients": clients}), []
        frame = run.frame
        monkeypatch.setattr(run, "frame", lambda *names: read.append(names[0]) or frame(*names))
        step(run)
        return read.count(events.cache.Miss)

    assert passes(6) == passes(2) > 0


@pytest.mark.parametrize(
    ("step", "most"), [(cell, 3), (lab.trends, 1), (lab.correlations, 25), (lab.breakdown, 50)]
)
def test_a_further_failing_client_adds_few_queries(step, most):
    """Origins of failures and mean stages are still added up for each stream; a client has two."""
    few, many = (
        queries_of(step, lab.run(shop, until=40, overrides={"clients": count})) for count in (6, 12)
    )
    assert (many - few) / 6 <= most


def compare(run):
    return lab.compare(run, lab.replay(run, overrides={"workers": 1}))._repr_html_()


@pytest.mark.parametrize(
    "step",
    [
        cell,
        compare,
        lab.plot,
        lab.percentiles,
        lab.trends,
        lab.anomalies,
        lab.correlations,
        lab.impact,
    ],
)
def test_default_outputs_do_without_the_table_of_all_calls(step):
    run = lab.run(shop, until=40, overrides={"clients": 2})
    step(run)
    assert run._calls is None


def test_failures_that_a_custom_service_passes_on_are_traced_without_all_calls():
    class Gateway(CustomService):
        def main(self):
            while True:
                for job in (yield from self.wait_for_jobs()):
                    try:
                        yield from db.request()
                        job.finish()
                    except ServiceError as error:
                        job.fail(error)

    sim = Simulation(seed=1)
    db, gateway = Backend(sim, "db", service_time=0.01, error_rate=0.3), Gateway(sim, "gateway")
    Workload(sim, "web", poisson(10), gateway.request)
    run = lab.run(sim, until=30)
    totals = dict(analytics.time_series(run).group_by("series").agg(pl.sum("value")).rows())
    assert totals["own errors of gateway"] == 0 < totals["errors of gateway"]
    assert run._calls is None
