"""Replicas, processes and the balancer, on requests written by hand."""

import uuid

import numpy as np
import pytest

from foundation_lab.learning.limits.instances import chain_queues, find_instances, infer_algorithm
from tests.learning.by_hand import MS, request

RANDOM = [str(uuid.UUID(int=n)) for n in range(4)]


def in_turn(places, length):
    """Return a request every 10 ms, at each pair of host and process in turn."""
    return [
        request(10 * n, 10 * n + length, instance=host, process=process)
        for n, (host, process) in enumerate(places * 30)
    ]


@pytest.mark.parametrize(
    ("places", "length", "queues", "replicas", "processes"),
    [
        ([("a", None), ("b", None)], 15, 2, 2, None),
        ([("a", "1"), ("a", "2")], 15, 1, 1, 2),
        ([("a", "1"), ("a", "2")], 25, 2, 2, None),  # each has several requests at once
        ([(None, "1"), (None, "2")], 15, 2, 2, None),
        ([(None, RANDOM[0]), (None, RANDOM[1])], 15, 1, 1, 2),
        (list(zip("aabb", RANDOM, strict=True)), 15, 2, 2, 2),
        (list(zip("aabb", RANDOM, strict=True)), 45, 4, 2, None),
    ],
)
def test_hosts_and_processes_are_replicas_or_workers(places, length, queues, replicas, processes):
    found = find_instances(in_turn(places, length))
    assert (found.concurrent, found.replicas, found.processes) == (queues, replicas, processes)


def test_overlap_during_a_deployment_is_not_a_further_replica():
    old = [request(n, n + 1, instance="old") for n in range(0, 104, 2)]
    new = [request(n, n + 1, instance="new") for n in range(99, 200, 2)]
    assert find_instances(sorted(old + new, key=lambda each: each.start)).replicas == 1


def test_queues_are_laid_end_to_end_by_whole_seconds():
    queues = [[request(0, 2500)], [request(100, 200)], [request(9000, 9001)]]
    assert (chain_queues(queues)[1] / MS).tolist() == [0, 3000, -5000]


@pytest.mark.parametrize("algorithm", ["round_robin", "random", "least_loaded"])
def test_algorithm_of_the_balancer_is_recognised(algorithm):
    random = np.random.default_rng(1)
    queues = [[], [], []]
    for number, start in enumerate(random.exponential(30, 300).cumsum().tolist()):
        loads = [sum(each.end > start * MS for each in queue[-9:]) for queue in queues]
        choices = {
            "round_robin": number % 3,
            "random": random.integers(3),
            "least_loaded": np.argmin(loads + random.random(3)),
        }
        queues[choices[algorithm]].append(request(start, start + random.exponential(100)))
    assert infer_algorithm(queues) == algorithm
