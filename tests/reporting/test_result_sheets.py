"""Experiments in a workbook are tables of numbers. Without queueing, latency is service time."""

import pytest

from foundation_lab import Backend, Simulation, Workload, constant_rate, lab, timestamps
from tests.reporting.pages import sheets

OPTIONS = {"until": 10, "workers": 0}


def model(seed=1, seconds=0.1):
    sim = Simulation(seed=seed)
    Workload(sim, "web", constant_rate(2), Backend(sim, "db", service_time=seconds).request)
    return sim


@pytest.fixture(scope="module")
def books(tmp_path_factory):
    run, path = lab.run(model, until=10), tmp_path_factory.mktemp("books") / "review.xlsx"
    sweep = lab.sweep(model, {"seconds": [0.1, 0.3]}, seeds=2, **OPTIONS)
    gate = lab.gate(model, at_most={"mean": 0.05, "p50": 1}, seeds=2, **OPTIONS)
    found = lab.find(model, "seconds", [0.3, 0.1], at_most={"mean": 0.2}, **OPTIONS)
    sections = [sweep, gate, found, {"Clients": sweep}]
    return [sheets(lab.report(run, path, sections=each)) for each in ((), sections)]


def columns(sheet):
    return {heading: values for heading, *values in zip(*sheet, strict=True)}


def test_sweep_has_a_row_per_setting(books):
    table = columns(books[1]["sweep"])
    assert table["seconds"] == [0.1, 0.3]
    assert table["mean (s)"] == pytest.approx([0.1, 0.3])
    assert len(columns(books[1]["sweep runs"])["seed"]) == 4


def test_gate_has_a_row_per_objective(books):
    table = columns(books[1]["gate"])
    assert (table["verdict"], table["runs met"]) == (["missed", "met"], [0, 2])
    assert table["max"] == pytest.approx([0.1, 0.1])
    assert columns(books[1]["gate runs"])["met"] == [False, False, True, True]


def test_search_has_a_row_per_value(books):
    table = columns(books[1]["search"])
    assert sorted(table["value"]) == [0.1, 0.3]
    assert table["estimate"] == pytest.approx(table["value"])


def test_sections_follow_the_table_of_the_verdict(books):
    plain, with_sections = (list(book) for book in books)
    assert with_sections[:2] == plain[:2] == ["answer", "overview"]
    assert with_sections.index("Clients") < with_sections.index(plain[2])
    assert with_sections[-1] == plain[-1]
    assert books[1]["Clients"] == books[1]["sweep"]
    assert books[1]["clients 2"] == books[0]["clients"]


def test_a_workbook_has_the_times_of_the_overviews_peaks(tmp_path):
    sim = Simulation()
    db = Backend(sim, "db", service_time=1)
    Workload(sim, "web", timestamps([1, 12, 12.5]), db.request)
    overview = lab.overview(lab.run(sim, until=20), window=5)
    headings, row = sheets(overview.report(tmp_path / "overview.xlsx"))["overview peaks"]
    peaks = dict(zip(headings, row, strict=True))
    assert (peaks["highest p99 from (s)"], peaks["most in flight at (s)"]) == (10, 12.5)
