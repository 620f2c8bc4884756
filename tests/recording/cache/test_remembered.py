"""A run keeps what was computed from it: within bounds, for itself alone, and never stale."""

import gc
import pickle
import weakref
from datetime import datetime
from zoneinfo import ZoneInfo

import msgspec
import numpy as np
import polars as pl
import pytest

from foundation_lab import (
    Backend,
    ErrorRate,
    Simulation,
    Window,
    Workload,
    exponential,
    inject,
    lab,
    poisson,
)
from foundation_lab.analytics.analyses.anomalies import analysis as anomalies
from foundation_lab.analytics.analyses.correlations import analysis as correlations
from foundation_lab.analytics.analyses.trends import analysis as trends
from foundation_lab.analytics.fault_effects.comparison import WHOLE_RUN, compare
from foundation_lab.analytics.streams.ledger import ledger_of
from foundation_lab.recording.cache.remembered import remembered
from tests.reporting.pages import render

ANALYSES = [lab.trends, lab.anomalies, lab.correlations]


def shop(seed=1):
    sim = Simulation(seed=seed)
    db = Backend(sim, "db", concurrency=4, service_time=exponential(0.05))
    Workload(sim, "web", poisson(10), db.request)
    Workload(sim, "app", poisson(5), db.request)
    inject(sim, db, ErrorRate(rate=0.8), when=Window(start=30, duration=10))
    return sim


@pytest.fixture
def run():
    return lab.run(shop, until=60)


def test_a_value_computed_on_the_way_is_kept_too(run):
    remembered(run, "outer", lambda: remembered(run, "inner", lambda: "first"))
    assert remembered(run, "inner", lambda: "again") == "first"


def test_new_facts_discard_the_values(run):
    remembered(run, "key", lambda: "first")
    run.facts = msgspec.structs.replace(run.facts, until=50)
    assert remembered(run, "key", lambda: "again") == "again"


def test_a_report_examines_nothing_that_the_user_has_seen(run, monkeypatch):
    for analyse in ANALYSES:
        analyse(run)
    for module, name in (
        (trends, "histories_of"),
        (anomalies, "search_work"),
        (correlations, "_grid"),
    ):
        monkeypatch.delattr(module, name)
    assert lab.trends(run).frame["shape"].to_list()[0] == "temporary"
    render(run)


@pytest.mark.parametrize("analyse", ANALYSES)
@pytest.mark.parametrize("options", [{"stream": "app"}, {"end": 25}, {"by": "service"}])
def test_other_arguments_get_their_own_result(run, analyse, options):
    whole = analyse(run).frame
    expected = analyse(lab.run(shop, until=60), **options).frame
    assert analyse(run, **options).frame.equals(expected)
    assert not expected.equals(whole)


@pytest.mark.parametrize("analyse", ANALYSES)
def test_changing_a_result_does_not_change_the_next(run, analyse):
    first = analyse(run)
    rows, drawn = first.frame.rows(), first.plot().to_json()
    first.frame[0, "stream"] = "edited"
    first.frame.drop_in_place("outcome")
    first.plot().data[0].y = [0]
    assert (analyse(run).frame.rows(), analyse(run).plot().to_json()) == (rows, drawn)


@pytest.mark.parametrize("analyse", ANALYSES)
@pytest.mark.parametrize(
    ("rows_of", "options"),
    [
        (lambda run: run.calls, {"by": "service"}),
        (lambda run: run.frame("backend.served"), {"series": "backend.served.duration"}),
    ],
    ids=["calls", "events"],
)
def test_a_frame_of_a_run_that_changes_in_place_is_analysed_again(run, analyse, rows_of, options):
    fresh = lab.run(shop, until=60)
    analyse(run, **options)
    for rows in (rows_of(run), rows_of(fresh)):
        slower = (rows["duration"] + (rows["time"] > 45).cast(pl.Float64)).alias("duration")
        rows.replace_column(rows.get_column_index("duration"), slower)
    assert analyse(run, **options).frame.equals(analyse(fresh, **options).frame)


def test_a_time_that_repeats_when_summer_time_ends_is_told_apart():
    zone = ZoneInfo("Europe/Berlin")
    sim = Simulation(seed=1, start=datetime(2026, 10, 25, 1, tzinfo=zone))
    db = Backend(sim, "db", service_time=0.1)
    Workload(sim, "web", poisson(0.1), db.request)
    inject(sim, db, ErrorRate(rate=0.8), when=Window(start=6000, duration=1200))
    run, time = lab.run(sim, until="4h"), datetime(2026, 10, 25, 2, 30, tzinfo=zone)
    outcomes = [lab.anomalies(run, start=time.replace(fold=fold)).outcome for fold in (0, 1)]
    assert outcomes == ["found", "not found"]


def test_an_argument_need_not_be_hashable(run):
    assert lab.trends(run, end=np.array(25.0)).frame.equals(lab.trends(run, end=25).frame)


def test_a_dataframe_that_changes_in_place_is_analysed_again(run):
    rows = run.requests.to_pandas()
    assert lab.anomalies(rows).outcome == "found"
    rows["outcome"] = "ok"
    assert "error_rate" not in lab.anomalies(rows).frame["metric"]


def test_a_simulation_that_goes_on_is_analysed_again():
    sim = shop()
    sim.run(until=25)
    assert lab.anomalies(sim.recording).frame.is_empty()
    sim.run(until=60)
    found = lab.anomalies(sim.recording).frame.filter(pl.col("metric") == "error_rate")
    assert sorted(found["stream"]) == ["app", "web"]


def test_an_analysed_run_is_freed():
    run = lab.run(shop, until=60)
    render(run)
    lab.breakdown(run)
    reference = weakref.ref(run)
    del run
    gc.collect()
    assert reference() is None


def test_a_pickled_run_contains_no_analysis(run):
    expected = [analyse(run).frame.rows() for analyse in ANALYSES]
    stored = pickle.dumps(run)
    assert b"foundation_lab.analytics" not in stored
    assert [analyse(pickle.loads(stored)).frame.rows() for analyse in ANALYSES] == expected


def test_a_pickled_comparison_contains_no_running_totals(run):
    pair, *_ = compare(ledger_of(run), ledger_of(lab.run(shop, seed=2, until=60)))
    size, expected = len(pickle.dumps(pair)), pair.of_group("web").overall("wait")
    pair.levels("wait", *WHOLE_RUN)
    stored = pickle.dumps(pair)
    assert len(stored) == size
    assert pickle.loads(stored).of_group("web").overall("wait") == expected
