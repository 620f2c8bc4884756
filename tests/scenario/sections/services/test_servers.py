"""`kind: server`: steps, names of endpoints, recursion, and results that theory predicts."""

import pytest

from foundation_lab import lab
from foundation_lab.errors import InvalidFile
from foundation_lab.scenario.checks.volume import volumes
from foundation_lab.scenario.load import load_scenario, scenario_warnings

ONCE = "arrivals: {kind: timestamps, seconds: [0]}"
LEAF = "leaf: {kind: server, workers: 9999, endpoints: {one: 1, two: 2, bad: [1, error_rate: 1]}}"


def server(steps, name="api", workers=9999):
    return f"{name}: {{kind: server, workers: {workers}, endpoints: {{get: {steps}}}}}"


def rate(per_second):
    return f"arrivals: {{kind: poisson, rate: {per_second}}}"


@pytest.fixture
def system(tmp_path):
    def write(*services, load=ONCE, horizon=100):
        path = tmp_path / "system.yaml"
        path.write_text(
            f"name: system\ndescription: A test.\nseed: 1\nhorizon: {horizon}\n"
            f"services: {{{', '.join((LEAF, *services))}}}\n"
            f"workloads: {{web: {{call: [api], {load}}}}}"
        )
        return path

    return write


@pytest.mark.parametrize(
    ("steps", "outcome", "seconds", "leaves"),
    [
        ("[0.5, leaf.one, 500ms, delay: 1]", "ok", 3, 1),
        ("{parallel: [leaf.two, [leaf.one, leaf.two]]}", "ok", 3, 3),
        ("{call: leaf.one, repeat: 3, fan_out: 2}", "ok", 3, 6),
        ("{choose: [{weight: 0, steps: leaf.one}, {steps: [leaf.two]}]}", "ok", 2, 1),
        ("{steps: [leaf.one, 1], chance: 0}", "ok", 0, 0),
        ("[leaf.bad, 5]", "error", 1, 1),
        ("[{call: leaf.bad, ignore_errors: true}, 5]", "ok", 6, 1),
        ("[{call: leaf.bad, background: true}, 0.5]", "ok", 0.5, 1),
    ],
)
def test_steps_take_their_time(system, steps, outcome, seconds, leaves):
    calls = lab.run(system(server(steps))).calls
    assert calls.filter(service="api")["outcome", "duration"].rows() == [(outcome, seconds)]
    assert len(calls.filter(service="leaf")) == leaves


def test_ignore_errors_does_not_ignore_the_time_limit_of_the_caller(system):
    inner = server("[{call: leaf.two, ignore_errors: true}, 5]", "inner")
    path = system(server("{call: [limit, inner]}"), inner, "limit: {kind: timeout, seconds: 1}")
    assert lab.run(path).calls["time"].max() == 1


@pytest.mark.parametrize(
    ("steps", "service"),
    [
        ("x.two", "{kind: load_balancer, hosts: [leaf]}"),
        ("x", "{kind: load_balancer, hosts: [leaf.two], health_check_interval: 9}"),
        ("x.b", "{kind: replica_set, backend: {kind: server, endpoints: {a: 1, b: leaf.two}}}"),
        ("{call: [x, leaf.bad]}", "{kind: fallback, ask: leaf.two}"),
        ("x", "{kind: queue}, y: {kind: consumer, queue: x, call: [leaf.two]}"),
    ],
)
def test_other_services_reach_endpoints(system, steps, service):
    calls = lab.run(system(server(steps), f"x: {service}")).calls
    assert len(calls.filter(operation="two", outcome="ok")) == 1


def test_deadline_of_a_request_is_passed_on(system):
    db = "db: {kind: backend, service_time: 1, discipline: deadline_aware}"
    recording = lab.run(system(server("[2, db]"), db, load=f"{ONCE}, deadline: 1"))
    assert recording.calls.filter(service="db")["outcome"].to_list() == ["rejected"]


