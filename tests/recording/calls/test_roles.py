"""Calls follow from what events declare, for shipped services and for those of users."""

import importlib
import json
import subprocess
import sys
from contextlib import suppress
from pathlib import Path
from typing import ClassVar

import msgspec
import pytest

from foundation_lab import (
    Backend,
    Bulkhead,
    Cache,
    ConnectionManager,
    Consumer,
    Event,
    NetworkLink,
    Queue,
    RateLimiter,
    Recording,
    Simulation,
    TokenBucket,
    Workload,
    analytics,
    constant_rate,
    timestamps,
)
from foundation_lab.errors import InvalidRecording, ServiceError
from foundation_lab.recording.traces.requests import traces_of
from foundation_lab.telemetry import CallKind, Label, Seconds


def tree(recording):
    """Return service, caller, start, end and outcome of each call, by start and end."""
    calls = recording.calls
    callers = calls.select(parent="sequence", caller="service")
    rows = calls.join(callers, on="parent", how="left").sort("start", "time", "sequence")
    return rows.select("service", "caller", "start", "time", "outcome").rows()


def requests_at(sim, times, call):
    Workload(sim, "web", timestamps(times), call)
    sim.run(until=100)
    return [row for row in tree(sim.recording) if row[0] != "web"]


def test_call_over_a_link_contains_both_ways_and_the_far_end():
    sim = Simulation()
    db, net = Backend(sim, "db", service_time=2), NetworkLink(sim, "net", latency=1)
    assert requests_at(sim, [0], lambda: net.call(db.request)) == [
        ("net", "web", 0, 4, "ok"),
        ("db", "net", 1, 3, "ok"),
    ]


def test_call_of_a_rate_limiter_contains_its_wait_or_is_rejected():
    sim = Simulation()
    db = Backend(sim, "db", service_time=1)
    limiter = RateLimiter(sim, "quota", lambda: TokenBucket(rate=0.25, capacity=1))
    assert requests_at(sim, [0, 1, 3], lambda: limiter.call(db.request, max_wait=2)) == [
        ("db", "quota", 0, 1, "ok"),
        ("quota", "web", 0, 1, "ok"),
        ("quota", "web", 1, 1, "rejected"),
        ("quota", "web", 3, 5, "ok"),
        ("db", "quota", 4, 5, "ok"),
    ]


def test_cache_has_a_call_for_a_load_a_shared_load_and_a_cached_error():
    sim = Simulation()
    db = Backend(sim, "db", service_time=2, error_rate=1)
    cache = Cache(sim, "prices", ttl=9, negative_ttl=9)
    assert requests_at(sim, [0, 1, 5], lambda: cache.call(db.request)) == [
        ("db", "prices", 0, 2, "error"),
        ("prices", "web", 0, 2, "error"),
        ("prices", "web", 1, 2, "error"),
        ("prices", "web", 5, 5, "error"),
    ]


def test_cache_that_is_down_does_not_end_the_call_of_the_cache_around_it():
    sim = Simulation()
    near, far = Cache(sim, "near", ttl=9), Cache(sim, "far", ttl=9)
    db = Backend(sim, "db", service_time=2)
    far.kill()

    def load():
        with suppress(ServiceError):
            yield from far.call(db.request)
        yield from db.request()

    assert requests_at(sim, [0], lambda: near.call(load)) == [
        ("far", "near", 0, 0, "error"),
        ("db", "near", 0, 2, "ok"),
        ("near", "web", 0, 2, "ok"),
    ]


def test_call_of_a_bulkhead_includes_the_wait_for_a_slot():
    sim = Simulation()
    slots = Bulkhead(sim, "slots", max_concurrent=1, max_wait=None)
    requests_at(sim, [0, 1], lambda: slots.call(lambda: sim.sleep(3)))
    calls = sim.recording.calls.filter(kind="bulkhead")
    assert calls.select("start", "time", "duration").rows() == [(0, 3, 3), (1, 6, 5)]


def test_deliveries_and_dead_letters_belong_to_the_call_of_the_queue():
    sim = Simulation()
    letters = Queue(sim, "letters")
    jobs = Queue(sim, "jobs", max_deliveries=2, retry_delay=3, dead_letters=letters)
    mail = Backend(sim, "mail", service_time=1, error_rate=1)
    Consumer(sim, "worker", jobs, lambda _: mail.request())
    assert requests_at(sim, [0], lambda: jobs.publish("hello")) == [
        ("jobs", "web", 0, 0, "ok"),
        ("mail", "worker", 0, 1, "error"),
        ("worker", "jobs", 0, 1, "error"),
        ("mail", "worker", 4, 5, "error"),
        ("worker", "jobs", 4, 5, "error"),
        ("letters", "jobs", 5, 5, "ok"),
    ]


def test_pool_has_calls_only_for_a_wait_or_a_refusal():
    sim = Simulation()
    pool = ConnectionManager(sim, "pool", size=1)
    sim.call_in(8, pool.kill)
    assert requests_at(sim, [0, 1, 9], lambda: pool.call(lambda: sim.sleep(3))) == [
        ("pool", "web", 1, 3, "ok"),
        ("pool", "web", 9, 9, "error"),
    ]


def test_full_queue_rejects_a_call():
    sim = Simulation()
    jobs = Queue(sim, "jobs", capacity=1)
    assert requests_at(sim, [0, 1], lambda: jobs.publish("hello")) == [
        ("jobs", "web", 0, 0, "ok"),
        ("jobs", "web", 1, 1, "rejected"),
    ]


