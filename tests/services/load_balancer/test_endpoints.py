"""Requests to the endpoints of servers behind a load balancer."""

import pytest

from foundation_lab import Crash, LoadBalancer, ReplicaSet, Server, Simulation, inject
from foundation_lab.errors import UnknownName


def server(sim, name):
    api = Server(sim, name)
    for endpoint in ("order", "menu"):
        api.endpoint(lambda call, endpoint=endpoint: (name, endpoint, call.key), endpoint)
    return api


def balancer(sim, name="api"):
    return LoadBalancer(sim, name, [server(sim, f"{name}-{number}") for number in range(2)])


def results(sim, *calls):
    processes = [sim.process(call) for call in calls]
    sim.run(until=1)
    return [process.value for process in processes]


def test_function_of_an_endpoint_goes_through_the_balancer_and_passes_on_a_key():
    sim = Simulation(seed=1)
    order = balancer(sim).endpoint("order")
    assert results(sim, order(), order("menu")) == [
        ("api-0", "order", None),
        ("api-1", "order", "menu"),
    ]


def test_replica_set_offers_the_endpoints_of_its_replicas():
    sim = Simulation(seed=1)
    menu = ReplicaSet(sim, "api", lambda name: server(sim, name), replicas=2).endpoint("menu")
    sim.run(until=0.5)
    assert [endpoint for _, endpoint, _ in results(sim, menu(), menu())] == ["menu", "menu"]


def test_endpoint_of_a_balancer_can_be_a_host_with_its_name_and_health():
    sim = Simulation(seed=1)
    east, west = balancer(sim, "east"), balancer(sim, "west")
    hosts = [east.endpoint("order"), west.endpoint("order")]
    zones = LoadBalancer(sim, "zones", hosts, health_check_interval=1)
    inject(sim, east, Crash(start=0))
    sim.run(until=5)
    assert zones.in_rotation() == ["west.order"]


def test_misspelt_endpoint_is_refused_at_once():
    with pytest.raises(UnknownName, match=r"'oder'.*'order'"):
        balancer(Simulation()).endpoint("oder")


def test_endpoint_may_be_added_to_the_servers_later():
    sim = Simulation(seed=1)
    host = Server(sim, "host")
    order = LoadBalancer(sim, "api", [host]).endpoint("order")
    host.endpoint(lambda _call: "taken", "order")
    assert results(sim, order()) == ["taken"]


def test_use_as_a_decorator_names_the_remedy():
    with pytest.raises(TypeError, match=r"use @server\.endpoint on each host"):
        balancer(Simulation()).endpoint(lambda _call: None)


def test_endpoint_in_the_place_of_the_key_names_the_remedy():
    sim = Simulation(seed=1)
    with pytest.raises(ValueError, match=r"routing key.* request\(endpoint='order'\)"):
        results(sim, balancer(sim).request("order"))
