"""Workloads in scenario files: every kind runs, and errors are reported."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Any, get_args

import polars as pl
import pytest

from foundation_lab.errors import InvalidFile
from foundation_lab.scenario.build import build
from foundation_lab.scenario.load import load_scenario
from foundation_lab.scenario.sections.arrivals import AnyArrivals
from foundation_lab.scenario.sections.workloads import KINDS
from tests.scenario.parts import ARRIVALS, scenario
from tests.scenario.shop import line_of, shop, wrong

if TYPE_CHECKING:
    from pathlib import Path

    from foundation_lab.simulation.engine import Simulation

EXPONENTIAL = {"kind": "exponential", "mean": 0.5}

MORE_ARRIVALS: list[dict[str, Any]] = [
    {"kind": "ramp", "start_rate": 0, "end_rate": 5, "duration": 5},
    {"kind": "ramp", "start_rate": 5, "end_rate": 0, "duration": 5, "hold": 0},
    {"kind": "staircase", "rates": [1, 0, 4], "interval": 2, "hold": 1},
    {"kind": "spikes", "rate": 0, "peaks": [[0, 1, 9], [1, 1, 20], [5, 0.5, 9]], "end": 9},
    {"kind": "spikes", "rate": 2, "peaks": []},
    {"kind": "sinusoidal", "mean_rate": 2, "amplitude": 2, "period": 5, "phase": -1, "end": 8},
    {"kind": "diurnal", "low": 0, "high": 4, "peak": 3, "period": 10},
    {"kind": "on_off", "rate": 9, "on": 1, "off": EXPONENTIAL},
    {"kind": "on_off", "rate": 9, "on": 1, "off": {"kind": "constant", "value": 0}},
    {"kind": "switching", "rates": [0, 9], "stays": [0.5, EXPONENTIAL]},
    {"kind": "bootstrap", "gaps": [0.1, 0, 2], "block": 3},
    {"kind": "bootstrap", "times": [1, 1, 1.5, 4], "block": 2},
]

PAGES: dict[str, dict[str, Any]] = {
    "home": {"call": ["db"]},
    "cart": {"call": ["db"], "think_time": 0.1},
}

WORKLOADS: list[dict[str, Any]] = [
    {"arrivals": {"kind": "constant", "rate": 4}, "call": ["db"]},
    {
        "kind": "open",
        "arrivals": {"kind": "poisson", "rate": 20},
        "call": ["db"],
        "max_in_flight": 2,
    },
    {"kind": "closed_loop", "users": 3, "think_time": EXPONENTIAL, "call": ["db"]},
    {
        "kind": "closed_loop",
        "users": 0,
        "think_time": 0.5,
        "stages": [[2, 4], [0, 1]],
        "call": ["db"],
        "keys": {"kind": "zipf", "count": 9},
    },
    {
        "kind": "paced",
        "connections": 2,
        "arrivals": {"kind": "constant", "rate": 30},
        "call": ["db"],
    },
    {
        "kind": "paced",
        "connections": 2,
        "arrivals": {"kind": "constant", "rate": 30},
        "call": ["db"],
        "pinned": True,
    },
    {
        "kind": "sessions",
        "arrivals": {"kind": "poisson", "rate": 2},
        "steps": [{"page": "home", "call": ["db"]}, {"page": "cart", **PAGES["cart"]}],
        "think_time": EXPONENTIAL,
        "max_failures": None,
    },
    {
        "kind": "sessions",
        "arrivals": {"kind": "poisson", "rate": 2},
        "pages": PAGES,
        "links": {"home": {"home": 0.2, "cart": 0.5}},
        "start": "home",
    },
    {"kind": "sessions", "arrivals": {"kind": "poisson", "rate": 2}, "pages": PAGES},
    {"kind": "trace_replay", "rows": [[5, "tea"], [6.5, None], [7, "tea"]], "call": ["db"]},
    {
        "kind": "trace_replay",
        "rows": [[0, None], [1, None]],
        "call": ["db"],
        "keys": {"kind": "uniform", "count": 2},
        "speed": 2,
        "repeat": None,
        "period": 1,
        "max_in_flight": 1,
    },
    {
        "kind": "replay",
        "requests": '{"length": 1, "routes": [["db"]], "requests": [[0, 0, null, null, {}]]}',
        "repeat": 3,
    },
]


def run(spec: dict[str, Any], *, until: float = 20, **parts: Any) -> Simulation:
    sim = build(scenario(workloads={"web": spec}, **parts))
    sim.run(until=until)
    sim.check_invariants()
    return sim


@pytest.mark.parametrize("spec", WORKLOADS, ids=str)
def test_every_workload_spec_builds_and_sends_requests(spec: dict[str, Any]) -> None:
    sim = run(spec)
    assert ("workload", "web") in sim.components
    assert sim.recording.counts["foundation.request.finished"] >= 3


def test_specs_cover_every_workload_kind() -> None:
    assert {spec.get("kind", "open") for spec in WORKLOADS} == set(KINDS)


@pytest.mark.parametrize("spec", MORE_ARRIVALS, ids=str)
def test_every_arrivals_spec_starts_requests(spec: dict[str, Any]) -> None:
    sim = run({"arrivals": spec, "call": ["db"]}, until=10)
    assert sim.recording.counts["foundation.request.started"] >= 3


def test_specs_cover_every_arrivals_kind() -> None:
    kinds = {
        get_args(each.model_fields["kind"].annotation)[0]
        for each in get_args(get_args(AnyArrivals)[0])
    }
    assert {spec["kind"] for spec in [*ARRIVALS, *MORE_ARRIVALS]} == kinds - {"file", "recorded"}


def test_workload_without_a_kind_is_open() -> None:
    spec = {"arrivals": {"kind": "constant", "rate": 4}, "call": ["db"]}
    one, other = run(spec), run({"kind": "open", **spec})
    assert one.recording.digest == other.recording.digest


def test_recorded_workloads_can_be_loaded_again() -> None:
    for spec in WORKLOADS:
        given = scenario(workloads={"web": spec})
        kept = build(given).recording.facts.scenario
        assert type(given).model_validate_json(json.dumps(kept)) == given


def test_requests_above_max_in_flight_are_delayed_at_the_client() -> None:
    spec = {"arrivals": {"kind": "constant", "rate": 30}, "call": ["db"], "max_in_flight": 1}
    assert run(spec).recording.counts["foundation.request.delayed"] > 100


def test_closed_loop_users_follow_the_configured_stages() -> None:
    changed = run(WORKLOADS[3]).recording.frame("workload.users_changed")
    assert changed.select("time", "users").rows() == [
        (0.5, 1),
        (1.0, 2),
        (1.5, 3),
        (2.0, 4),
        (2.0, 3),
        (2.0, 2),
        (2.0, 1),
    ]


def test_sessions_visit_the_linked_pages() -> None:
    steps = run(WORKLOADS[7]).recording.frame("workload.session_step")
    assert set(steps["page"]) == {"home", "cart"}
    assert set(steps.filter(pl.col("step") == 1)["page"]) == {"home"}


def test_trace_replay_sends_requests_with_the_recorded_times_and_keys() -> None:
    cache = {"cache": {"kind": "cache", "ttl": 1e6}}
    spec = {**WORKLOADS[9], "call": ["cache", "db"]}
    sim = run(spec, services=cache)
    assert sim.recording.frame("request.started")["time"].to_list() == [0, 1.5, 2]
    assert sim.recording.frame("cache.miss")["key"].to_list() == ["tea", ""]
    assert sim.recording.frame("cache.hit")["key"].to_list() == ["tea"]


WEB = "    arrivals: {kind: poisson, rate: 40}\n    call: [gate, breaker, again, pool, db]\n"

WRONG = [
    ("kind: opn", "kind", "Did you mean 'open'?"),
    ("kind: opn", "kind", "Available: open, closed_loop, paced, sessions, trace_replay"),
    ("kind: null", "kind", "Unknown kind null"),
    ("arival: 1", "arrivals", "Required key 'arrivals' is missing"),
    ("kind: paced", "connections", "Required key 'connections' is missing"),
    ("{call}, arrivals: {poisson}, user: 3", "user", "Unknown key 'user'"),
    ("{call}, arrivals: {poisson}, max_in_flight: 0", "max_in_flight", "at least 1"),
    ("{call}, kind: closed_loop, think_time: 1", "users", "is missing"),
    ("{call}, kind: closed_loop, users: 1, think_time: 0", "think_time", "greater than 0"),
    (
        "{call}, kind: closed_loop, users: 1, think_time: {{kind: constant, value: 0}}",
        "think_time",
        "The think time is always 0, so a request that fails immediately would repeat forever",
    ),
    ("{call}, kind: closed_loop, users: -1, think_time: 1", "users", "at least 0"),
    (
        "{call}, kind: closed_loop, users: 1, think_time: 1, stages: [[-1, 2]]",
        "stages[0][0]",
        "at least 0",
    ),
    ("{call}, kind: paced, connections: 0, arrivals: {poisson}", "connections", "at least 1"),
    ("kind: sessions, arrivals: {poisson}", "", "Specify either 'steps', or 'pages' and 'links'."),
    (
        "kind: sessions, arrivals: {poisson}, steps: [{{page: a, call: [dbb]}}]",
        "steps[0].call[0]",
        "Unknown service 'dbb'. Did you mean 'db'?",
    ),
    (
        "kind: sessions, arrivals: {poisson}, pages: {{a: {{call: [pool]}}}}",
        "pages.a.call[0]",
        "'pool', which is a connection_manager",
    ),
    (
        "kind: sessions, arrivals: {poisson}, steps: [{{page: a, call: [db]}}], start: a",
        "",
        "'start' requires 'pages'",
    ),
    (
        "kind: sessions, arrivals: {poisson}, pages: {{home: {{{call}}}}}, start: hom",
        "start",
        "Unknown page 'hom'. Did you mean 'home'?",
    ),
    (
        "kind: sessions, arrivals: {poisson}, pages: {{a: {{{call}}}}}, links: {{b: {{a: 1}}}}",
        "links.b",
        "Unknown page 'b'",
    ),
    (
        "kind: sessions, arrivals: {poisson}, pages: {{a: {{{call}}}}}, links: {{a: {{b: 1}}}}",
        "links.a.b",
        "Unknown page 'b'",
    ),
    (
        (
            "kind: sessions, arrivals: {poisson}, pages: {{a: {{{call}}}, b: {{{call}}}}}, "
            "links: {{a: {{a: 0.6, b: 0.5}}}}"
        ),
        "links.a",
        "at most 1, got 1.1",
    ),
    (
        "kind: sessions, arrivals: {poisson}, pages: {{a: {{{call}}}}}, links: {{a: {{a: 1}}}}",
        "",
        "['a'] can never end",
    ),
    (
        "kind: sessions, arrivals: {poisson}, steps: [{{page: a, {call}}}], max_failures: null",
        "think_time",
        "would be retried forever",
    ),
    ("{call}, kind: trace_replay", "", "Specify exactly one of 'rows' and 'file'."),
    ("{call}, kind: trace_replay, rows: []", "rows", "1 or more entries"),
    ("{call}, kind: trace_replay, rows: [[-1, a]]", "rows[0][0]", "at least 0"),
    ("{call}, kind: trace_replay, rows: [[1, a]], repeat: 2", "", "all rows have the same time"),
    (
        "{call}, kind: trace_replay, rows: [[1, a], [3, a]], period: 1",
        "period",
        "trace duration (2 s)",
    ),
    (
        "{call}, kind: trace_replay, rows: [[1, a]], key_column: k",
        "",
        "only applies when reading a file",
    ),
    (
        "{call}, kind: trace_replay, rows: [[1, a]], keys: {{kind: uniform, count: 2}}",
        "",
        "already contain keys",
    ),
]


@pytest.mark.parametrize(("spec", "place", "says"), WRONG)
def test_invalid_workload_is_reported_with_its_path_and_line(
    tmp_path: Path, spec: str, place: str, says: str
) -> None:
    text = spec.format(call="call: [db]", poisson="{kind: poisson, rate: 1}")
    found = wrong(
        tmp_path,
        (WEB, "    call: [db]\n    arrivals: {kind: poisson, rate: 1}\n"),
        ("\nfaults:\n", f"  more: {{{text}}}\n\nfaults:\n"),
    )
    path = ".".join(filter(None, ["workloads.more", place]))
    (message,) = [str(each) for each in found if each.path == path]
    assert says in message
    assert {each.line for each in found} == {line_of(tmp_path / "shop.yaml", "  more: ")}


WRONG_ARRIVALS = [
    ("{kind: ramp, start_rate: 0, end_rate: 0, duration: 1}", "", "rates are all 0"),
    ("{kind: ramp, start_rate: 1, end_rate: 0, duration: 0}", "duration", "greater than 0"),
    ("{kind: staircase, rates: [0, 0], interval: 1}", "rates", "rates are all 0"),
    ("{kind: staircase, rates: [], interval: 1}", "rates", "1 or more entries"),
    ("{kind: spikes, rate: 0, peaks: []}", "", "rates are all 0"),
    ("{kind: spikes, rate: 1, peaks: [[1, 3, 9], [3, 1, 9]]}", "", "spike at 3 s starts before"),
    (
        "{kind: sinusoidal, mean_rate: 1, amplitude: 2, period: 1}",
        "amplitude",
        "make the rate negative",
    ),
    ("{kind: diurnal, low: 3, high: 2}", "low", "Swap"),
    ("{kind: on_off, rate: 0, on: 1, off: 1}", "rate", "greater than 0"),
    ("{kind: on_off, rate: 1, on: 0, off: 1}", "on", "greater than 0"),
    ("{kind: switching, rates: [1, 2], stays: [1]}", "", "1 stays for 2 rates"),
    ("{kind: switching, rates: [0], stays: [1]}", "rates", "rates are all 0"),
    (
        "{kind: switching, rates: [1], stays: [{kind: constant, value: 0}]}",
        "",
        "All durations are 0 s",
    ),
    ("{kind: bootstrap}", "", "Specify exactly one of 'gaps', 'times' and 'file'."),
    ("{kind: bootstrap, gaps: [0]}", "", "no positive gaps"),
    ("{kind: bootstrap, times: [3, 2]}", "", "ascending order"),
    ("{kind: bootstrap, gaps: [1, 2], block: 3}", "", "Use a smaller block"),
    (
        "{kind: bootstrap, gaps: [1, 2], column: x}",
        "",
        "'column' only applies",
    ),
    ("{kind: bootstrp, gaps: [1, 2]}", "kind", "Did you mean 'bootstrap'?"),
]


@pytest.mark.parametrize(("spec", "place", "says"), WRONG_ARRIVALS)
def test_invalid_arrivals_are_reported_with_their_path(
    tmp_path: Path, spec: str, place: str, says: str
) -> None:
    (found,) = wrong(tmp_path, ("{kind: poisson, rate: 40}", spec))
    assert found.path == ".".join(filter(None, ["workloads.web.arrivals", place]))
    assert says in str(found)


# Tables


def with_web(folder: Path, web: str) -> Path:
    return shop(folder, (f"{WEB}    node: edge\n", web))


def test_trace_can_be_read_from_a_table(tmp_path: Path) -> None:
    rows = "timestamp,item,id\n2026-03-02T00:00:05,tea,7\n2026-03-02T00:00:01,coffee,8\n"
    (tmp_path / "trace.csv").write_text(rows)
    web = "    kind: trace_replay\n    file: trace.csv\n    key_column: {}\n    call: [db]\n"
    found: Any = load_scenario(with_web(tmp_path, web.format("item"))).workloads["web"]
    assert (found.rows, found.file) == ([(4, "tea"), (0, "coffee")], None)
    found = load_scenario(with_web(tmp_path, web.format("id"))).workloads["web"]
    assert found.rows == [(4, "7"), (0, "8")]
    found = load_scenario(with_web(tmp_path, web.format("null"))).workloads["web"]
    assert found.rows == [(4, None), (0, None)]
    with pytest.raises(InvalidFile, match=r"no column 'itm'\. Did you mean 'item'\? \(set key_co"):
        load_scenario(with_web(tmp_path, web.format("itm")))


def test_trace_from_a_table_is_validated(tmp_path: Path) -> None:
    (tmp_path / "trace.csv").write_text("timestamp\n5\n5\n")
    web = "    kind: trace_replay\n    file: trace.csv\n    repeat: 2\n    call: [db]\n"
    path = with_web(tmp_path, web)
    with pytest.raises(InvalidFile, match="all rows have the same time") as caught:
        load_scenario(path)
    assert str(caught.value).startswith(f"{path}:{line_of(path, 'trace.csv')}:")


def test_bootstrap_arrivals_can_be_read_from_a_table(tmp_path: Path) -> None:
    (tmp_path / "day.csv").write_text("timestamp,gap\n9,0.5\n4,1\n5,2\n")
    web = "    arrivals: {{kind: bootstrap, file: day.csv{}}}\n    call: [db]\n"
    found: Any = load_scenario(with_web(tmp_path, web.format(", block: 2"))).workloads["web"]
    assert (found.arrivals.times, found.arrivals.block) == ([0, 1, 5], 2)
    found = load_scenario(with_web(tmp_path, web.format(", holds: gaps"))).workloads["web"]
    assert found.arrivals.gaps == [0.5, 1, 2]
    with pytest.raises(InvalidFile, match="Use a smaller block"):
        load_scenario(with_web(tmp_path, web.format(", block: 3")))


@pytest.mark.parametrize(
    "web",
    [
        {"kind": "trace_replay", "file": "x.csv", "call": ["db"]},
        {"arrivals": {"kind": "bootstrap", "file": "x.csv"}, "call": ["db"]},
    ],
)
def test_building_a_workload_from_an_unread_file_raises_type_error(web: dict[str, Any]) -> None:
    with pytest.raises(TypeError, match="load_scenario"):
        build(scenario(workloads={"web": web}))
