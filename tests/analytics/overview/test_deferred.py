"""The report on a comparison has the same overview, whenever that is measured."""

import copy
import gc
import pickle
import shutil
import weakref
from collections import deque

import msgspec
import pytest

from foundation_lab import lab
from foundation_lab.analytics.overview import deferred
from foundation_lab.charts.page import tooltips
from foundation_lab.recording import in_code
from foundation_lab.simulation.checks import finished_runs
from tests.documents.reading import tables_of_html
from tests.reporting.pages import render
from tests.reporting.views.reading import pasted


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


def offered_in_notebook(result, monkeypatch):
    """Show a result, and return the code that it offers."""
    offered, packed = [], tooltips.packed_code
    with monkeypatch.context() as patch:
        patch.setattr(
            tooltips, "packed_code", lambda *given: offered.append(given[0].code) or packed(*given)
        )
        result._repr_html_()
    return {line.partition(".plot(")[0]: line for line in offered}.values()


def unique_run(until):
    return lab.run("first_run", seed=4711, until=until)


@pytest.mark.parametrize(("make", "until"), [(lab.compare, 1.0), (lab.overview, 1.5)])
def test_offered_code_runs_as_long_as_its_result_lives(make, until, monkeypatch):
    monkeypatch.setattr(in_code, "_unnamed", deque(maxlen=2))
    result = make({"before": unique_run(until), "after": unique_run(until + 0.25)})
    gc.collect()
    lines = offered_in_notebook(result, monkeypatch)
    in_code._unnamed.clear()
    lab.compare(two_runs())
    gc.collect()
    assert len(lines) == 2
    assert all(pasted(line).data for line in lines)

    copied = pickle.dumps(result)
    del result
    gc.collect()
    assert not offered_in_notebook(pickle.loads(copied), monkeypatch)
