"""The text, the remarks and the calibration of a model, on requests written by hand."""

import re
from types import SimpleNamespace

import numpy as np
import polars as pl
import pytest
from bs4 import BeautifulSoup

from foundation_lab.learning import Model, model as models
from foundation_lab.recording.traces.requests import RequestTable
from foundation_lab.scenario.yaml.document import read_yaml
from tests.learning.by_hand import request, rows, sequence, traces
from tests.learning.limits.queued import bursts, with_waits


@pytest.fixture
def learn(monkeypatch):
    """Return a function that learns from requests instead of a recording."""

    def model(*roots, form="exact", sample_rate=1, files=(), originals=(), notes=()):
        found = RequestTable(rows(traces(*roots)), dict(originals), list(notes))
        monkeypatch.setattr(models, "table_of", lambda _: found)
        monkeypatch.setattr(models, "find_providers", lambda _, rows: (rows, []))
        monkeypatch.setattr(models, "refuse_batches", lambda _: None)
        facts = SimpleNamespace(name="my shop", files=files, unknown_outcomes=())
        monkeypatch.setattr(models, "read", lambda _: SimpleNamespace(facts=facts, counts={}))
        return Model("traces.json", form, sample_rate)

    return model


def shop(count=2):
    """Each second, api works for 10 ms and db for 90 ms."""
    starts = range(0, 1000 * count, 1000)
    return [request(n, n + 100, "api.get", request(n + 5, n + 95, "db.get")) for n in starts]


def test_text_has_the_summary_the_variants_and_the_recorded_names(learn):
    text = learn(*shop(), originals={"db": "my db", "api.get": "GET /"}).text
    data = read_yaml(text).data
    assert (data["name"], data["seed"], data["horizon"]) == ("my_shop", 1, 1.102)
    assert data["description"] == "2 services with 2 endpoints, learned from 4 calls in 1.1 s."
    assert data["variants"] == {
        "more_load": ["what_if.load=1.5"],
        "slow_db": ["what_if.slower.db=2"],
        "slow_api": ["what_if.slower.api=2"],
    }
    for line in ("  db:  # my db", "      get:  # GET /", "    workers: null  # at least 1: the"):
        assert f"\n{line}" in text
    assert "file: my_shop.requests.parquet" in text


def with_fit(model, **changes):
    model.fit = model.fit.with_columns(**changes)
    return model


@pytest.mark.parametrize(
    ("changes", "factor", "words"),
    [
        (
            {"p95_model": 0.2},
            2,
            "p95 of api.get is 200 ms in the model, but was 100 ms.*too pessimistic",
        ),
        ({"p50_model": 0.08, "p95_model": 0.089}, 1.25, "p50 of api.get is 80 ms.*too optimistic"),
        ({"error_rate": 0.03}, 1.25, "error rate of api.get is 0 % .* was 3 %.*too optimistic"),
    ],
)
def test_model_that_misses_its_recording_says_so_first(learn, changes, factor, words):
    model = with_fit(learn(*shop(50)), **changes)
    misfit = model.scenario().learned.misfit
    assert misfit.factor == factor
    assert re.search(words, misfit.text)
    assert model.remarks()[0] == repr(model).split("\n\n")[0] == misfit.text


@pytest.mark.parametrize(
    ("count", "sample_rate", "changes"),
    [
        (50, 1, {"p95_model": pl.col("p95") * 1.09, "p99_model": 9, "error_rate": 0.01}),
        (49, 1, {"p95_model": 9}),
        (50, 0.5, {"p95_model": pl.col("p95") * 1.24}),
        (50, 1, {"p95": 0.0005, "p95_model": 0.001}),
        (50, 1, {"p95_model": pl.when(endpoint="db.get").then(9).otherwise("p95")}),
    ],
)
def test_small_or_uncertain_miss_is_not_reported(learn, count, sample_rate, changes):
    model = with_fit(learn(*shop(count), sample_rate=sample_rate), **changes)
    assert model.scenario().learned.misfit is None


def test_tables_show_the_fit_and_the_services(learn):
    model = learn(*shop())
    model.fit = pl.DataFrame(
        [("api.get", 1234, 0.1, 0.2, 0.3, 0.4, 0.5, None, 0.01, 0.02)],
        model.fit.schema,
        orient="row",
    )
    model.services = model.services.with_columns(basis=pl.Series(["unknown", "estimated"]))
    assert repr(model).split("\n\n")[2:4] == [
        (
            "endpoint  requests     p50   model     p95   model     p99  model  errors  model\n"
            "api.get      1,234  100 ms  200 ms  300 ms  400 ms  500 ms      —     1 %    2 %"
        ),
        (
            "service     workers  peak utilisation  share of work\n"
            "api      at least 1      at most 91 %           10 %\n"
            "db          about 1        about 82 %           90 %"
        ),
    ]


