"""Unusual names are recorded, and anything that is lost is disclosed at once."""

import json
import re
import warnings
from contextlib import suppress
from functools import reduce

import pytest
import simpy

from foundation_lab import Counter, Simulation, lab, reporting, telemetry
from foundation_lab.lab.application import autosave, termination
from foundation_lab.output import file_names
from foundation_lab.recording.storage import table_names
from foundation_lab.recording.storage.columns import ColumnTypeError
from foundation_lab.simulation.simpy_recording.run import NotRecorded

pytestmark = pytest.mark.filterwarnings("ignore:.*recording is incomplete")

ROUTE = "GET /orders/{id}"


@pytest.fixture
def checkpoint(monkeypatch, tmp_path):
    """Saves the open block, and returns what a crash would leave."""

    def save():
        termination._SAVERS[-1].checkpoint()
        return lab.load(tmp_path)

    monkeypatch.setattr(autosave, "INTERVAL", 1e5)
    return save


class Unprintable(Exception):
    def __repr__(self):
        raise RuntimeError

    __str__ = __repr__


class Unbound:
    def __getattr__(self, name):
        raise RuntimeError


def format_of(folder):
    return json.loads((folder / "manifest.json").read_bytes())["format_version"]


def kinds(run):
    return [each.kind for each in run.facts.cautions]


@pytest.mark.parametrize(
    ("names", "formats"),
    [
        (["Shop.Paid", "größe", "x" * 120], [2, 1]),
        ([ROUTE, "GET /orders/<id>", "/a/b", 'C:\\a|"b"?', "GET /*"], [3, 3]),
        (["shop.paid", "shop.Paid"], [3, 3]),
        (["aux.started"], [3, 3]),
        (["é" * 124, "x" * 325, "x" * 326], [3, 3]),
    ],
    ids=["plain", "routes", "case", "device", "long"],
)
def test_names_get_portable_files(names, formats, checkpoint, tmp_path, monkeypatch):
    monkeypatch.setattr(file_names, "_PLATFORM", "win32")
    with lab.record(out=tmp_path, row_limit=2) as runs:
        for number, name in enumerate(names):
            telemetry.emit(name, number=number)
            growing = checkpoint()
        first_format = format_of(tmp_path)
    assert [first_format, format_of(tmp_path)] == formats
    for run in (runs[0], growing, lab.load(tmp_path)):
        assert run.wide().select("number", "event").rows() == list(enumerate(names))
    files = {file.name.lower() for file in (tmp_path / "events").iterdir()}
    assert len(files) == len(names)
    assert all(re.fullmatch(r"(?!aux\.)[\w.~]+", file) for file in files)
    runs[0].save(tmp_path, force=True)


def test_export_never_takes_a_name_for_a_path(tmp_path):
    with lab.record() as runs:
        telemetry.emit(str(tmp_path / "outside"))
    for force in (False, True):
        reporting.export(runs[0], tmp_path / "tables", "csv", force=force)
    assert [file.parent.name for file in tmp_path.rglob("*.csv")] == ["tables", "tables"]


def test_routes_are_streams_like_any_other(wall):
    handled = []
    with lab.record() as runs:
        runs.telemetry.attach("ends", f"{ROUTE}.stop", handled.append)
        for number in range(4):
            with telemetry.span(ROUTE, outcome="ok" if number else "error"):
                wall.now += 1
            with telemetry.span("GET /*"):
                wall.now += 2
    run = runs[0].with_objectives(at_most={f"{ROUTE}.error_rate": "1%"})
    rows = lab.percentiles(run).frame.select("stream", "count", "error_rate", "p50").rows()
    assert sorted(rows) == [("GET /*", 4, 0, 2), (ROUTE, 4, 0.25, 1)]
    assert run.frame("objectives")["verdict"].to_list() == ["missed"]
    assert (
        run.series(Counter("n_total", f"{ROUTE}.stop"), every=1)["value"][-1] == len(handled) == 4
    )


def test_check_waits_for_a_route(assert_event):
    with assert_event(f"{ROUTE}.stop", status=200), telemetry.span(ROUTE, status=200):
        pass


@pytest.mark.parametrize(
    ("name", "fields"),
    [
        ("a\udc80", {}),
        ("two\nlines", {}),
        ("GET /" + "x" * 996, {}),
        ("GET /pay?key=hunter2", {}),
        ("job", {"*": 1}),
        ("job", {"^a$": 1}),
        ("job", {"cause": -(2**32)}),
        ("job", {"metadata": {1: 2}}),
        ("job", {"\udc80": 1}),
        ("job", {"measurements": {"size": "hunter2"}}),
        ("job", {"measurements": {"size": Unprintable()}}),
    ],
    ids=range(11),
)
@pytest.mark.filterwarnings("default")
def test_dropped_event_warns_at_once_and_is_in_every_checkpoint(name, fields, checkpoint, tmp_path):
    with lab.record(out=tmp_path):
        with pytest.warns(NotRecorded):
            assert telemetry.emit(name, **fields) == -1
        telemetry.emit("job", duration=1)
        growing = checkpoint()
    for run in (growing, lab.load(tmp_path)):
        assert (run.counts, kinds(run)) == ({"job": 1}, ["dropped_events"])
    assert b"hunter2" not in (tmp_path / "manifest.json").read_bytes()


