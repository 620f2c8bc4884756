"""Recordings and telemetry as the workload of a scenario."""

import json

import pytest

from foundation_lab import lab
from foundation_lab.errors import InvalidFile
from foundation_lab.formats import write_otlp
from foundation_lab.scenario.load import load_scenario
from tests.experiments.harness.models import sweep_here

SITE = """
name: site
description: A cache in front of a database, and a server.
seed: 1
horizon: 6
services:
  db: {kind: backend, service_time: {kind: exponential, mean: 0.04}}
  front: {kind: cache, ttl: 1}
  again: {kind: retry, max_attempts: 3, backoff: {kind: fixed, seconds: 0.01}}
  fleet: {kind: replica_set, replicas: 2, backend: {kind: backend, service_time: 1}}
  api: {kind: server, workers: 50, endpoints: {read: [0.01, db], write: [0.02, db, db]}}
workloads:
  web: {arrivals: {kind: poisson, rate: 15}, keys: {kind: zipf, count: 9}, call: [front, again, db]}
"""
LOG = """start,duration_ms,service,operation
2026-03-02T23:59:58Z,100,nginx,/a
2026-03-03T00:00:01Z,200,nginx,/b
2026-03-03T00:00:01.5Z,300,nginx,/b
2026-03-03T00:00:03Z,400,nginx,/c
"""
TWO_ENDPOINTS = [
    f"workloads.{name}={{arrivals: {{kind: poisson, rate: 5}}, call: [api.{endpoint}]}}"
    for name, endpoint in (("web", "read"), ("app", "write"))
]


@pytest.fixture(autouse=True)
def files(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "site.yaml").write_text(SITE)
    (tmp_path / "log.csv").write_text(LOG)


def record(*overrides):
    recording = lab.run("site.yaml", overrides=overrides)
    recording.save("tuesday")
    return recording


def replay(recording="tuesday", **keys):
    return "workloads=" + json.dumps({"web": {"kind": "replay", "recording": recording, **keys}})


def run(*overrides, scenario="site.yaml"):
    return lab.run(scenario, overrides=overrides, seed=99)


def latencies(recording):
    return recording.calls.filter(kind="client").sort("start")["duration"].to_list()[:40]


def test_same_system_with_another_seed_repeats_every_latency():
    recorded, again = record(), run(replay())
    assert latencies(again) == pytest.approx(latencies(recorded))
    assert again.frame("cache.hit")["key"].equals(recorded.frame("cache.hit")["key"])
    assert latencies(run(replay(service_times=False))) != pytest.approx(latencies(recorded))
    assert lab.reproduce(again).identical


def test_recorded_waits_and_retries_are_not_replayed():
    recorded = record("workloads.web.call=[again, db]", "services.db.error_rate=0.3")
    again = run(replay(through=[]), "services.db.concurrency=99")
    first = recorded.frame("backend.served").unique(
        "correlation_id", keep="first", maintain_order=True
    )
    assert latencies(again) == pytest.approx(first["service_time"].to_list()[:40])
    assert again.frame("request.started")["time"].equals(recorded.frame("request.started")["time"])


@pytest.mark.parametrize("backend", ["db", "fleet"])
def test_log_gives_the_times_keys_and_service_times_of_a_period(backend):
    again = run(
        replay("log.csv", call=["front", backend], key="operation", **{"from": "2026-03-03"})
    )
    assert again.frame("request.started")["time"].to_list() == pytest.approx([1, 1.5, 3])
    assert latencies(again) == pytest.approx([0.2, 0, 0.4])


def test_faults_slow_down_recorded_times_and_added_retries_draw_their_own():
    again = run(
        replay("log.csv", call=["again", "db"], until="1s", service_times={"db": "nginx"}),
        "services.db={kind: backend, service_time: 0.5, error_rate: 1}",
        "faults=[{kind: slow_down, service: db, start: 0, factor: 2}]",
    )
    assert again.frame("backend.served")["service_time"].to_list() == pytest.approx([0.2, 1, 1])


