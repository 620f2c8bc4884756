"""How frames that are made by hand are named, and which of their columns are measures."""

from datetime import timedelta

import polars as pl
import pytest

from foundation_lab import Simulation
from foundation_lab.analytics.inputs import rows as subjects

CALLS = pl.DataFrame(
    {
        "sequence": [1, 2, 3],
        "parent": [None, 1, 2],
        "start": 0.0,
        "service": ["web", "web", "db"],
        "kind": ["server", "client", "server"],
        "outcome": ["ok", "timeout", "error"],
    }
)
VOTES = CALLS.drop("parent").with_columns(session_id=1, protocol=pl.lit("majority_vote"))


@pytest.mark.parametrize(
    ("rows", "groups", "text"),
    [
        (CALLS, [], "3 nested calls, 2 failed"),
        (CALLS, ["service"], "3 calls, 2 failed"),
        (CALLS, ["service", "kind"], "3 calls, 2 failed"),
        (CALLS, ["operation"], "3 calls, 2 failed"),
        (CALLS[[0, 2]], [], "2 calls, 1 failed"),
        (CALLS[:1], [], "1 request"),
        (CALLS[:0], [], "0 calls"),
        (CALLS.drop("start"), [], "3 nested calls"),
        (CALLS.drop("parent"), [], "3 rows"),
        (VOTES, [], "3 votes of agents, 2 failed"),
        (pl.DataFrame({"resource": ["desk"], "change": "granted"}), [], "1 row"),
    ],
)
def test_rows_are_counted_as_what_they_are(rows, groups, text):
    assert subjects.rows_text(rows, groups) == text


@pytest.mark.parametrize(
    ("columns", "measures"),
    [
        ("time start attempt end", "start attempt end"),
        ("sequence start attempt", "start attempt"),
        ("sequence parent start attempt end", "end"),
        ("session_id protocol outcome sequence start attempt", "protocol outcome"),
        ("window start end count", "count"),
        ("window start", "window start"),
        ("__row ID net.port cause report statuses", "report statuses"),
    ],
)
def test_measures_are_neither_times_nor_identifiers(columns, measures):
    rows = pl.DataFrame({name: [1] for name in columns.split()})
    assert subjects.measures_of(rows) == measures.split()


def test_durations_are_measures_unless_they_are_bounds():
    rows = pl.DataFrame({name: [timedelta(1)] for name in ("start", "end", "wait")})
    assert subjects.measures_of(rows.with_columns(route=pl.lit("/"))) == ["wait"]


def test_only_groups_that_mix_metrics_are_refused():
    samples = pl.DataFrame({"sequence": [1, 2], "metric": ["a", "b"], "labels": "", "value": 1})
    with pytest.raises(ValueError, match="by='metric'"):
        subjects.refuse_mixed_metrics(samples, ["labels"])
    for rows, groups in ((samples, ["metric"]), (samples[:1], []), (samples.drop("labels"), [])):
        subjects.refuse_mixed_metrics(rows, groups)


def test_recording_without_calls_names_its_most_frequent_event():
    sim, lack = Simulation(), "this recording has no calls that have ended"
    assert subjects.lack_of_calls(sim.recording) == lack
    for name in ("shop.opened", "shop.sold", "shop.sold", "shop.closed"):
        sim.telemetry.emit(name)
    assert subjects.lack_of_calls(sim.recording) == (
        f"{lack}; pass an event table instead, such as recording.frame('shop.sold')"
    )


def test_recording_with_logs_is_given_only_their_remedy():
    sim = Simulation()
    sim.telemetry.emit("log.record")
    assert subjects.lack_of_calls(sim.recording).endswith("the log messages over time")


def test_list_is_refused_only_if_it_has_recordings():
    with pytest.raises(TypeError, match="single recording, got several"):
        subjects.refuse_several([Simulation().recording])
    assert subjects.refuse_several([]) is subjects.refuse_several([1.0]) is None


def test_events_of_simpy_resources_are_known_to_be_in_model_time():
    rows = pl.DataFrame({"resource": ["desk"], "change": "granted", "waiting": 0})
    assert subjects.in_model_time(rows, rows)
    assert not subjects.in_model_time(rows, rows.drop("waiting"))
