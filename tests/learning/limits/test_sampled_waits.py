"""Workers from the waits that a sample of traces has recorded, on requests written by hand."""

import numpy as np
import pytest

from foundation_lab.learning.limits import sampled_waits
from foundation_lab.learning.limits.instances import Instances
from foundation_lab.learning.limits.sampled_waits import explain_delays, has_delays
from foundation_lab.learning.limits.sampling import count_siblings, mean_waits
from foundation_lab.learning.limits.visits import Visits
from foundation_lab.learning.limits.workers import InferredWorkers
from tests.learning.by_hand import MS, request, traces


def instances(requests, processes=None):
    return Instances([requests], 1, [requests], 1, processes)


@pytest.mark.parametrize(
    ("delay", "whole", "expected"),
    [(100, 1000, False), (101, 1000, True), (200, 4000, False), (201, 4000, True)],
)
def test_delays_matter_above_a_tenth_of_the_service_and_a_twentieth_of_all(delay, whole, expected):
    requests = [request(1000 * n, 1000 * n + 100) for n in range(9)]
    requests.append(request(9000, 9100, sent=9000 - delay))
    assert has_delays(instances(requests), [request(50, 50 + whole)]) is expected


def pairs(count):
    """Return requests of 100 ms to one worker; every second one waits 90 ms before its span."""
    found = []
    for start in range(1000, 1000 * (count + 1), 1000):
        found += [request(start, start + 100), request(start + 100, start + 200, sent=start + 10)]
    return traces(*found)


def test_waits_behind_other_requests_are_moved_before_the_spans():
    requests = pairs(20)
    requests[2].sent -= 9 * MS  # less than a tenth of the time of service
    found = explain_delays(instances(requests), 1)
    assert found.workers == InferredWorkers(1, 1, "estimated")
    assert [found.begins[each] / MS for each in requests[:4]] == [1000, 1100, 2000, 2100]
    assert [found.arrivals[each] / MS for each in requests[:4]] == [1000, 1010, 2000, 2010]


@pytest.mark.parametrize(("count", "is_queue"), [(6, False), (7, True)])
def test_queue_needs_three_and_a_half_standard_errors(count, is_queue):
    # Where delays and load agree in every request, n requests give the root of n.
    assert (explain_delays(instances(pairs(count)), 1) is not None) is is_queue


def test_waits_behind_the_same_trace_show_no_queue():
    requests = pairs(20)
    for number, each in enumerate(requests):
        each.trace, each.start = number // 2, each.start - number % 2  # they overlap by 1 ns
    assert explain_delays(instances(requests), 1) is None


def test_delays_without_other_requests_are_no_queue():
    requests = [request(1000 * n, 1000 * n + 100, sent=1000 * n - n % 2 * 90) for n in range(1, 41)]
    assert explain_delays(instances(traces(*requests)), 1) is None


@pytest.mark.parametrize(("overlap", "least"), [(9, 1), (11, 2)])
def test_spans_that_overlap_by_more_than_the_noise_need_more_workers(overlap, least):
    requests = pairs(20)
    requests[0].end = requests[0].received = (1100 + overlap) * MS
    assert explain_delays(instances(requests), 1).workers == InferredWorkers(
        least, least, "estimated"
    )


@pytest.mark.parametrize(("processes", "number"), [(None, 20), (1, 20), (2, 2), (3, 3)])
def test_processes_are_the_workers_if_they_can_bear_the_load(monkeypatch, processes, number):
    monkeypatch.setattr(sampled_waits, "_fewest_workers", lambda *_: 2)
    # During each wait, one recorded request is in service, which stands for twenty.
    assert explain_delays(instances(pairs(20), processes), 0.05).workers.number == number


@pytest.mark.parametrize(
    ("fewest", "sample_rate", "number"), [(3, 0.2, 3), (2, 0.2, 5), (1, 0.35, 3), (7, 0.2, 7)]
)
def test_count_of_workers_must_clearly_exceed_the_fewest(fewest, sample_rate, number):
    # Waits of 9 times of service are 10 observations. At 20 %, two standard errors are 1.8 for
    # two workers and 2.2 for three.
    waits = np.tile([0, 90 * MS], 10)
    assert sampled_waits._count_workers(Visits(pairs(10)), waits, sample_rate, fewest) == number


@pytest.mark.parametrize(
    ("sample_rate", "wait", "workers"), [(0.8, 5.6, 1), (0.8, 5.5, 2), (0.032, 1e6, 3)]
)
def test_fewest_workers_wait_no_longer_than_the_sample(sample_rate, wait, workers):
    # 100 requests in 100 s may be 80 by chance. At a rate of 1 a second, M/D/1 with 100 ms of
    # service waits 5.56 ms; at a rate of 25, the load is 2.5.
    starts = [*range(0, 99_000, 1000), 99_900]
    visits = Visits([request(5000 + each, 5100 + each) for each in starts])
    assert sampled_waits._fewest_workers(visits, np.full(100, wait * MS), sample_rate) == workers


@pytest.mark.parametrize(
    ("rate", "workers", "wait"), [(0.25, 1, 2), (0.5, 2, 2 / 3), (1, 3, 8 / 9), (9, 1, 194 / 3)]
)
def test_mean_waits_are_those_of_erlang_up_to_a_load_of_97_percent(rate, workers, wait):
    assert mean_waits(np.array([rate]), np.array([2.0]), workers) == pytest.approx([wait])


def test_siblings_are_the_requests_of_the_same_trace_that_have_not_ended():
    spans = [(0, 10, 1), (1, 5, 1), (2, 30, 2), (3, 5, 1), (5, 6, 1), (10, 11, 1)]
    requests = [request(start, end, trace=trace) for start, end, trace in spans]
    assert count_siblings(requests) == [0, 1, 0, 2, 1, 0]
