"""The filters of `explore`, on calls whose groups are known. Seed 5."""

import gc
import random
from types import SimpleNamespace

import numpy as np
import polars as pl
import pytest

from foundation_lab import analytics, formats
from foundation_lab.recording.in_code import Code
from foundation_lab.reporting import views
from foundation_lab.reporting.views import filters
from foundation_lab.reporting.views.examples import windows_of
from foundation_lab.reporting.views.filters import filters_of
from tests.reporting.pages import Page, render
from tests.reporting.views.reading import pasted
from tests.reporting.views.recordings import ODD, shop


def offered(recording):
    return filters_of(recording, analytics.requests(recording.calls), Code("recording"))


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
    cell = {"views": views, "recording": recording}
    data = eval("views.explore(recording).data", cell)
    rows = pasted(data["source"], cell)
    edges = data["edges"]
    for each in data["filters"]:
        own = rows.filter(eval(each["condition"], cell | {"rows": rows}))
        for name, counted in (("total", own), ("failed", own.filter(pl.col("outcome") != "ok"))):
            assert (
                each[name]
                == np.histogram(eval(data["starts"], {"rows": counted}), edges)[0].tolist()
            )
        is_drawn = {column for row in each["shades"][0] for column, c in enumerate(row) if c != "0"}
        assert is_drawn == set(np.flatnonzero(np.subtract(each["total"], each["failed"])))


def test_line_of_python_tells_frames_apart_and_outlives_an_equal_run():
    frames = [pl.DataFrame({"time": [5.0], "duration": [1.0], "service": name}) for name in "aba"]
    shown = [views.explore(frame) for frame in frames]
    del shown[-1]
    for count in range(3, 8):
        views.explore(shop(count))
    gc.collect()
    assert [pasted(view.data["source"])["service"].item() for view in shown] == ["a", "b"]


def test_run_is_found_by_its_digest_among_the_variables():
    cell = {"views": views, "monday": shop(2)}
    assert eval("views.run_with_digest(monday.digest[:12])", cell) is cell["monday"]
    with pytest.raises(ValueError, match="in memory"):
        views.run_with_digest("unknown")


def test_slowest_request_of_each_filter_in_each_window_is_listed(recording):
    data = views.explore(recording, requests=1).data
    rows = recording.with_attributes()
    rows = rows.with_columns(window=windows_of(recording).of(rows["start"].round(9)))
    for bit, each in enumerate(offered(recording).offered):
        listed = [
            data["entries"][n][0] for n, _, filters, *_ in data["requests"] if filters >> bit & 1
        ]
        own = rows.filter(each.chosen)
        sample = own.filter(pl.col("correlation_id").is_in(listed))
        assert len(sample) == len(listed)
        slowest = [part.group_by("window").agg(pl.max("duration")) for part in (own, sample)]
        assert sorted(slowest[0].rows()) == sorted(slowest[1].rows())
        assert {*sample["outcome"]} == {*own["outcome"]}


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
    for term in (".started", "client", "Events", "event", ".finished", "queue", "seed"):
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