@pytest.mark.parametrize("source", ["tuesday", "traces.jsonl"])
def test_learned_model_gives_each_request_its_own_recorded_work(source):
    recorded = record(*TWO_ENDPOINTS, "services.db.concurrency=99")
    write_otlp(recorded, "traces.jsonl")
    model = lab.learn(source)
    roomy = [f"services.{name}.workers=99" for name in ("api", "db")]
    again = run(replay(source, **{"from": 2}), *roomy, scenario=model)
    whole = recorded.calls.filter(kind="client").sort("start")["duration"].round(6).to_list()
    part = [round(each, 6) for each in latencies(again)[:15]]
    assert whole.index(part[0]) > 5
    assert part == whole[whole.index(part[0]) :][:15]
    notes = []
    model.scenario(overrides=[replay(source)], note=notes.append)
    assert "servers use the timings in their endpoint steps" in notes[-1]


@pytest.mark.parametrize("form", ["exact", "readable"])
def test_sweep_scales_and_bootstraps_the_traffic_of_a_learned_model(form):
    model = lab.learn(record(*TWO_ENDPOINTS), form=form)
    vary = {"workloads.web.scale": [1, 2]}
    frame = sweep_here(model, vary, seeds=3, overrides=[replay(bootstrap=1)], until=7).frame
    assert frame["started"][:3].n_unique() > 1
    assert frame["started"][3:].equals(2 * frame["started"][:3])


def test_requests_to_missing_endpoints_are_left_out_only_on_request():
    writes = len(record(*TWO_ENDPOINTS).frame("request.started").filter(client="app"))
    smaller, notes = "services.api.endpoints={read: db}", []
    with pytest.raises(InvalidFile, match=r"mostly api\.write.*skip_unknown"):
        run(replay(), smaller)
    load_scenario("site.yaml", overrides=[replay(skip_unknown=True), smaller], note=notes.append)
    assert f"service times for db; skipped {writes} to unknown endpoints" in notes[0]
    assert len(run(replay(client="app")).frame("request.started")) == writes


def test_key_may_be_an_attribute_of_spans(tmp_path):
    user = [{"key": "user.id", "value": {"intValue": "42"}}]
    span = {"traceId": "ab" * 16, "spanId": "cd" * 8, "name": "get", "attributes": user}
    span |= {"startTimeUnixNano": 17 * 10**17, "endTimeUnixNano": 17 * 10**17 + 10**8}
    (tmp_path / "t.json").write_text(
        json.dumps({"resourceSpans": [{"scopeSpans": [{"spans": [span]}]}]})
    )
    again = run(replay("t.json", call=["front", "db"], key="user.id"))
    assert again.frame("cache.miss")["key"].to_list() == ["42"]


@pytest.mark.parametrize(
    ("keys", "text"),
    [
        ({"recording": None}, "'recording' is missing"),
        ({"recording": "log.cvs"}, "Did you mean 'log.csv'"),
        ({"recording": "."}, "recording"),
        ({"recording": None, "requests": "{}"}, "corrupt"),
        ({"call": None}, "requests with 'call'"),
        ({"through": []}, "Remove 'through'"),
        ({"client": "ngin"}, "unknown client"),
        ({"key": "operaton"}, "did you mean 'operation'"),
        ({"from": "2026-04-01"}, "No requests fall within"),
        ({"service_times": {"api": "nginx"}}, "unknown backend"),
        ({"service_times": {"db": "ngin"}}, "did you mean 'nginx'"),
        ({"scale": 1e12}, "max_requests"),
    ],
)
def test_wrong_replay_is_refused(keys, text):
    with pytest.raises(InvalidFile, match=text):
        run(replay(**{"recording": "log.csv", "call": ["db"], **keys}))


def test_access_log_without_durations_gives_arrivals_only(tmp_path):
    line = '127.0.0.1 - - [03/Mar/2026:12:00:0{} +0100] "GET /a HTTP/1.1" 200 5\n'
    (tmp_path / "access.log").write_text("".join(map(line.format, (0, 2, 3))))
    assert latencies(run(replay("access.log", call=["fleet"]))) == pytest.approx([1, 1, 1])
