"""The section `what_if`, on a scenario that is written out and on recorded requests."""

import json

import pytest

from foundation_lab import lab
from foundation_lab.errors import InvalidFile
from foundation_lab.scenario.build import build
from foundation_lab.scenario.load import scenario_of
from foundation_lab.scenario.yaml.document import read_yaml
from tests.scenario.sections.what_if.shop import SHOP, shop


def finished(scenario, client):
    return lab.run(scenario).frame("request.finished").filter(client=client)


def test_load_multiplies_every_workload():
    counts = [len(finished(shop("what_if.load=4"), each)) for each in ("readers", "writers")]
    assert counts == pytest.approx([40, 80], abs=1)


def test_factors_of_one_leave_the_scenario_as_it_is():
    assert shop("what_if.load=1", "what_if.slower.db=1", "what_if.time_limit.db=null") == shop()


def test_slower_service_adds_to_the_faults_of_the_file():
    fault = "faults=[{kind: slow_down, service: web, factor: 2, start: 0}]"
    durations = finished(shop(fault, "what_if.slower.db=3"), "readers")["duration"]
    assert durations.max() == pytest.approx(0.32)


def test_scenario_that_was_not_loaded_has_its_what_ifs_too():
    sim = build(scenario_of(read_yaml(SHOP + "what_if: {slower: {db: 3}}")))
    sim.run(until=3)
    assert sim.recording.frame("request.finished")["duration"].max() == pytest.approx(0.6)


@pytest.mark.parametrize(
    ("target", "read", "write"), [("db", 0.09, 0.08), ("db.write", 0.11, 0.08), ("web", 0.08, 0.08)]
)
def test_time_limit_ends_the_calls_of_endpoints_and_workloads(target, read, write):
    scenario = shop(f"what_if.time_limit.{target}=80ms")
    longest = [finished(scenario, each)["duration"].max() for each in ("readers", "writers")]
    assert longest == pytest.approx([read, write])


@pytest.mark.parametrize(("call", "outcome"), [("retry, limit", "ok"), ("limit, retry", "timeout")])
def test_time_limit_replaces_only_that_of_an_attempt(call, outcome):
    scenario = shop(f"workloads.readers.call=[{call}, web.get]", "what_if.time_limit.web=1s")
    assert set(finished(scenario, "readers")["outcome"]) == {outcome}


@pytest.mark.parametrize(
    ("first", "second"),
    [
        ("what_if.load=2", "what_if.load=3"),
        ("what_if.slower.db=2", "what_if.slower.db=1"),
        ("what_if.time_limit.db=80ms", "what_if.time_limit.db=null"),
        ("what_if.load=2", "what_if.slower.db=3"),
    ],
)
def test_replayed_what_if_acts_as_on_the_file(first, second):
    other = "services.db.endpoints.read=50ms"
    replayed = lab.run(lab.run(lab.run(shop(first), until=3), overrides=other), overrides=second)
    assert replayed.digest == lab.run(shop(first, other, second), until=3).digest


def test_what_if_of_a_saved_run_and_of_a_sweep_is_replaced(tmp_path):
    saved = lab.run(shop("what_if.load=2")).save(tmp_path / "run")
    results = lab.sweep(saved, {"what_if.load": [3]}, seeds=1, workers=0)
    assert results.recording(0).digest == lab.run(shop("what_if.load=3")).digest
    assert (
        lab.run(results.recording(0), overrides="what_if.load=1").digest == lab.run(shop()).digest
    )


def test_replay_can_change_the_fault_that_a_what_if_added():
    replayed = lab.run(lab.run(shop("what_if.slower.db=2")), overrides="faults[0].factor=3")
    assert replayed.digest == lab.run(shop("what_if.slower.db=3")).digest


def test_edit_of_a_loaded_scenario_is_not_undone_with_its_what_if():
    edited = shop("what_if.load=2").model_copy(update={"faults": []})
    assert lab.run(edited, overrides="seed=1").digest == lab.run(shop()).digest


def test_what_ifs_are_swept_and_found(tmp_path):
    (path := tmp_path / "shop.yaml").write_text(SHOP)
    results = lab.sweep(path, {"what_if.slower.db": [1, 2]}, seeds=1, workers=0)
    assert results.frame["max"].to_list() == pytest.approx([0.2, 0.4], rel=0.02)
    found = lab.find(
        path, "what_if.time_limit.db", [0.15, 0.25], "success", at_least=0.7, workers=0
    )
    assert found.value == 0.25


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        (
            "what_if.slower.dbs=2",
            "what_if.slower.dbs: Unknown service 'dbs'. Did you mean 'db'",
        ),
        ("what_if.slower.retry=2", "what_if.slower.retry: .*slow"),
        ("what_if.time_limit.limit=2", "consumer calls 'limit'"),
        ("what_if.hit_ratio.db=0.5", "--form exact, or edit `chance`"),
        ("what_if.hit_ratio.db=50", "what_if.hit_ratio.db: .*1"),
        ("what_if.slow.db=2", "Did you mean 'slower'"),
    ],
)
def test_setting_that_cannot_act_is_refused(change, reason):
    with pytest.raises(InvalidFile, match=reason):
        shop(change)