@pytest.mark.parametrize(
    ("steps", "more", "message"),
    [
        ("[1, leaf.on]", "", r"get\[1\].*leaf.one"),
        ("leaf", "", "one of: leaf.one, leaf.two"),
        ("{call: [leaf.one, leaf.two]}", "", r"call\[0\].*cannot pass through"),
        ("{chance: 0.5}", "", "does nothing"),
        ("{work: 1, call: leaf.one}", "", "got work and call"),
        ("[{work: 1, chance: 2}]", "", r"get\[0\].chance: Expected at most 1"),
        ("{choose: [{weight: 0, steps: 1}]}", "", "All weights are 0"),
        ("b.get", server("api.get", "b"), r"recursion \(b.get -> api.get -> b.get\)"),
        ("{call: api, chance: 0.5, fan_out: 2}", "", "recursion"),
        ("x.get", "x: {kind: load_balancer, hosts: [api]}", "recursion"),
        ("x", "x: {kind: load_balancer, hosts: [api, leaf]}", "no endpoint in common"),
        ("1", "x: {kind: fallback, ask: leaf}", "several endpoints"),
        ("1", "x: {kind: supervisor, children: [leaf.one]}", "Use 'leaf'"),
        ("1", server(1, "leaf.one"), "is ambiguous"),
    ],
)
def test_mistakes_are_refused(system, steps, more, message):
    with pytest.raises(InvalidFile, match=message):
        load_scenario(system(server(steps), more))


def test_recursion_that_ends_may_be_deeper_than_the_stack(system):
    path = system(server("[0.0001, {call: api, chance: 0.999}]"), load=rate(0.05))
    assert lab.run(path).calls.filter(kind="client", outcome="ok")["duration"].max() > 0.1


def test_overload_of_a_callee_causes_a_warning(system):
    path = system(server("{call: db.get, repeat: 3}"), server(4, "db", 2), load=rate(1))
    (warning,) = scenario_warnings(load_scenario(path))
    assert warning.startswith("services.db.get: The load is 6 times its capacity")


def test_estimate_counts_fan_out_and_recursion(system):
    api = server("[{call: leaf.one, fan_out: 9}, {call: api, chance: 0.5}]")
    assert next(volumes(load_scenario(system(api, load=rate(1))))).number == 100 * 20
    closed = system(server("[1, leaf.two]"), load="kind: closed_loop, users: 4, think_time: 1")
    assert next(volumes(load_scenario(closed))).number == 100 * 2


@pytest.mark.parametrize("asked", [60, 200])
def test_fifty_workers_before_a_leaf_of_a_second_serve_fifty_a_second(system, asked):
    calls = lab.run(system(server("leaf.one", workers=50), load=rate(asked), horizon=20)).calls
    assert (calls.filter(service="api")["time"] > 10).sum() == 500


def test_tandem_of_queues_has_the_means_of_a_jackson_network(system):
    means = {"a": 0.5, "b": 0.25, "c": 0.4}
    queues = [server(f"{{work: {{kind: exponential, mean: {m}}}}}", n, 1) for n, m in means.items()]
    calls = lab.run(system(server("[a, b, c]"), *queues, load=rate(1), horizon=12_000)).calls
    for name, mean in means.items():
        expected = mean / (1 - mean)
        assert calls.filter(service=name)["duration"].mean() == pytest.approx(expected, rel=0.08)


def test_stratified_draws_have_their_exact_shares_in_a_random_order(system):
    work = "{work: {kind: quantiles, p50: 1, p90: 5}, chance: 0.5}"
    steps = (
        f"[{work}, {{choose: [{{weight: 3, steps: []}}, {{steps: leaf.one}}]}}, error_rate: 0.1]"
    )
    load = "arrivals: {kind: counts, counts: [400], interval: 1}"
    path = system(server(steps), load=load, horizon=10_000)
    served = lab.run(path, overrides=["services.api.stratify={get: 200}"]).frame("server.finished")
    api = served.filter(service_id="api")
    assert (len(served) - len(api), len(api.filter(outcome="error"))) == (100, 40)
    assert [(api["work"] > limit).sum() for limit in (0, 1, 5)] == [200, 100, 20]
    with pytest.raises(InvalidFile, match="in 'stratify'"):
        load_scenario(path, overrides=["services.api.stratify={put: 200}"])
