"""The waterfall of a journey."""

import json

import polars as pl
import pytest
import simpy

from foundation_lab import (
    Backend,
    Consumer,
    Queue,
    Retry,
    Simulation,
    Workload,
    formats,
    lab,
    telemetry,
)
from foundation_lab.analytics.waterfalls.legs import Leg, LegTree
from foundation_lab.analytics.waterfalls.rows import rows_of
from foundation_lab.reporting import charts
from foundation_lab.services.retry.backoff import Fixed
from foundation_lab.workloads import timestamps
from tests.analytics.waterfalls import reading


def rows(run, request=None):
    return reading.rows(run, request, journey=True)


def title(run, request=None):
    return charts.waterfall(run, request, journey=True).layout.title.text


def billing(until=50, *, at=(1,), error_rate=0, delay=0, workers=1, redrive=None, **options):
    sim = Simulation(seed=1)
    bank = Backend(sim, "bank", service_time=4, error_rate=error_rate)
    dead = Queue(sim, "dead")
    bills = Queue(sim, "bills", dead_letters=dead, **options)
    Consumer(sim, "biller", bills, lambda _: bank.request(), concurrency=workers)
    Workload(sim, "web", timestamps(at), lambda: bills.publish("bill", delay=delay))
    if redrive:
        sim.call_at(redrive, dead.redrive)
    sim.run(until=until)
    return sim.recording


def test_slowest_journey_shows_its_delay_its_wait_and_its_consumer():
    run = billing(at=(1, 2), delay=2)
    assert rows(run) == [
        ("web", 0, 0, 0, 0),
        (" bills | delivery delay", 0, 2, 2, 0),
        (" bills | message to biller", 2, 9, 3, 0),
        ("  bank", 5, 9, 0, 4),
    ]
    assert "9 s" in title(run)
    assert rows(run.between(1.5, 3)) == rows(run)
    first = run.work("journeys")["correlation_id"][0]
    assert rows(run, first)[-1] == rows(run, 0)[-1] == ("  bank", 2, 6, 0, 4)


def test_request_that_only_hands_its_work_over_is_drawn_as_its_journey():
    run = billing()
    assert reading.rows(run) == rows(run)
    assert "answered at once, but took 4 s" in reading.drawn(run).verdict


def test_redeliveries_end_in_a_dead_letter_that_waits_only_if_it_is_redriven():
    options = {"error_rate": 1, "max_deliveries": 2, "retry_delay": 3}
    run = billing(**options)
    assert rows(run)[1:] == [
        (" bills | message to biller | BackendError", 0, 4, 0, 0),
        ("  bank | error", 0, 4, 0, 4),
        (" bills | retry delay", 4, 7, 3, 0),
        (" bills | message to biller, delivery 2 | BackendError", 7, 11, 0, 0),
        ("  bank | error", 7, 11, 0, 4),
        (" bills | dead-lettered | delivery_limit", 11, 11, 0, 0),
        ("  dead", 11, 11, 0, 0),
    ]
    assert "delivery_limit" in title(run)
    assert rows(billing(**options, redrive=21))[7:10] == [
        ("  dead | redriven", 11, 20, 9, 0),
        ("   bills | message to biller | BackendError", 20, 24, 0, 0),
        ("    bank | error", 20, 24, 0, 4),
    ]


def test_deliveries_overlap_after_a_visibility_timeout():
    assert rows(billing(visibility_timeout=3, workers=2, max_deliveries=2))[1:5] == [
        (" bills | message to biller | visibility_timeout", 0, 4, 0, 0),
        ("  bank", 0, 4, 0, 4),
        (" bills | message to biller, delivery 2 | delivery_limit", 3, 8, 0, 0),
        ("  bank", 3, 8, 1, 4),
    ]


def test_unfinished_work_lasts_until_the_end_of_the_run():
    run = billing(until=4, at=(1, 2))
    assert rows(run)[1:] == [(" bills | message to biller · in flight", 0, 3, 0, 0)]
    second = run.requests["correlation_id"][1]
    assert rows(run, second)[1:] == [(" bills | waiting", 0, 2, 2, 0)]
    assert rows(billing(until=4, delay=9))[1:] == [(" bills | delivery delay", 0, 3, 3, 0)]


def test_fan_out_and_chained_queues_are_followed():
    sim = Simulation(seed=1)
    first, second = Queue(sim, "first"), Queue(sim, "second")

    def split(_):
        yield sim.timeout(1)
        yield from second.publish("a")
        yield from second.publish("b")

    Consumer(sim, "splitter", first, split)
    Consumer(sim, "sink", second, lambda _: sim.timeout(2))
    Workload(sim, "web", timestamps([1]), lambda: first.publish("job"))
    sim.run(until=10)
    assert rows(sim.recording)[1:] == [
        (" first | message to splitter", 0, 1, 0, 1),
        ("  second | message to sink", 1, 3, 0, 2),
        ("  second | message to sink", 1, 5, 2, 2),
    ]


def test_backoff_lies_between_attempts_even_in_an_unfinished_request():
    sim = Simulation(seed=1)
    db = Backend(sim, "db", service_time=2, error_rate=1)
    retry = Retry(sim, "retry", max_attempts=2, backoff=Fixed(3))
    Workload(sim, "web", timestamps([1, 10]), lambda: retry.call(db.request))
    sim.run(until=16)
    run = sim.recording
    start = [(" db | attempt 1 | error", 0, 2, 0, 2), (" retry | backoff", 2, 5, 3, 0)]
    assert rows(run)[1:] == [*start, (" db | attempt 2 | error", 5, 7, 0, 2)]
    unfinished = run.frame("request.started")["correlation_id"][1]
    assert rows(run, unfinished) == [("web | in flight", 0, 6, 0, 0), *start]


