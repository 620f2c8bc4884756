"""Each cheap way to read a recording agrees with the complete one."""

import numpy as np
import polars as pl
import pytest
from polars.testing import assert_frame_equal

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.analytics.series.grid import Grid
from foundation_lab.analytics.series.service_series import series_of_services
from foundation_lab.analytics.summaries.usage import may_end_with_backlog
from foundation_lab.recording.aggregates.aggregates import Aggregates, partial_aggregates
from foundation_lab.recording.calls.table import calls_of, compact_calls
from foundation_lab.recording.event_causes import parents
from foundation_lab.recording.sessions.table import sessions_of, timeline_of
from foundation_lab.recording.storage import frames, row_numbers
from foundation_lab.recording.storage.columnwise import conformed, empty, filtered
from foundation_lab.recording.storage.lookups import columns_at, events_with_ids
from foundation_lab.telemetry.events import queue
from tests.recording.mixed_model import mixed_run


@pytest.fixture(scope="module", params=["memory", "disk"])
def run(request, tmp_path_factory):
    run = mixed_run()
    if request.param == "memory":
        return run
    return lab.load(run.save(tmp_path_factory.mktemp("shortcuts") / "run"))


def test_compact_calls_have_the_rows_of_the_calls_table(run):
    compact = compact_calls(run).drop("correlation_id")
    assert compact.rows() == calls_of(run)[compact.columns].rows()


def test_service_series_do_not_build_the_calls_table():
    run, grid = mixed_run(), Grid.over(0, 5, 1)
    without_table = grid.rows(series_of_services(run, grid, 10).series)
    assert run._calls is None
    assert len(run.calls)
    assert without_table.equals(grid.rows(series_of_services(run, grid, 10).series))


def test_waves_find_the_same_parents_as_matching_row_by_row(monkeypatch):
    run = mixed_run()
    monkeypatch.setattr(parents, "_SMALLEST_WAVE", 1)
    expected = calls_of(run)
    assert expected.filter(service="workers")["parent"].count() > 30
    monkeypatch.setattr(parents, "BLOCK", 50)
    for share in (0, 0.3):
        monkeypatch.setattr(parents, "_SMALLEST_WAVE", share)
        assert_frame_equal(calls_of(run), expected)


def test_lookups_return_the_rows_of_the_events_table(run):
    ids = run.frame("request.started")["correlation_id"].head(2)
    assert events_with_ids(run, ids).equals(run.events.filter(pl.col(ids.name).is_in(list(ids))))
    found = columns_at(run, pl.Series([9, None, 0, 9, -1, len(run)]), ["event"])
    assert found.equals(run.events[[0, 9], ["sequence", "event"]])
    assert parents.causes_of(run).tolist() == [*run.events["cause"].fill_null(-1), -1]


def test_the_timeline_has_the_outcomes_of_the_sessions(run):
    columns = ["protocol", "opened", "start", "sequence", "time", "duration", "outcome", "error"]
    assert timeline_of(run)[columns].equals(sessions_of(run).all[columns])


def test_partial_aggregates_equal_their_part_of_the_whole(run):
    fields, name = {queue.Acknowledged: ["age"], queue.Redriven: []}, queue.Acknowledged.event_name
    whole = Aggregates.of(run).frame().filter(event=name, field="age")
    assert partial_aggregates(run, fields).frame().equals(whole)


def test_a_remembered_digest_is_never_that_of_other_events(monkeypatch):
    monkeypatch.setattr(frames, "_MOST_DIGESTS", 4)

    def recorded(name="shop.sold", field="price", value=1.0, label="é", delay=1):
        sim = fl.Simulation(seed=1)
        sim.run(until=delay)
        sim.telemetry.emit(name, {field: value}, {"label": label})
        return sim.recording

    changes = {"name": "shop.lent", "field": "fee", "value": 2.0, "label": "e", "delay": 2}
    runs = [recorded(), recorded(), *(recorded(**{key: new}) for key, new in changes.items())]
    assert len({run.digest for run in runs}) == 1 + len(changes)
    assert len(frames._DIGESTS) <= 4
    for run in runs:
        run.verify()


def test_changing_a_frame_does_not_change_the_next_one():
    run = mixed_run()
    frame = run.frame("request.finished", ["duration"])
    expected = frame.rows()
    frame[0, "duration"] = -1.0
    assert run.frame("request.finished", ["duration"]).rows() == expected


@pytest.mark.parametrize(("requests", "expected"), [(3, False), (11, True)])
def test_a_backlog_is_ruled_out_only_if_few_requests_are_open(requests, expected):
    sim = fl.Simulation(seed=1)
    db = fl.Backend(sim, "db", concurrency=1, service_time=100)
    fl.Workload(sim, "web", fl.timestamps([1] * requests), db.request)
    sim.run(until=5)
    assert may_end_with_backlog(sim.recording) is expected
    assert may_end_with_backlog(sim.recording.between(0, 3))


def test_array_helpers_work_across_blocks(monkeypatch):
    monkeypatch.setattr(row_numbers, "BLOCK", 2)
    links = np.array([3, 0, 2, 4, 5, 2, -1, 6, -1])
    assert row_numbers.ends_of_chains(links).tolist() == [2] * 6 + [-1] * 3
    assert row_numbers.or_null(np.array([2, -1, 0])).to_list() == [2, None, 0]
    assert row_numbers.rows_of(np.array([4]), links[:0]).tolist() == [-1]


@pytest.mark.parametrize("texts", ["", "aa", "babcd", "edcbae"])
def test_texts_are_numbered_in_order_of_appearance(texts):
    codes, names = row_numbers.codes_of(pl.Series(list(texts), dtype=pl.String))
    assert names == [*dict.fromkeys(texts), None]
    assert "".join(names[code] for code in codes) == texts


@pytest.mark.parametrize("labels", [[], ["a", "a"], ["a", None], ["a", "b"]])
def test_columnwise_operations_equal_their_queries(labels):
    rows, schema = pl.DataFrame({"x": labels}, {"x": pl.String}), {"x": pl.Categorical()}
    assert_frame_equal(conformed(rows, schema), rows.cast(schema))
    assert_frame_equal(filtered(rows, rows["x"] == "a"), rows.filter(x="a"))
    assert_frame_equal(empty(rows.schema), rows.clear())
