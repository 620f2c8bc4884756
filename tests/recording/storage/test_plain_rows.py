"""Past events have the same values, whether they are read from dataframes or from the recorder."""

import itertools

import pytest

from foundation_lab import Backend, Simulation, Workload, poisson
from foundation_lab.recording.replay import records
from foundation_lab.recording.storage.columns import ColumnTypeError
from foundation_lab.telemetry import events
from foundation_lab.testing.past_events import (
    counts_since,
    latest_records,
    past_records,
    plain_rows,
)


def shop(**options):
    sim = Simulation(seed=3, **options)
    sim.telemetry.emit("shop.opened")
    database = Backend(sim, "db", service_time=0.2, error_rate=0.3)
    Workload(sim, "web", poisson(10), database.request)
    sim.run(until=1)
    sim.telemetry.emit("shop.sold", {"price": 3}, {"gift": True, "tags": ["a"], "count": 2})
    sim.telemetry.emit("shop.sold", {}, {"gift": False, "basket": {"tea": 1}, "buyer": "ann"})
    sim.telemetry.emit(events.service.Stopped(service=7, kind="backend", reason="done"))
    with pytest.raises(ColumnTypeError):
        sim.recorder.flush()
    sim.run(until=2)
    return sim


@pytest.fixture(scope="module")
def run():
    return shop()


def test_records_equal_those_from_dataframes(run):
    rows = plain_rows(run)
    assert rows.counts == run.recording.counts
    for since, before, most in itertools.product((0, 17), (None, 10, 30), (None, 0, 2)):
        expected = records(run.recording, since=since, before=before, most=most)
        assert rows.records(rows.counts, since, before, most) == list(expected)


def test_distinct_values_equal_those_from_dataframes(run):
    rows = plain_rows(run)
    for name in rows.counts:
        frame = run.recording.frame(name)
        assert rows.fields(name) == frame.columns
        for field in frame.columns:
            assert rows.distinct(name, field) == frame[field].unique(maintain_order=True).to_list()


def test_rows_on_disk_give_the_same_history(run, tmp_path):
    spilled = shop(row_limit=15, spill_folder=tmp_path)
    assert plain_rows(spilled) is None
    assert past_records(spilled, bool, since=9) == past_records(run, bool, since=9)
    assert latest_records(spilled, 7) == latest_records(run, 7) == past_records(run, bool)[-7:]
    assert list(counts_since(spilled, 30).items()) == list(counts_since(run, 30).items())
