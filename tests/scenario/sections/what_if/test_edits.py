"""What the section `what_if` writes into a scenario and into recorded requests, without a run."""

import pytest

from foundation_lab.errors import InvalidFile
from foundation_lab.scenario.recorded import Action, RecordedRequest
from foundation_lab.scenario.sections.what_if.recorded_calls import with_hit_ratio, with_max_calls
from tests.scenario.sections.what_if.shop import shop


def test_load_below_one_is_a_step_of_each_workload_from_the_start():
    scenario = shop("what_if.load=0.5", "what_if.slower.db=0.25")
    faults = scenario.model_dump(mode="json")["faults"]
    assert [
        (each["kind"], each.get("workload") or each["service"], each["factor"], each["start"])
        for each in faults
    ] == [
        ("load_step", "readers", 0.5, 0),
        ("load_step", "writers", 0.5, 0),
        ("slow_down", "db", 0.25, 0),
    ]
    assert scenario.what_if is None


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ("web.get", "web_get_time_limit, web.get"),
        ("limit, web.get", "web_get_time_limit, web.get"),
        ("limit, retry, web.get", "limit, retry, web_get_time_limit, web.get"),
        ("limit, hedge, web.get", "limit, hedge, web_get_time_limit, web.get"),
        ("limit, pool, web.get", "web_get_time_limit, pool, web.get"),
        ("outer, limit, web.get", "outer, web_get_time_limit, web.get"),
    ],
)
def test_time_limit_takes_the_place_of_the_innermost_one_of_an_attempt(before, after):
    scenario = shop(
        "services.outer={kind: timeout, seconds: 9}",
        "services.hedge={kind: hedge, delay: 1}",
        "services.pool={kind: connection_manager, size: 1}",
        f"workloads.readers.call=[{before}]",
        "what_if.time_limit={web.get: 2}",
    )
    assert ", ".join(scenario.workloads["readers"].call) == after
    assert list(scenario.workloads["writers"].call) == ["web.put"]
    assert scenario.services["web_get_time_limit"].seconds == 2
    assert scenario.services["limit"].seconds == 0.05


def test_time_limit_reaches_a_consumer_and_leaves_a_service_of_its_name_alone():
    scenario = shop(
        "services.jobs={kind: queue}",
        "services.worker={kind: consumer, queue: jobs, call: [db.read]}",
        "services.db_time_limit={kind: timeout, seconds: 7}",
        "what_if.time_limit.db=2",
    )
    assert list(scenario.services["worker"].call) == ["db_time_limit_", "db.read"]
    assert [scenario.services[f"db_time_limit{end}"].seconds for end in ("", "_")] == [7, 2]


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        (["workloads={}", "what_if.load=2"], "what_if.load: The scenario has no workloads"),
        (["what_if.slower.dbs=1"], "Unknown service 'dbs'"),
        (["what_if.time_limit.dbs=null"], "Unknown service or endpoint 'dbs'"),
        (["what_if.time_limit.retry=null"], "consumer calls 'retry'"),
        (["what_if.max_calls.dbs=1"], "Unknown service or endpoint 'dbs'"),
        (["what_if.max_calls.db=1"], "or edit `repeat`"),
        (
            ["services.front={kind: cache, ttl: 5}", "what_if.hit_ratio.front=0.5"],
            (
                "Cannot set the hit ratio of 'front', because it depends on the request keys. "
                "Change its ttl instead."
            ),
        ),
    ],
)
def test_refusal_names_its_own_reason(changes, reason):
    with pytest.raises(InvalidFile, match=reason):
        shop(*changes)


# -- Recorded requests -----------------------------------------------------------------------------

GET, SET, READ, WRITE, AUTH = (
    Action(call=name) for name in ("redis.get", "redis.set", "db.read", "db.write", "auth")
)


def requests(*steps):
    return [RecordedRequest(is_from_outside=True, steps=tuple(each)) for each in steps]


def hold(*steps):
    return Action(hold="pool", steps=steps)


def test_only_endpoints_with_a_longer_loop_are_changed():
    endpoints = {"web.long": requests([READ] * 3, [READ]), "web.short": requests([READ] * 2)}
    assert with_max_calls(endpoints, "db", 2) == {"web.long": requests([READ] * 2, [READ])}