def test_session_that_is_the_whole_journey_has_a_row_for_each_message():
    run = lab.run("agents_vote", until=15)
    session = run.sessions.row(0, named=True)
    first, *others = rows(run, session["session_id"])
    assert first[:3] == ("majority_vote", 0, pytest.approx(1000 * session["duration"]))
    assert sum("→" in name and name[0] == " " for name, *_ in others) == session["messages"]


def test_simpy_entity_shows_its_waits_in_model_time():
    with lab.record() as runs:
        env = simpy.Environment()
        desk = simpy.Resource(env)

        def customer():
            with desk.request() as turn:
                yield turn
                yield env.timeout(100)

        for _ in range(5):
            env.process(customer())
        env.run()
    assert rows(runs[0], 1) == [("customer", 0, 200, 0, 0), (" desk", 0, 200, 100, 100)]
    assert "took 200 time units" in title(runs[0], 1)


def test_application_shows_the_spans_of_one_request():
    with lab.record() as runs:
        for _ in range(2):
            with telemetry.span("page"), pytest.raises(KeyError), telemetry.span("cache"):
                raise KeyError
    request = runs[0].work("cache")["span_id"][0]
    assert [row[0] for row in rows(runs[0], request)] == ["page", " cache | error"]
    assert "failed" not in title(runs[0])


def test_gaps_between_traced_calls_are_waits_and_retry_delays():
    columns = ["sequence", "parent", "service", "start", "time", "outcome"]
    calls = [(0, None, "api", 0, 1, "ok"), (1, 0, "job", 3, 4, "error"), (2, 0, "job", 6, 9, "ok")]
    frame = pl.DataFrame(calls, columns, orient="row")
    assert rows(frame)[1:] == [
        (" job | error", 1, 4, 2, 0),
        (" job | retry delay", 4, 6, 2, 0),
        (" job", 6, 9, 0, 0),
    ]
    assert ["failed" in title(frame.head(count)) for count in (2, 3)] == [True, False]


@pytest.mark.filterwarnings("ignore:.*whole seconds")
def test_consumer_in_a_linked_trace_belongs_to_the_journey(tmp_path):
    def span(number, kind, start, end, **more):
        times = {"startTimeUnixNano": start, "endTimeUnixNano": end}
        times = {key: str((1_700_000_000 + time) * 10**9) for key, time in times.items()}
        return ids(number) | times | {"name": "job", "kind": kind} | more

    def ids(number):
        return {"traceId": f"{number:032x}", "spanId": f"{number:016x}"}

    spans = [span(1, 4, 0, 1), span(2, 5, 3, 7, links=[ids(1)]), span(3, 4, 0, 2)]
    path = tmp_path / "spans.json"
    path.write_text(json.dumps({"resourceSpans": [{"scopeSpans": [{"spans": spans}]}]}), "utf-8")
    found = [row[1:] for row in rows(formats.read(path))]
    assert found == [(0, 1, 0, 0), (1, 7, 2, 0)]


def test_too_many_legs_keep_the_last_the_failed_and_the_longest_with_their_parents():
    times = {
        "short": (0, 1, "ok"),
        "long": (1, 7, "ok"),
        "bad": (2, 2, "error"),
        "last": (8, 9, "ok"),
    }
    legs = [Leg(0, None, "root", 0, 0, "ok"), *(Leg(None, 0, n, *t) for n, t in times.items())]
    found = rows_of(LegTree(legs[0], legs), horizon=9)
    kept = [[row.leg.name for row in found if row.rank < most] for most in (2, 3, 4)]
    assert kept == [["root", "last"], ["root", "bad", "last"], ["root", "long", "bad", "last"]]


@pytest.mark.parametrize("unknown", ["nobody", 1])
def test_unknown_journey_is_refused(unknown):
    with pytest.raises(ValueError, match=f"request={unknown!r}"):
        rows(billing(), unknown)


def test_run_without_journeys_has_an_empty_figure():
    assert not charts.waterfall(billing(until=0.5), journey=True).data


def test_waits_between_spans_are_labelled_as_inferred():
    with lab.record() as runs, telemetry.span("order"):
        with telemetry.span("pay") as attempt:
            attempt.set(outcome="error")
        with telemetry.span("pay"):
            pass
    assert "inferred" in runs.plot(journey=True).to_json()
    assert "inferred" not in lab.run("first_run", until=1).plot(journey=True).to_json()


def test_too_many_legs_keep_a_short_one_that_was_waited_for_before_a_long_one_beside_it():
    root = Leg(0, None, "root", 0, 10, "ok")
    beside, awaited = Leg(1, 0, "beside", 1, 9, "ok"), Leg(2, 0, "awaited", 0, 1, "ok")
    found = rows_of(LegTree(root, [root, beside, awaited, Leg(3, 0, "last", 1, 10, "ok")]), 10)
    assert [row.leg.name for row in found if row.rank < 3] == ["root", "awaited", "last"]


def test_spans_that_are_each_others_parents_are_all_drawn():
    legs = [Leg(0, 1, "a", 0, 2, "ok"), Leg(1, 0, "b", 0, 1, "ok"), Leg(2, 2, "c", 0, 1, "ok")]
    assert sorted(row.leg.name for row in rows_of(LegTree(legs[0], legs), 2)) == ["a", "b", "c"]
