"""The tables of a run. Seed 11."""

from unittest.mock import Mock

import pytest

from foundation_lab import lab
from foundation_lab.analytics.streams.latency import Latency
from foundation_lab.analytics.summaries.catalogue import table_named
from foundation_lab.analytics.summaries.imports import with_models_once
from foundation_lab.analytics.summaries.timings import Timing
from foundation_lab.reporting.summary import for_json, summarise
from foundation_lab.simulation.engine import Simulation
from foundation_lab.telemetry import events as e
from foundation_lab.units.formatting import nice_width, number_text, share_text, unit_of
from tests.analytics.summaries.reading import columns_of, names_of, rows_of
from tests.reporting.worlds import Script, checkout_under_outage, play


def test_a_run_has_the_tables_of_its_components() -> None:
    run = checkout_under_outage()
    assert names_of(run) == [
        *("clients", "periods", "usage", "timings", "failures", "faults", "alerts", "protocols"),
        *("agents", "services", "breakers", "pools", "backends", "retries", "limiters"),
        *("notifiers", "events"),
    ]
    check(run)


def check(run) -> None:
    for name in names_of(run):
        table = table_named(run, name)
        assert all(all(row) for row in table.layout().rows)
        for column in table.columns:
            texts = {isinstance(value, str) for value in column.values if value is not None}
            assert texts <= {column.unit == "text"}


def test_a_table_is_computed_once_and_without_the_others(monkeypatch) -> None:
    run = lab.run("first_run", until=1)
    monkeypatch.setattr(run, "frame", Mock(wraps=run.frame))
    assert table_named(run, "breakers") is table_named(run, "breakers")
    read = {call.args[0].event_name.split(".")[1] for call in run.frame.call_args_list}
    assert read <= {"circuit_breaker", "service", "fault"}


def test_frames_keep_their_names_for_headings_in_standard_terms() -> None:
    run = checkout_under_outage()
    assert run.faults["on_for"].to_list() == columns_of(run, "faults")["duration"]
    assert run.breakers["open_for"].to_list() == columns_of(run, "breakers")["time open"]


def test_json_has_no_internal_or_repeated_fields() -> None:
    run = checkout_under_outage()
    content = for_json(summarise(run))
    entries = content["requests"], content["clients"][0], content["periods"][0]
    assert [each.keys() & {"mean_age", "goodput", "throughput"} for each in entries] == [
        {"throughput"}
    ] * 3


def test_rare_errors_share_the_last_row() -> None:
    script = [(1.0, e.fallback.Used("prices", f"Error{number}", "value")) for number in range(53)]
    errors = columns_of(play(script, until=2.0), "failures")
    assert (len(errors["count"]), errors["count"][-1], sum(errors["count"])) == (51, 3, 53)


def test_call_of_a_model_counts_once_although_it_also_has_spans() -> None:
    rows = ("small", "foundation.model.call"), ("small", "call.finished"), ("db", "call.finished")
    timings = tuple(Timing(*row, Latency()) for row in rows)
    assert with_models_once(timings) == [timings[0], timings[2]]


def test_every_kind_of_service_with_a_description_has_a_table() -> None:
    script: Script = [
        (1.0, e.event_loop.Served("loop", "ok", 0.1, 0.2, 0.0, 0.3)),
        (1.0, e.load_balancer.Picked("front", "a", 1)),
        (1.0, e.load_shed.Rejected("shedder", "full", 0, 3)),
        (1.0, e.adaptive_limit.Permitted("learner", 0.0, 1, 20)),
        (1.0, e.hedge.Started("search", 1, 2)),
        (1.0, e.timeout.TimedOut("limit", 1.0, ghost=False)),
        (1.0, e.fallback.Used("prices", "TimedOut", "value")),
        (1.0, e.bulkhead.Rejected("narrow", "full", 0.0)),
        (1.0, e.cache.Miss("cached", "a", joined=False)),
        (1.0, e.queue.Published("jobs", "m", None, 0.0, 0.0, 1)),
        (1.0, e.autoscaler.Evaluated("scaler", 0.5, 1, 1, 1, 1, "none")),
        (1.0, e.supervisor.GaveUp("keeper", "a", 1, 0, 5.0)),
    ]
    found = play(script, until=2.0)
    names = [name for name in names_of(found) if name not in {"timings", "failures", "events"}]
    assert names == [
        "usage",
        "event_loops",
        "balancers",
        "shedders",
        "adaptive_limits",
        "queues",
        "autoscalers",
        "supervisors",
        "hedges",
        "timeouts",
        "fallbacks",
        "bulkheads",
        "caches",
    ]
    check(found)


def test_unused_balancer_has_no_shares() -> None:
    script: Script = [(1.0, e.load_balancer.Rejected("front", "no_host"))]
    assert rows_of(play(script, until=2.0), "balancers") == (("front", 0, 1, 0, 0, None),)


def test_several_clients_have_a_total_row() -> None:
    clients = rows_of(checkout_under_outage(), "clients")
    assert [row[0] for row in clients] == ["batch", "app", "web", "all"]
    assert clients[-1][2] == sum(row[2] for row in clients[:-1])


def test_empty_recording_has_no_tables() -> None:
    assert names_of(Simulation(seed=7).recording) == []


@pytest.mark.parametrize("span", [1e-6, 0.3, 1.0, 7.0, 59.0, 3600.0, 86_400.0, 1e7])
def test_nice_width_gives_48_to_120_windows(span: float) -> None:
    width = nice_width(span)
    assert 48 <= span / width * (1 + 1e-9) <= 120.001
    assert f"{width:e}"[0] in "125"


def test_only_exact_shares_are_shown_as_0_or_100_percent() -> None:
    assert share_text(0.999999) == "99.99 %"
    assert share_text(0.000001) == "<0.01 %"
    assert share_text(0.29) == "29 %"


def test_numbers_are_rounded_but_keep_their_magnitude() -> None:
    assert number_text(1_234_567.8) == "1,234,568"
    assert number_text(0.00012345) == "0.000123"
    assert number_text(float("inf")) == "inf"
    assert number_text(-2.5) == "-2.5"


def test_longer_durations_have_larger_units() -> None:
    found = [unit_of(s).symbol for s in (0.0, 1e-9, 1e-5, 0.5, 10.0, 600.0, 11_000.0, 1e6)]
    assert found == ["s", "µs", "µs", "ms", "s", "min", "h", "d"]