def test_limit_above_the_longest_loop_of_any_endpoint_changes_nothing():
    endpoints = {"web.loop": requests([READ] * 2), "web.plain": requests([AUTH])}
    assert with_max_calls(endpoints, "db", 2) == {}


@pytest.mark.parametrize(
    ("most", "before", "after"),
    [
        (0, [READ, 0.5], [0.5]),
        (0, [AUTH, READ], [AUTH]),
        (0, [Action(call="db2.read"), READ], [Action(call="db2.read")]),
        (0, [hold(0.5), hold(0.5, READ), hold(AUTH, READ)], [hold(0.5), hold(AUTH)]),
        (1, [READ, WRITE, READ, WRITE], [READ, WRITE]),
        (1, [Action(delay=1), READ, Action(delay=2), READ], [Action(delay=1), READ]),
        (1, [READ, Action(parallel=((READ, 0.5),))], [READ, Action(parallel=((0.5,),))]),
    ],
)
def test_shorter_loop_keeps_all_other_steps(most, before, after):
    assert with_max_calls({"web.get": requests(before)}, "db", most) == {"web.get": requests(after)}


def test_loop_of_another_service_does_not_count():
    with pytest.raises(ValueError, match="calls 'db' in a loop"):
        with_max_calls({"web.get": requests([AUTH, AUTH, READ, WRITE])}, "db", 1)


@pytest.mark.parametrize(
    ("ratio", "misses"), [(0.84, [5, 9]), (0.74, [5, 8, 9]), (0.56, [4, 5, 8, 9])]
)
def test_hits_become_misses_in_a_fixed_order(ratio, misses):
    # By their SHA-256, the digits have the order 9, 8, 4, 3, 0, 1, 7, 2, 6, 5.
    before = requests(*([GET, READ, SET] if number == 5 else [GET] for number in range(10)))
    after = with_hit_ratio({"web.get": before}, "redis", ratio)["web.get"]
    assert [number for number, each in enumerate(after) if SET in each.steps] == misses


def test_misses_keep_their_refills_and_lend_them_in_turn():
    quick, slow = [GET, 0.1, SET], [GET, 0.9, SET]
    before = {"web.get": requests([GET], slow, [GET], quick, [GET]), "web.put": requests([GET])}
    assert with_hit_ratio(before, "redis", 0) == {
        "web.get": requests(slow, slow, quick, quick, slow)
    }


@pytest.mark.parametrize(
    ("name", "before", "after"),
    [
        pytest.param(
            "redis", [[GET], [GET, SET, 0.1, SET, 0.5]], [[GET], [GET, 0.5]], id="last write"
        ),
        pytest.param(
            "redis",
            [[GET, AUTH], [GET], [GET, AUTH, SET]],
            [[GET, AUTH], [GET], [GET]],
            id="call of only some hits",
        ),
        pytest.param(
            "redis",
            [[GET, READ], [GET, READ, READ, SET]],
            [[GET, READ], [GET, READ]],
            id="one call more than a hit",
        ),
        pytest.param(
            "redis", [[SET], [GET], [GET, READ, SET]], [[SET], [GET], [GET]], id="usual lookup"
        ),
        pytest.param(
            "redis",
            [[AUTH], [AUTH], [AUTH], [0.1, GET], [0.2, GET, SET]],
            [[AUTH], [AUTH], [AUTH], [0.1, GET], [0.2, GET]],
            id="most requests without a lookup",
        ),
        pytest.param(
            "redis.get",
            [[GET, AUTH], [GET, AUTH], [GET, SET]],
            [[GET, AUTH], [GET, AUTH], [GET]],
            id="named lookup",
        ),
        pytest.param("web", [[0.5], [0.1, READ, 0.2]], [[0.5], [0.1, 0.2]], id="no spans"),
    ],
)
def test_refill_is_told_from_the_other_steps(name, before, after):
    endpoints = {"web.get": requests(*before), "redis.get": requests([0.001])}
    assert with_hit_ratio(endpoints, name, 1) == {"web.get": requests(*after)}


def test_request_without_calls_borrows_its_refill_before_its_own_work():
    after = with_hit_ratio({"web.get": requests([0.5, 0.25], [0.1, READ])}, "web", 0)
    assert after == {"web.get": requests([READ, 0.5, 0.25], [0.1, READ])}
