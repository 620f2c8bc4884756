"""Agents on a graph, and agents that lie."""

import networkx as nx
import numpy as np
import pytest

from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network
from foundation_lab.analytics import messages
from foundation_lab.errors import UnknownName


def team(sim, names, **options):
    network = Network(sim, **options)
    registry = AgentRegistry(sim, network=network)
    return network, registry, [registry.register(str(name)) for name in names]


def test_broadcast_reaches_the_neighbours_that_exist(sim):
    grid = nx.grid_2d_graph(3, 3)
    _, _, (corner, *_) = team(sim, [(0, 0), (0, 1), (1, 1)], graph=grid)
    assert [message.to for message in corner.broadcast("hello")] == ["(0, 1)"]


@pytest.mark.parametrize(
    "graph", [nx.DiGraph({"a": ["b"]}), nx.MultiDiGraph({"a": ["b", "b", "a"]}), {"a": {"b"}}]
)
def test_message_needs_an_edge_unless_an_end_is_outside_the_graph(sim, graph):
    network, _, _ = team(sim, "abx", graph=graph)
    network.partition([["a"], ["b"]])
    network.heal()
    for sender, to in ("ab", "ba", "bb", "bx", "xa"):
        network.send(sender, to, "hello")
    sim.run()
    assert messages(sim.recording)["reason"].to_list() == [None, "no_link", None, None, None]
    assert [network.neighbours(name) for name in "abx"] == [["b"], [], ["a", "b"]]
    network.rewire(None)
    assert network.neighbours("b") == ["a", "x"]


def test_liars_turn_a_vote_and_the_recording_has_the_truth(sim):
    network, registry, _ = team(sim, "abc")
    for name in "abc":
        network.lie(name, lambda _: "no")
    network.lie("a", None)
    vote = MajorityVote(
        "go?", ["yes", "no"], ballot=lambda agent: "no" if agent.name == "c" else "yes"
    )
    session = Coordinator(sim, registry).coordinate("abc", vote, timeout=5)
    sim.run()
    assert session.result == "no"
    votes = messages(sim.recording).filter(kind="vote")
    assert votes.select("body", "truth").rows() == [("yes", None), ("no", "yes"), ("no", None)]


def test_liar_can_tell_each_receiver_something_else(sim):
    network, _, (liar, *_) = team(sim, "abc")
    network.lie("a", lambda message: -message.body if message.to == "b" else message.body)
    assert [each.body.sum() for each in liar.broadcast("weights", np.ones(2))] == [-2, 2]
    assert sim.recording.frame(Network.MessageFalsified)["to"].to_list() == ["b"]


@pytest.mark.parametrize(
    ("mistake", "error", "text"),
    [
        (lambda network: network.rewire([("a", "b")]), TypeError, "NetworkX"),
        (lambda network: network.rewire({"a": "bela"}), TypeError, "adjacency dict"),
        (lambda network: network.rewire({1: [], "1": []}), ValueError, "Rename one"),
        (lambda network: network.neighbours("z"), UnknownName, "z"),
        (lambda network: network.lie("zoe", str), UnknownName, "zoe"),
        (lambda network: network.lie("a", "no"), TypeError, "lambda message: 'no'"),
    ],
)
def test_mistake_is_refused(sim, mistake, error, text):
    with pytest.raises(error, match=text):
        mistake(team(sim, "a")[0])


@pytest.mark.parametrize("most", [0, 1, 3, 50])
@pytest.mark.parametrize("count", [2, 5, 40])
@pytest.mark.parametrize("graph", [None, {1: [2, 3]}])
def test_sample_of_neighbours_is_that_of_their_list(sim, graph, count, most):
    network, registry, _ = team(sim, range(count), graph=graph)
    network.sample_neighbours("1", 1, sim.stream("earlier"))
    registry.unregister("0")
    Coordinator(sim, registry)
    stream, twin = sim.stream.new("luck"), sim.stream.new("luck")
    for address in network.addresses:
        neighbours = network.neighbours(address)
        assert {address, "0", "coordinator"}.isdisjoint(neighbours)
        expected = twin.sample(neighbours, min(most, len(neighbours)))
        assert network.sample_neighbours(address, most, stream) == expected
