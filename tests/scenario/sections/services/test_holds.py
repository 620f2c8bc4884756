"""The step that holds a connection or a lock across other steps."""

import json

import polars as pl
import pytest

from foundation_lab import lab
from foundation_lab.errors import InvalidFile
from foundation_lab.scenario.load import load_scenario, scenario_warnings

POOL = "{kind: connection_manager, size: 1, checkout_timeout: null}"
TWO = "{kind: timestamps, seconds: [0, 0]}"


@pytest.fixture
def system(tmp_path):
    def write(steps, *, pool=POOL, keys="", arrivals=TWO, call="api", more="", api=None):
        server = f"{{kind: server, workers: null, {keys} endpoints: {{get: {steps}}}}}"
        path = tmp_path / "system.yaml"
        path.write_text(
            "name: system\ndescription: A test.\nseed: 1\nhorizon: 100\nservices:\n"
            f"  api: {api.replace('SERVER', server) if api else server}\n"
            f"  pool: {pool}\n"
            "  limit: {kind: timeout, seconds: 2}\n"
            "  db: {kind: server, workers: null, endpoints: {select: 1}}\n"
            f"workloads: {{web: {{call: [{call}], arrivals: {arrivals}}}}}\n{more}"
        )
        return path

    return write


def ends(path, **options):
    return lab.run(path, **options).frame("request.finished")["time"].to_list()


@pytest.mark.parametrize(
    "pool",
    [
        POOL,
        "{kind: bulkhead, max_concurrent: 1, max_wait: null}",
        "{kind: resource_manager, limits: {row: 1}}",
    ],
)
def test_a_place_is_held_during_the_inner_steps_only(system, pool):
    assert ends(system("[5, {hold: pool, steps: [db, 2, db]}, 7]", pool=pool)) == [16, 20]


@pytest.mark.parametrize(
    ("steps", "expected"),
    [
        ("{hold: pool, steps: 1, repeat: 2}", [3, 4]),
        ("{hold: pool, steps: 1, handover: 500ms}", [1, 2.5]),
        ("{hold: pool, steps: 1, fan_out: 2}", [2, 4]),
        ("{hold: pool, steps: {parallel: [1, 2]}}", [2, 4]),
        ("{hold: pool, steps: [1, error_rate: 1, 5]}", [1, 2]),
        ("[{hold: pool, steps: [1, error_rate: 1], ignore_errors: true}, 5]", [6, 7]),
    ],
)
def test_a_hold_combines_with_other_keys(system, steps, expected):
    assert ends(system(steps)) == expected


def test_a_time_limit_releases_the_place(system):
    arrivals = "{kind: timestamps, seconds: [0, 0.5, 3]}"
    recording = lab.run(system("{hold: pool, steps: 9}", call="limit, api", arrivals=arrivals))
    released = recording.frame("connection.connection_released").select("time", "duration")
    assert released.rows() == [(2, 2), (2.5, 0.5), (5, 2)]


def test_an_outage_releases_the_place(system):
    arrivals = "{kind: timestamps, seconds: [0, 0, 3]}"
    outage = "faults: [{kind: outage, service: api, start: 1, duration: 1}]"
    assert ends(system("{hold: pool, steps: 9}", arrivals=arrivals, more=outage)) == [1, 1, 12]


def test_work_within_a_hold_is_slowed_with_its_server(system):
    slow = "faults: [{kind: slow_down, service: api, factor: 3, start: 0}]"
    assert ends(system("{hold: pool, steps: [2, db]}", more=slow)) == [7, 14]


@pytest.mark.parametrize(("keys", "expected"), [("", [1, 2]), ("pools: {pool: 1},", [1, 1])])
def test_replicas_share_a_service_but_have_their_own_pools(system, keys, expected):
    replicas = "{kind: replica_set, replicas: 2, backend: SERVER}"
    assert ends(system("{hold: pool, steps: 1}", keys=keys, api=replicas)) == expected


def test_an_own_pool_has_its_size(system):
    three = "{kind: timestamps, seconds: [0, 0, 0]}"
    assert ends(system("{hold: own, steps: 1}", keys="pools: {own: 2},", arrivals=three)) == [
        1,
        1,
        2,
    ]


def recorded(folder, held):
    steps = json.dumps([{"hold": held, "steps": [2.0, {"call": "db", "rows": []}]}, 7.0])
    table = pl.DataFrame({"endpoint": ["api.get"], "arrival": [0.0], "steps": [steps]})
    table.write_parquet(folder / "requests.parquet")
    return "{recorded: {file: requests.parquet, endpoint: api.get, calls: {db: db}}}"


def test_recorded_requests_hold_a_place(system, tmp_path):
    assert ends(system(recorded(tmp_path, "pool"))) == [10, 13]


def test_a_recorded_hold_of_a_missing_pool_is_refused(system, tmp_path):
    with pytest.raises(InvalidFile, match=r"pool or lock 'pol'.*pool"):
        load_scenario(system(recorded(tmp_path, "pol")))


@pytest.mark.parametrize(
    ("steps", "message"),
    [
        ("{hold: pol, steps: 1}", r"pool or lock 'pol'.*pool"),
        ("{hold: limit, steps: 1}", "'limit', which is a timeout.*connection_manager"),
        ("{steps: 1, handover: 1}", "Add 'hold'"),
        ("{hold: pool, call: db}", "steps to run while 'pool' is held"),
    ],
)
def test_an_invalid_hold_is_refused(system, steps, message):
    with pytest.raises(InvalidFile, match=message):
        load_scenario(system(steps))


def test_the_wait_for_a_pool_is_that_of_erlang_c(system):
    path = system(
        "[3, {hold: own, steps: {work: {kind: exponential, mean: 1}}}]",
        keys="pools: {own: 3},",
        arrivals="{kind: poisson, rate: 2}",
    )
    waits = lab.run(path, until=15_000).frame("connection.connection_acquired")["duration"]
    chance_of_waiting = 4 / 9  # for 3 places and an offered load of 2
    assert (waits > 0).mean() == pytest.approx(chance_of_waiting, rel=0.05)
    assert waits.mean() == pytest.approx(chance_of_waiting / (3 - 2), rel=0.1)


@pytest.mark.parametrize(("keys", "times"), [("cores: 2,", "5"), ("serial: 0.4,", "4")])
def test_more_load_than_the_cores_can_serve_is_warned_of(system, keys, times):
    scenario = load_scenario(system("1", keys=keys, arrivals="{kind: poisson, rate: 10}"))
    (warning,) = scenario_warnings(scenario)
    assert f"load is {times} times its capacity" in warning


def test_a_loss_of_unlimited_workers_is_warned_of(system):
    loss = "faults: [{kind: capacity_loss, service: api, share: 0.5, start: 0}]"
    (warning,) = scenario_warnings(load_scenario(system("1", more=loss)))
    assert "has no effect, because 'api' has unlimited workers" in warning
