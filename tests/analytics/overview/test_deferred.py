"""The report on a comparison has the same overview, whenever that is measured."""

import copy
import gc
import pickle
import shutil
import weakref

import msgspec
import pytest

from foundation_lab import lab
from foundation_lab.analytics.overview import deferred
from foundation_lab.simulation.ending import finished_runs
from tests.documents.reading import tables_of_html
from tests.reporting.pages import render


def two_runs():
    run = lab.run("first_run", until=5)
    return {"before": run, "after": lab.replay(run, overrides={"services.db.concurrency": 1})}


@pytest.fixture(scope="module")
def expected():
    runs = two_runs()
    page = render(lab.compare(runs))
    assert tables_of_html(lab.overview(runs)._repr_html_())[0] in tables_of_html(page)
    return page


def test_only_a_chart_measures_it_and_only_once(monkeypatch):
    measured, runs = [], two_runs()
    monkeypatch.setattr(deferred, "overview_of_runs", measured.append)
    change = lab.compare(runs)
    repr(change)
    lab.compare(runs)
    assert measured == []
    change._repr_html_(), render(change)
    assert [*measured[0].values()] == [*runs.values()]
    assert len(measured) == 1


@pytest.mark.parametrize("copied", [copy.deepcopy, lambda it: pickle.loads(pickle.dumps(it))])
def test_a_copy_has_the_overview_and_not_the_events(expected, copied):
    change = copied(lab.compare(two_runs()))
    assert change._of_runs._runs == {}
    assert render(change) == expected


@pytest.mark.parametrize("later", [lambda: lab.compare(two_runs()), two_runs])
def test_dropped_runs_are_freed_and_their_events_by_later_work(expected, monkeypatch, later):
    monkeypatch.setattr(finished_runs, "MANY_EVENTS", 1 if later is two_runs else 10**9)
    runs = two_runs()
    change, run = lab.compare(runs), weakref.ref(runs["after"])
    events = weakref.ref(run()._in_memory)
    del runs["after"]
    gc.collect()
    assert run() is None
    later()
    gc.collect()
    assert events() is None
    assert render(change) == expected


def test_later_changes_to_a_run_do_not_reach_it(expected):
    runs = two_runs()
    change = lab.compare(runs)
    runs["after"].facts = msgspec.structs.replace(runs["after"].facts, until=50.0)
    assert render(change) == expected


def test_saved_runs_may_be_deleted_before_the_report(expected, tmp_path):
    saved = {name: run.save(tmp_path / "runs" / name) for name, run in two_runs().items()}
    change = lab.compare(saved)
    shutil.rmtree(tmp_path / "runs")
    assert render(change) == expected
