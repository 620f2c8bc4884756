"""The filters of `explore`, on calls whose groups are known. Seed 5."""

import random
from types import SimpleNamespace

import numpy as np
import polars as pl
import pytest

from foundation_lab import Backend, Simulation, analytics, formats
from foundation_lab.reporting import views
from foundation_lab.reporting.views import filters
from foundation_lab.reporting.views.filters import filters_of
from tests.reporting.pages import Page, render
from tests.reporting.views.reading import parsed
from tests.reporting.views.recordings import ODD, shop


def offered(recording):
    return filters_of(recording, analytics.requests(recording.calls))


@pytest.fixture(scope="module")
def recording():
    return shop()


def test_filters_are_the_values_that_several_requests_share_but_not_all(recording):
    assert [(*each[:2], each.chosen.sum()) for each in offered(recording).offered] == [
        ("route", "GET /items/{id}", 80),
        ("route", "POST /checkout", 40),
        ("with a call of", "pay", 40),
        ("region", "eu", 90),
        ("region", ODD, 30),
    ]


def test_line_of_python_returns_the_requests_that_are_counted(recording):
    data = views.explore(recording).data
    rows = eval(data["source"], {"recording": recording})
    edges = data["edges"]
    for each in data["filters"]:
        own = rows.filter(eval(each["condition"], {"recording": recording, "rows": rows}))
        for name, counted in (("total", own), ("failed", own.filter(pl.col("outcome") != "ok"))):
            assert (
                each[name]
                == np.histogram(eval(data["starts"], {"rows": counted}), edges)[0].tolist()
            )
        is_drawn = {column for row in each["shades"] for column, c in enumerate(row) if c != "0"}
        assert is_drawn == set(np.flatnonzero(np.subtract(each["total"], each["failed"])))


def test_line_of_python_uses_the_name_of_the_callers_variable(recording):
    cell = {"views": views, "_": recording, "monday": recording}
    exec("data = views.explore(monday).data", cell)
    rows = eval(cell["data"]["source"], cell)
    for each in cell["data"]["filters"]:
        assert len(rows.filter(eval(each["condition"], cell | {"rows": rows}))) == sum(
            each["total"]
        )
    assert "variable named recording" in views.explore(recording.between(0, 99)).body
    assert "variable named" not in views.explore(recording).body


def test_line_of_python_returns_the_requests_of_a_model_without_clients():
    sim = Simulation(seed=5)
    sim.process(Backend(sim, "db", concurrency=1, service_time=1).request())
    sim.run()
    offer, variables = offered(sim.recording), {"recording": sim.recording}
    exec(f"{offer.imports}rows = {offer.source}", variables)
    assert len(variables["rows"]) == 1


def test_line_of_python_imports_what_it_needs(recording):
    requests = analytics.requests(recording.calls)
    offer, variables = filters_of(recording, requests.reverse()), {"recording": recording}
    exec(f"{offer.imports}rows = {offer.source}", variables)
    assert ("analytics" in variables, len(variables["rows"])) == (True, len(requests))


def test_slowest_and_a_failed_request_of_each_filter_are_listed(recording):
    view = views.explore(recording, requests=1)
    summaries = [each.find("summary") for each in parsed(view.body).iter("details")]
    flags = view.data["filters"][0]["examples"]
    items = [
        (row[1].text, row[2].text) for row, n in zip(summaries, flags, strict=False) if n == "1"
    ]
    assert items[0][0] == "160 ms"
    assert len(items) >= 8
    assert {outcome for _, outcome in items} == {"ok", "error"}


def test_kinds_of_filter_take_turns_and_a_note_counts_the_rest(monkeypatch, recording):
    monkeypatch.setattr(filters, "MOST_FILTERS", 3)
    found = offered(recording)
    assert [each.value for each in found.offered] == ["GET /items/{id}", "pay", "eu"]
    assert "the top 3 of 5 values" in found.note


def test_many_requests_have_fewer_kinds_of_filter_and_say_so(monkeypatch, recording):
    monkeypatch.setattr(filters, "_MOST_FOR_ALL_KINDS", 100)
    found = offered(recording)
    assert {each.group for each in found.offered} == {"route"}
    assert found.note == "Above 100 requests, only routes and receivers have filters."


def test_report_of_an_import_has_filters_as_text_and_no_terms_of_simulations(recording):
    page = Page(render(recording))
    assert "region: <script>alert(1)" in page.text
    assert "img" not in {tag for tag, _ in page.elements}
    assert not any("<" in script for script in page.scripts[:-1])
    for term in ("started", "client", "Events", "event", ".finished", "queue", "seed"):
        assert term not in page.text.partition("What went wrong")[2].partition("Source\n\n")[0]


def test_view_with_many_filters_and_long_traces_stays_below_400_kb():
    draw = random.Random(5)
    rows = []
    for n in range(600):
        ids = {"trace": f"t{n}", "start": n + 0.0, "outcome": draw.choice(["ok", "error"])}
        labels = {f"key{k}": f"{draw.randrange(9)}{'<' * 60}" for k in range(6)}
        request = {"service": "web", "span": f"a{n}", "parent": None}
        rows.append(ids | request | labels | {"duration_ms": 10 ** draw.uniform(0, 4)})
        for k in range(60 if rows[-1]["duration_ms"] > 500 else 0):
            inner = {"service": f"s{k}", "span": f"b{n}.{k}", "parent": f"a{n}"}
            rows.append(ids | inner | {"operation": f"query {k}{n}" * 5, "duration_ms": k + 1.0})
    view = views.explore(formats.read_calls(pl.DataFrame(rows, infer_schema_length=None)))
    assert len(view.data["filters"]) == 40
    assert len(view.output().encode()) < 400_000


def test_requests_that_share_an_id_share_their_callees_and_repeated_calls_count_once():
    calls = pl.DataFrame(
        {"correlation_id": [*"abbbc", None], "service": ["x", "y", "y", "y", "z", "w"]}
    ).with_columns(sequence=0, parent=0)
    rows = pl.DataFrame({"correlation_id": [*"abca", None], "service": "web"})
    weights = pl.DataFrame({"microseconds": [20, 30, 35, 20, 1], "requests": [1] * 5})
    found = filters._of_callees(SimpleNamespace(calls=calls, _in_memory=None), rows, weights)
    assert [each.value for each in found] == ["x", "z", "y"]