# -- Recorded requests -----------------------------------------------------------------------------


def edited(change, *requests):
    """Return the steps of some requests to web after a change; a text stands for a call."""

    def written(step):
        if isinstance(step, list):
            return {"hold": "pool", "steps": list(map(written, step))}
        if isinstance(step, tuple):
            return {"parallel": [[written(each)] for each in step]}
        return {"call": step, "rows": [0]} if isinstance(step, str) else step

    def read(step):
        if isinstance(step, float) or "delay" in step:
            return step
        if "parallel" in step:
            return tuple(read(each) for branch in step["parallel"] for each in branch)
        return step.get("call") or list(map(read, step.get("steps", [])))

    targets = ["db.read", "db.write", "redis.get", "redis.set", "auth"]
    recorded = {
        "endpoint": "web.get",
        "calls": dict(zip(targets, targets, strict=True)),
        "requests": json.dumps([[True, list(map(written, each))] for each in requests]),
    }
    scenario = shop(
        "services.redis={kind: server, endpoints: {get: 1ms, set: 1ms}}",
        "services.auth={kind: backend, service_time: 1ms}",
        "services.web.pools={pool: 1}",
        f"services.web.endpoints.get={json.dumps({'recorded': recorded})}",
        change,
    )
    after = json.loads(scenario.services["web"].endpoints["get"].recorded.requests)
    return [list(map(read, steps)) for _, steps in after]


HIT, MISS = ["redis.get", 0.5], ["redis.get", 0.1, "db.read", "redis.set", 0.5]


@pytest.mark.parametrize("hits", [0, 4, 7, 9, 10])
def test_hit_ratio_changes_as_few_requests_as_possible(hits):
    before = [HIT] * 7 + [MISS] * 3
    after = edited(f"what_if.hit_ratio.redis={hits / 10}", *before)
    assert (after.count(HIT), after.count(MISS)) == (hits, 10 - hits)
    assert sum(map(list.__ne__, before, after)) == abs(hits - 7)


@pytest.mark.parametrize(
    ("name", "hit", "miss"),
    [
        ("redis", ["redis.get", "db.read"], ["redis.get", "db.read", "redis.set", "db.read"]),
        ("redis", ["redis.get", "auth"], ["redis.get", "db.read", "db.write", "auth"]),
        ("redis", ["redis.get", "auth"], ["redis.get", "auth", "db.read", "redis.set"]),
        ("redis", [["redis.get"], 0.5], [["redis.get"], "db.read", ["redis.set"], 0.5]),
        ("redis", [["auth", "redis.get"]], [["auth", "redis.get", "db.read"]]),
        ("web", [0.1, "auth", 0.5], [0.1, "auth", "db.read", 0.5]),
        ("web.get", [0.1, "auth"], [0.1, "db.read", "auth"]),
    ],
)
def test_miss_that_becomes_a_hit_loses_only_its_refill(name, hit, miss):
    assert edited(f"what_if.hit_ratio.{name}=1", hit, miss) == [hit, hit]


def test_write_shows_a_miss_better_than_a_more_frequent_call():
    after = edited("what_if.hit_ratio.redis=1", [*HIT, "auth"], [*HIT, "auth"], HIT, MISS)
    assert after == [[*HIT, "auth"], [*HIT, "auth"], HIT, HIT]


def test_each_lookup_of_a_request_is_a_hit_or_a_miss():
    assert edited("what_if.hit_ratio.redis=0", HIT + MISS + HIT) == [MISS * 3]


def test_loop_loses_its_later_calls_with_their_network_and_holds():
    turn = [{"delay": 0.1}, "db.read", 0.2]
    loops = [turn * 3 + ["db.write"], [["db.read", 0.1]] * 3, [("db.read",) * 3]]
    assert edited("what_if.max_calls.db=2", *loops) == [
        [*turn, *turn, 0.2, "db.write"],
        [["db.read", 0.1]] * 2,
        [("db.read",) * 2],
    ]


@pytest.mark.parametrize(
    ("change", "requests", "reason"),
    [
        ("max_calls.db=1", [HIT, MISS], "in a loop"),
        ("hit_ratio.redis=0.5", [HIT, HIT], "identify cache hits and misses"),
        ("hit_ratio.web=0.5", [["auth"], [("auth", "db.read")]], "shares a step"),
    ],
)
def test_edit_that_the_requests_do_not_allow_is_refused(change, requests, reason):
    with pytest.raises(InvalidFile, match=reason):
        edited(f"what_if.{change}", *requests)


@pytest.mark.parametrize(("per_replica", "longest"), [("true", 0.1), ("false", 0.2)])
def test_replicas_share_a_pool_unless_it_is_per_replica(per_replica, longest):
    scenario = shop(
        f"services.pool={{kind: connection_manager, size: 1, per_replica: {per_replica}}}",
        "services.web.endpoints.get={hold: pool, steps: db.read}",
        "services.web.replicas=2",
        "workloads={readers: {arrivals: {kind: timestamps, seconds: [1, 1]}, call: [web.get]}}",
    )
    assert finished(scenario, "readers")["duration"].max() == pytest.approx(longest)