def test_without_clients_the_requests_are_the_calls_of_consumers_with_their_wait():
    sim = Simulation()
    jobs = Queue(sim, "jobs")
    Consumer(sim, "worker", jobs, lambda _: sim.sleep(2))
    for body in "ab":
        jobs.offer(body)
    sim.run(until=10)
    found = analytics.requests(sim.recording.calls)
    assert found.select("service", "duration").rows() == [("worker", 2), ("worker", 4)]


@pytest.mark.parametrize(("seconds", "notes"), [(0.5, []), (1.9, ["Of 20 messages of jobs, 10"])])
def test_backlog_that_a_learned_model_would_lack_is_noted(seconds, notes):
    sim = Simulation()
    jobs = Queue(sim, "jobs")
    Consumer(sim, "worker", jobs, lambda _: sim.sleep(seconds))
    Workload(sim, "web", timestamps(range(20)), lambda: jobs.publish("hello"))
    sim.run(until=20)
    assert [each.partition(" were not")[0] for each in traces_of(sim.recording).notes] == notes


def test_recording_of_an_earlier_revision_keeps_the_calls_that_it_had():
    sim = Simulation()
    db, mail = Backend(sim, "db", service_time=1), Backend(sim, "mail", service_time=1)
    cache, jobs = Cache(sim, "prices", ttl=9), Queue(sim, "jobs")
    Consumer(sim, "worker", jobs, lambda _: mail.request())

    def buy():
        yield from cache.call(db.request)
        yield from jobs.publish("receipt")

    requests_at(sim, [0], buy)
    earlier = msgspec.structs.replace(sim.recording.facts, revision=0)
    assert tree(Recording.of(sim.recorder, earlier)) == [
        ("db", "web", 0, 1, "ok"),
        ("web", None, 0, 1, "ok"),
        ("mail", None, 1, 2, "ok"),
    ]


# -- A service of a user ---------------------------------------------------------------------------


@pytest.fixture
def saved(tmp_path, monkeypatch):
    """A saved run in which the proxy of the recipe in docs/extending.md becomes slow at 6 s."""
    page = (Path(__file__).parents[3] / "docs/extending.md").read_text(encoding="utf-8")
    recipe = page.partition("## How to add a service")[2]
    (tmp_path / "shop_proxy.py").write_text(recipe.split("```")[1].removeprefix("python"))
    monkeypatch.syspath_prepend(tmp_path)
    proxies = importlib.import_module("shop_proxy")
    sim = Simulation(seed=1)
    db, proxy = Backend(sim, "db", service_time=0.01), proxies.Proxy(sim, "edge")
    Workload(sim, "web", constant_rate(40), lambda: proxy.call(db.request))
    sim.call_in(6, lambda: setattr(proxy, "delay", 0.5))
    sim.run(until=10)
    return sim.recording.save(tmp_path / "run")


ANALYSES = """
import json, sys
from foundation_lab import Recording, analytics, lab
from foundation_lab.telemetry import catalogue
recording = Recording.load(sys.argv[1])
model = lab.learn(recording)
print(json.dumps({
    "has the classes": "shop.proxy.finished" in catalogue,
    "map": analytics.service_map(recording.calls).select("caller", "service").rows(),
    "cause": lab.investigate(recording).service,
    "learned": sorted(model.scenario().services),
    "modelled": sorted(set(lab.run(model).calls.filter(kind="server")["service"])),
}))
"""


def test_service_of_a_user_is_analysed_in_a_process_that_lacks_its_classes(saved):
    done = subprocess.run(
        [sys.executable, "-c", ANALYSES, saved], capture_output=True, text=True, check=True
    )
    assert json.loads(done.stdout) == {
        "has the classes": False,
        "map": [[None, "client:web"], ["client:web", "proxy:edge"], ["proxy:edge", "backend:db"]],
        "cause": "edge",
        "learned": ["db", "edge"],
        "modelled": ["db", "edge"],
    }


def test_stored_declaration_that_names_a_missing_field_is_refused(saved):
    path = saved / "manifest.json"
    manifest = json.loads(path.read_text())
    manifest["tables"]["shop.proxy.finished"]["call_part"]["fields"] = {"duration": "took"}
    path.write_text(json.dumps(manifest))
    with pytest.raises(InvalidRecording, match=r"shop\.proxy\.finished needs a field 'took'"):
        _ = Recording.load(saved).calls


def test_declaration_that_does_not_fit_its_event_is_refused_when_it_is_emitted():
    class Misnamed(Event, frozen=True):
        event_name: ClassVar[str] = "shop.lift.misnamed"
        call_part: ClassVar = CallKind("lift", "server").whole(fields={"duration": "took"})
        service_id: Label

    class Anonymous(Event, frozen=True):
        event_name: ClassVar[str] = "shop.lift.anonymous"
        call_part: ClassVar = CallKind("lift", "server").whole()
        duration: Seconds

    class Undeclared(Event, frozen=True):
        event_name: ClassVar[str] = "shop.lift.undeclared"
        call_part: ClassVar = CallKind("lift", "server")

    for event, message in (
        (Misnamed("a"), "needs a field 'took'"),
        (Anonymous(1.0), "does not identify the service"),
        (Undeclared(), "with a CallKind method"),
    ):
        with pytest.raises(TypeError, match=message):
            Simulation().telemetry.emit(event)


def test_unknown_role_outcome_or_column_is_refused_with_the_valid_ones():
    with pytest.raises(ValueError, match=r"role='serves' .* one of client, server"):
        CallKind("lift", "serves")
    with pytest.raises(ValueError, match=r"outcome='failed' .* one of ok, error"):
        CallKind("lift", "server").end("failed")
    with pytest.raises(ValueError, match=r"'took' in fields. Expected one of service"):
        CallKind("lift", "server").end(fields={"took": "duration"})