@pytest.mark.parametrize(
    ("usual", "odd"),
    [
        (1, lambda: "one"),
        ("é", lambda: "\udc80"),
        ("a", Unprintable),
        ([], Unprintable),
        ([], Unbound),
        ([], lambda: reduce(lambda inner, _: [inner], range(200_000), [])),
    ],
)
@pytest.mark.filterwarnings("default")
def test_null_warns_at_once_and_is_in_every_checkpoint(usual, odd, checkpoint, tmp_path):
    with lab.record(out=tmp_path):
        telemetry.emit("job", value=usual)
        with pytest.warns(NotRecorded):
            telemetry.emit("job", value=odd())
        telemetry.emit("job", value=odd())
        telemetry.emit("job", value=usual)
        run = checkpoint()
    assert run.frame("job")["value"].is_null().to_list() == [False, True, True, False]
    assert [(each.kind, each.text[0]) for each in run.facts.cautions] == [("null_values", "2")]


def test_span_ends_with_an_unprintable_exception():
    with lab.record() as runs, suppress(Unprintable), telemetry.span("job"):
        raise Unprintable
    assert runs[0].work("job")["error"].to_list() == ["Unprintable"]


@pytest.mark.filterwarnings("ignore:.*not recorded")
@pytest.mark.parametrize(("limit", "most"), [("MOST_FREE_FORM", 2), ("MOST_TABLES", 4)])
def test_ids_in_names_cannot_create_unlimited_tables(limit, most, monkeypatch):
    monkeypatch.setattr(table_names, limit, most)
    with lab.record() as runs:
        for number in (1, 2, 3, 1):
            with telemetry.span(f"GET /{number}"):
                pass
    assert list(runs[0].counts.values()) == [2, 2, 1, 1]
    assert runs[0].facts._all_cautions[0].note in lab.percentiles(runs).cautions[0]


def test_plain_model_discloses_its_losses_in_the_same_way():
    def customer(env):
        yield env.timeout(1)
        telemetry.emit(ROUTE, size=1)
        for fields in ({"time": 1}, {"size": "big"}):
            with pytest.warns(NotRecorded):
                telemetry.emit(ROUTE, **fields)

    with lab.record() as runs:
        env = simpy.Environment()
        env.run(env.process(customer(env)))
    assert runs[0].frame(ROUTE)["size"].to_list() == [1, None]
    assert kinds(runs[0]) == ["dropped_events", "null_values"]


def test_simulation_still_raises_for_an_odd_value():
    sim = Simulation()
    sim.telemetry.emit("shop.paid", cart=Unprintable())
    with pytest.raises(ColumnTypeError, match="Unprintable"):
        sim.recorder.flush()


def test_error_filter_raises_only_when_the_block_ends(recwarn):
    warnings.simplefilter("error")
    with pytest.raises(NotRecorded), lab.record() as runs:
        _ = [telemetry.emit(name) for name in ("till..opened", "till.closed")]
    assert (runs[0].counts, len(recwarn)) == ({"till.closed": 1}, 1)


def test_a_name_is_escaped_only_where_the_system_requires_it(monkeypatch):
    monkeypatch.setattr(file_names, "_PLATFORM", "linux")
    names = ["aux.started", "shop.Paid", "shop.paid"]
    assert list(file_names.table_stems(names).values()) == names
    assert not file_names.has_escaped_files(names)


def test_an_untimed_timeout_does_not_turn_other_outcomes_into_errors():
    with lab.record() as runs:
        telemetry.emit("cache.get", duration=0.1, outcome="hit")
        telemetry.emit("cache.get", duration=0.2, outcome="miss")
        telemetry.emit("cache.get", outcome="timeout")
    rows = runs[0].work().select("outcome", "event.outcome").rows()
    assert rows == [("ok", "hit"), ("ok", "miss"), ("timeout", "timeout")]


@pytest.mark.parametrize(
    ("untimed", "count", "failures"),
    [
        (["started", "started"], 2, 0),
        (["started", "timeout"], 3, 1),
        (["queued", "connection reset"], 3, 1),
    ],
)
def test_progress_report_without_a_duration_is_no_failure(untimed, count, failures):
    with lab.record() as runs:
        for outcome in untimed:
            telemetry.emit("shop.job", outcome=outcome)
            telemetry.emit("shop.job", outcome="ok", duration=0.1)
    found = lab.percentiles(runs[0]).frame.select("count", "error_rate").rows()
    assert found == [(count, pytest.approx(failures / count))]