def test_remarks_name_only_deciding_services_with_unsure_workers(learn):
    others = request(0, 6000, "db.get"), request(0, 1, "idle.get")
    model = learn(*with_waits(bursts(20, 3, 1)), *others, notes=["A note."])
    deciding, unsure, *_, note = model.remarks()
    assert deciding == "Forecasts depend most on these services: db, api."
    assert unsure.startswith(
        "The traces do not show how many workers db has, so the model has no limit"
    )
    assert note == "A note."
    assert "workers: 1  # observed" in model.text


@pytest.mark.parametrize(("count", "warns"), [(199, True), (200, False)])
def test_model_warns_of_few_traces(learn, count, warns):
    assert any(f"only {count} traces" in each for each in learn(*shop(count)).remarks()) == warns


@pytest.mark.parametrize("files", [(), ("access.log",)])
def test_only_imported_requests_are_spread_and_lose_streams_and_gaps(learn, files):
    starts = [60_000 * (n // 10 + 1000 * (n >= 30)) for n in range(60)]
    stream = request(0, 10**9, "api.events")
    model = learn(stream, *(request(each, each + 5) for each in starts), files=files)
    notes = [
        (
            "These endpoints were left out, because their requests outlast the other traffic: "
            "api.events."
        ),
        (
            "Times are whole minutes, which is too coarse to show queues. Arrivals with the same "
            "time were spread out."
        ),
        "The model leaves out 1 gap without requests, 16.7 h in all.",
    ]
    assert [each for each in model.remarks() if each in notes] == (notes if files else [])


def test_coarse_clock_shows_no_workers(learn):
    queue = [request(1000 * (n // 3), 1000 * (n // 3) + 100 * (n % 3 + 1)) for n in range(60)]
    assert learn(*queue).services["basis"].item() == "observed"
    assert learn(*queue, files=["log"], sample_rate=1).services["at_least", "basis"].row(0) == (
        1,
        "unknown",
    )


@pytest.mark.parametrize("sample_rate", [0, 1.01])
def test_sample_rate_is_a_share(learn, sample_rate):
    with pytest.raises(ValueError, match="share of traces"):
        learn(*shop(), sample_rate=sample_rate)


def test_sample_rate_raises_the_load(learn):
    web = read_yaml(learn(*shop(), sample_rate=0.1).text).data["workloads"]["api_get"]
    assert web["arrivals"]["rate"] == pytest.approx(20 / 1.102, rel=0.001)


@pytest.mark.parametrize(("form", "least"), [("exact", 0), ("readable", 100_000)])
def test_only_the_readable_form_is_judged_on_many_requests(learn, form, least, monkeypatch):
    monkeypatch.setattr(models, "measure_fit", lambda _, scenario, number: (scenario.seed, number))
    assert learn(*shop(), form=form).fit == (1, least)


@pytest.mark.parametrize(("refused", "kinds"), [(1, None), (2, 100), (3, 20), (4, 5), (5, 1)])
def test_file_that_is_too_large_gets_fewer_kinds_and_says_so(learn, refused, kinds, monkeypatch):
    answers = iter([False] * refused + [True])
    monkeypatch.setattr(models, "_is_within_limits", lambda _: next(answers))
    notes = [each for each in learn(*shop(), form="readable").remarks() if "small" in each]
    assert [f"at most {kinds} sequences" in each for each in notes] == [True] * bool(kinds)


def test_limits_are_those_of_words_and_of_levels():
    deepest = " " * (2 * models.MAX_DEPTH - 21)
    assert models._is_within_limits("a " * 69_999 + f"\n{deepest}a")
    assert not models._is_within_limits("a " * 70_001)
    assert not models._is_within_limits(f"{deepest} a")


def test_calibration_runs_the_correlated_model_and_compares_the_busiest_entry(learn, monkeypatch):
    seen = {}

    def fit_of(system, scenario, least):
        seen["run"] = scenario.seed, scenario.services["api"].endpoints["get"][0].correlation
        columns = {"p50": [1, 2], "p50_model": [1, 4], "p95": [1, 9], "p95_model": [1, 3]}
        return pl.DataFrame({"endpoint": ["api.rare", "api.get"], **columns})

    def calibrated(steps, shortfall):
        seen["shortfall"] = shortfall([0.3])
        return [0.6]

    monkeypatch.setattr(models, "measure_fit", fit_of)
    monkeypatch.setattr(models, "calibrate", calibrated)
    model = learn(request(0, 1, "api.rare"), sequence(10), sequence(30), form="readable")
    assert seen["run"] == (100, 0.3)
    assert np.array_equal(seen["shortfall"], [0.5, 3])
    monkeypatch.setattr(models, "find_misfit", lambda *_: None)
    assert "correlation: 0.6" in model.text


def test_a_cell_shows_the_remarks_as_paragraphs_which_wrap_between_words(learn):
    model = learn(*shop())
    page = BeautifulSoup(model._repr_html_(), "html.parser")
    assert {remark.replace("`", "") for remark in model.remarks()} <= {
        each.text for each in page.select("div")
    }
    assert [each.th.text for each in page.select("table")] == ["endpoint", "service"]
