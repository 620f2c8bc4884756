"""A period holds exactly the work that started in it, with its outcome in the whole run."""

from contextlib import suppress
from functools import cache
from itertools import pairwise

import polars as pl
import pytest
import simpy
from polars.testing import assert_frame_equal

from foundation_lab import (
    Backend,
    Consumer,
    Outage,
    Queue,
    Retry,
    Simulation,
    Workload,
    constant_rate,
    formats,
    inject,
    lab,
    timestamps,
)
from foundation_lab.analytics.streams.streams import streams_of
from foundation_lab.recording.recording import Recording
from foundation_lab.reporting import charts, summarise

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")  # stuck work gets cautions

EDGES = (0, 10, 20.25, 32, 1000)


@cache
def pipeline():
    """A request publishes after 3 s; its job takes 20 s, and the last ones fail."""
    sim = Simulation(seed=1)
    jobs = Queue(sim, "jobs", max_deliveries=1, dead_letters=Queue(sim, "dead"))
    db = Backend(sim, "db", service_time=20)

    def upload():
        yield 3
        yield from jobs.publish("file")

    Consumer(sim, "worker", jobs, lambda _: db.request())
    Workload(sim, "web", timestamps(list(range(1, 31))), upload)
    inject(sim, db, Outage(start=570, duration=100))
    return lab.run(sim, until=1000)


@cache
def hanging():
    """The requests at 19 s and 20 s hang, the last is cut off, and exports take 500 s."""
    sim = Simulation(seed=1)

    def answer():
        yield sim.event() if sim.now in {19, 20} else 1.5

    def export():
        yield 500

    Workload(sim, "web", constant_rate(1), answer)
    Workload(sim, "exports", timestamps([10, 20, 30]), export)
    return lab.run(sim, until=1000)


@cache
def without_clients():
    sim = Simulation(seed=1)
    db, retry = Backend(sim, "db", service_time=1.7, error_rate=0.6), Retry(sim, "retry")

    def caller():
        while sim.now < 50:
            with suppress(Exception):
                yield from retry.call(db.request)

    for _ in range(3):
        sim.process(caller())
    return lab.run(sim, until=1000)


@cache
def bank():
    def customer(env, teller, arrival):
        yield env.timeout(arrival)
        with teller.request() as turn:
            yield turn
            yield env.timeout(3)

    with lab.record() as runs:
        env = simpy.Environment()
        teller = simpy.Resource(env)
        for arrival in range(40):
            env.process(customer(env, teller, arrival))
        env.run(until=1000)
    return runs[0]


@pytest.mark.parametrize("model", [pipeline, hanging, without_clients, bank])
def test_periods_have_the_metrics_of_the_run_and_add_up_to_it(model, tmp_path):
    run, events = model(), 0
    for start, end in pairwise(EDGES):
        period = run.between(start, end)
        events += len(period)
        expected = lab.percentiles(run, start=start, end=end).frame.filter(pl.col("count") > 0)
        saved = Recording.load(period.save(tmp_path / str(start)))
        for found in (period, run.between(start).between(end=end)):
            assert found.horizon == saved.horizon == (start, end)
            assert_frame_equal(lab.percentiles(found).frame, expected)
        # Journeys and entities need the whole run.
        of_saved, usual = lab.percentiles(saved), [stream.name for stream in streams_of(run)]
        assert_frame_equal(of_saved.frame, expected.filter(pl.col("stream").is_in(usual)))
        assert of_saved.cautions or len(of_saved.frame) == len(expected)
    assert events == len(run)


def test_message_counts_where_it_was_published_with_the_calls_of_its_consumer():
    period = pipeline().between(20, 25)

    assert period.requests["start"].to_list() == [20, 21, 22, 23, 24]
    assert period.work("messages")["start"].to_list() == [20, 21, 22, 23, 24]
    assert period.queues["published", "acknowledged"].rows() == [(5, 5)]
    assert period.frame("clients")["started"].item() == 5
    served = period.calls.filter(service="db")
    assert served["time", "correlation_id"].equals(
        period.work("messages")["time", "correlation_id"]
    )


def test_stuck_work_stays_stuck_however_young_it_is_at_the_end_of_the_period():
    def web(start, end):
        summary = summarise(hanging().between(start, end))
        (client,) = (client for client in summary.clients if client.name == "web")
        return client.ok, client.stuck + client.unknown, client.in_flight

    assert [web(15, 19.1), web(19.1, 22), web(997, 1000)] == [(4, 1, 2), (1, 1, 3), (3, 1, 3)]
    (estimate,) = hanging().between(15, 19.1).facts.estimates
    assert (estimate.group, estimate.in_flight, estimate.overdue) == ("web", 1, 1)


def test_chart_of_a_period_reaches_to_the_end_of_its_work():
    assert charts.throughput(hanging().between(10, 20)).layout.xaxis.range == (10, 510)


def test_period_of_an_import_lasts_as_long_as_asked():
    rows = pl.DataFrame({"start": range(100), "duration_ms": 30_000})
    assert summarise(formats.read_calls(rows).between(40, 50.5)).requests.throughput == 11 / 10.5
