"""`run.plot()` marks every failure, and its tooltips lead to the trace of each point."""

import ast
import re

import numpy as np
import polars as pl
import pytest

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.charts.page.graphic import graphic_of
from foundation_lab.charts.plotly.figure import chart_of
from foundation_lab.charts.shapes.thinning import MAX_POINTS
from tests.analytics import kinds
from tests.analytics.overview.models import depot_run
from tests.reporting.views.reading import pasted


def probes(arrivals, until=60):
    sim = fl.Simulation(1)
    db = fl.Backend(sim, "db", concurrency=400, service_time=fl.exponential(mean=0.05))
    fl.Workload(sim, "probes", arrivals, db.request)
    fl.inject(sim, db, fl.Outage(), when=fl.Window(start=20, duration=10))
    return lab.run(sim, until=until)


def points(trace):
    """Return the arguments in each tooltip of a trace, with the point's coordinates."""
    texts = trace.text or ()
    return [
        (
            {
                name: ast.literal_eval(value)
                for name, value in re.findall(r"(\w+)=('.+?'|True)", text)
            },
            x,
            y,
        )
        for text, x, y in zip(texts, trace.x, trace.y, strict=False)
        if "request=" in text and not np.isnan(y)
    ]


ARRIVALS = {
    "regular": fl.constant_rate(1),
    "random": fl.poisson(2),
    "few": fl.timestamps([1, 4, 21, 29, 50]),
    "all failed": fl.timestamps([21, 22, 27]),
}


@pytest.mark.parametrize("name", ARRIVALS)
def test_each_point_has_the_id_of_its_request_and_each_failure_a_mark(name):
    run = probes(ARRIVALS[name])
    figure = run.plot()
    ends = dict(run.requests.select("correlation_id", "time").rows())
    shown = [(each["request"], x) for trace in figure.data for each, x, _ in points(trace)]
    assert {key for key, _ in shown} == set(ends)
    assert [x for _, x in shown] == pytest.approx([ends[key] for key, _ in shown])
    marked = [
        each["request"] for t in figure.select_traces({"name": "failed"}) for each, *_ in points(t)
    ]
    assert sorted(marked) == sorted(
        run.requests.filter(pl.col("outcome") != "ok")["correlation_id"]
    )
    assert figure.data[-1].name == "failed"
    assert figure.layout.xaxis.title.text.endswith("end")


def test_dots_in_a_page_pin_code_that_runs_as_pasted():
    run = probes(ARRIVALS["few"])
    data = graphic_of(chart_of(run.plot())).data
    pinned = [each for track in data["tracks"][0] for (each,) in track["requests"].values()]
    assert {key for *_, key, _ in pinned} == set(run.requests["correlation_id"])
    *_, key, around = pinned[0]
    exec(key.join(data["lists"][around]), {})


def test_code_never_opens_another_run_that_took_over_the_variable():
    cell = {"lab": lab, "run": probes(ARRIVALS["few"])}
    first = cell["run"]
    marks = chart_of(eval("run.plot()", cell)).marks
    request = next(each for mark in marks for each in mark.requests if each)
    cell["run"] = probes(fl.timestamps([2, 5]))
    assert request.id in cell["run"].requests["correlation_id"]
    assert pasted(request.code, cell).to_json() == first.plot(request=request.id).to_json()


def test_a_sample_keeps_a_rare_failure():
    sim = fl.Simulation(1)
    db = fl.Backend(sim, "db", concurrency=400, service_time=0.01)
    fl.Workload(sim, "web", fl.poisson(MAX_POINTS), db.request)
    fl.inject(sim, db, fl.ErrorRate(rate=0.0005))
    run = lab.run(sim, until=4)
    marked = sum(len(trace.x) for trace in run.plot().select_traces({"name": "failed"}))
    assert marked == len(run.requests.filter(outcome="error")) > 0


@pytest.mark.parametrize("make", [depot_run, kinds.nested, kinds.agents, kinds.traces])
def test_every_kind_of_id_opens_a_trace(make):
    run = make()
    for figure in (run.plot(), lab.overview(run, window=1).plot()):
        found = [each for trace in figure.data if (each := points(trace))]
        assert found
        for own in found:
            arguments, *_ = max(own, key=lambda point: point[2])
            assert lab.plot(run, **arguments).data


def test_a_message_leads_to_its_own_waterfall():
    run = depot_run()
    slowest = run.work("parcels").sort("duration").row(-1, named=True)
    found = [each for trace in run.plot().data for each in points(trace)]
    own = [each for each, x, _ in found if x == pytest.approx(slowest["time"], abs=1e-6)]
    assert {"request": slowest["message_id"], "journey": True} in own


def test_failures_of_the_streams_that_have_no_panel_are_counted():
    sim = fl.Simulation(1)
    for number in range(9):
        db = fl.Backend(sim, f"db{number}", service_time=0.1, error_rate=number // 8)
        fl.Workload(sim, f"client{number}", fl.timestamps(range(13)), db.request)
    assert "13 failures" in lab.run(sim, until=20).plot().layout.title.subtitle.text


def test_points_of_several_streams_have_their_own_ids():
    run = depot_run()
    ends = dict(run.requests.select("correlation_id", "time").rows())
    figure = run.plot()
    headings = [each.text for each in figure.layout.annotations]
    for client in ("orders", "lookups"):
        trace = next(figure.select_traces(row=1 + headings.index(f"{client} requests")))
        assert [ends[each["request"]] for each, *_ in points(trace)] == pytest.approx(trace.x)


def test_a_dot_between_pauses_has_its_id_too():
    run = probes(fl.timestamps([*np.arange(1, 3, 0.1), 500, *np.arange(999, 1000, 0.2)]), 1001)
    (line,) = run.plot().data
    (alone,) = (each["request"] for each, x, _ in points(line) if 400 < x < 600)
    assert alone == run.requests["correlation_id"][20]
