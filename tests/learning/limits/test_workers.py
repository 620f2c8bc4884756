"""Workers and waits, from queues that are computed here."""

import numpy as np
import pytest
from scipy.stats import norm

from foundation_lab.learning.limits import workers as module
from foundation_lab.learning.limits.instances import find_instances
from foundation_lab.learning.limits.visits import Visits, _best_likelihood, _neighbours, maximise
from foundation_lab.learning.limits.workers import InferredWorkers, unknown_queueing
from tests.learning.by_hand import (
    MS,
    random_queue,
    request,
    snapshot,
    traces,
)
from tests.learning.limits.queued import behind_a_queue, bursts, with_waits


def queueing_of(requests, **options):
    return module.find_queueing(find_instances(requests), **options)


def test_visits_count_the_earlier_requests_that_are_present():
    visits = Visits([request(0, 10), request(1, 3), request(2, 20), request(10, 11)])
    assert (visits.present.tolist(), visits.peak) == ([0, 1, 2, 1], 3)
    assert (visits.begins(1) / MS).tolist() == [0, 10, 10, 20]
    assert (visits.begins(2) / MS).tolist() == [0, 1, 3, 10]


@pytest.mark.parametrize(
    ("second", "least"),
    [
        (request(1, 5), 2),
        (request(1, 10), 1),
        (request(1, 15), 1),
        (request(1, 15, "api.get", request(9, 12, "db.get")), 2),
        (request(1, 5, outcome="timeout"), 1),
        (request(1, 5, "api.get", request(2, 3, "db.get"), outcome="error"), 2),
    ],
)
def test_sign_of_life_beside_another_request_proves_a_second_worker(second, least):
    assert Visits([request(0, 10), second]).least() == least


@pytest.mark.parametrize(("waits", "least"), [(498, 2), (499, 1)])
def test_one_in_500_waiting_requests_may_overtake(waits, least):
    queue = with_waits(bursts(waits, 2, 1))
    assert Visits([request(-20, -10), request(-19, -15), *queue]).least() == least


@pytest.mark.parametrize("best", [3, 4, 18, 19, 77, 999, 1000])
def test_search_finds_the_maximum_with_few_tries(best):
    tried = set()
    assert maximise(lambda n: tried.add(n) or -abs(n - best), 3, 1000) == best
    assert 3 <= min(tried) <= max(tried) <= 1000
    assert len(tried) < 60


@pytest.mark.parametrize("workers", [1, 3])
def test_waits_within_spans_give_the_workers_and_each_begin(workers):
    rows = random_queue(workers, 0.8, 300)
    requests = with_waits(rows)
    before = snapshot(requests)
    found = queueing_of(requests)
    assert found.workers == InferredWorkers(workers, workers, "observed")
    assert [found.begins[each] / MS for each in requests] == pytest.approx([r[1] for r in rows])
    assert (found.arrivals, snapshot(requests)) == ({}, before)


@pytest.mark.parametrize(
    ("evidence", "workers"),
    [
        (3.4, InferredWorkers(None, 1, "unknown")),
        (3.5, InferredWorkers(2, 1, "estimated")),
        (7.9, InferredWorkers(2, 1, "estimated")),
        (8, InferredWorkers(2, 2, "observed")),
    ],
)
def test_basis_follows_the_likelihood_ratio_against_no_queue(evidence, workers, monkeypatch):
    likelihoods = {1: 0, 2: 16 + evidence, 3: 16}
    monkeypatch.setattr(Visits, "likelihood", lambda _: likelihoods.get)
    assert queueing_of(with_waits(bursts(1, 3, 1))).workers == workers


def test_request_that_gave_up_in_the_queue_begins_at_its_end():
    gave_up = request(-9, -5, outcome="timeout")
    found = queueing_of([request(-100, 0), gave_up, *with_waits(bursts(20, 3, 1))])
    assert (found.workers.number, found.begins[gave_up]) == (1, -5 * MS)


def test_service_without_a_queue_gets_no_limit():
    requests = [request(0, 10), request(1, 5), request(2, 4), request(3, 30)]
    assert queueing_of(requests) == (InferredWorkers(None, 3, "unknown"), {}, {})
    assert unknown_queueing(find_instances(requests)).workers == InferredWorkers(None, 1, "unknown")


@pytest.mark.parametrize(
    ("when_full", "when_idle", "shows_a_limit"),
    [(8, 0, True), (7, 0, False), (10, 1, True), (9, 1, False)],
)
def test_rejections_at_the_peak_show_workers_without_a_queue(when_full, when_idle, shows_a_limit):
    times = [3] * when_full + [7] * when_idle
    rejected = [request(each, each, outcome="rejected") for each in times]
    found = queueing_of([request(0, 10), request(1, 5), *rejected]).workers
    assert found == (
        InferredWorkers(2, 2, "observed", 0)
        if shows_a_limit
        else InferredWorkers(None, 2, "unknown")
    )


def test_queue_limit_is_the_peak_without_the_workers():
    rejected = [request(10_000 * n + 50, 10_000 * n + 50, outcome="rejected") for n in range(8)]
    requests = traces(*with_waits(bursts(8, 5, 2)), *rejected)
    assert queueing_of(requests).workers == InferredWorkers(2, 2, "observed", 3)


def test_request_that_passes_on_a_rejection_had_a_worker():
    passed_on = request(1, 5, "api.get", request(2, 2, "db.get"), outcome="rejected")
    assert queueing_of([request(0, 10), passed_on]).workers.least == 2
    assert queueing_of([request(0, 1, outcome="rejected")]).workers == InferredWorkers(
        None, 1, "unknown"
    )


def instance(name, workers, first=0):
    rows = np.array(bursts(20, 6, workers)) + first
    return with_waits(rows.tolist(), instance=name)


def test_unequal_instances_become_one_server_and_each_keeps_its_waits():
    requests = traces(*instance("a", 2), *instance("b", 3, first=7))
    found = queueing_of(requests)
    assert found.workers == InferredWorkers(5, 5, "observed")
    assert [(each.end - found.begins[each]) / MS for each in requests] == [100] * 240


def test_instances_that_replace_each_other_are_not_summed():
    requests = traces(*instance("a", 2), *instance("b", 2, first=10**6))
    assert queueing_of(requests).workers.number == 2


def test_replica_without_a_queue_has_the_workers_of_the_others():
    idle = [request(1, 2, instance="b"), request(300_000, 300_001, instance="b")]
    found = queueing_of(traces(*instance("a", 2), *idle))
    assert found.workers == InferredWorkers(4, 4, "observed", replicas=2)
    others = [request(0, 1, instance=name) for name in "abcd"]
    assert queueing_of(others).workers == InferredWorkers(None, 4, "unknown", replicas=4)


def test_requests_that_only_their_callers_saw_do_not_count_beside_real_spans():
    unseen = request(1, 2, has_span=False)
    assert queueing_of([request(0, 10), unseen]).workers.least == 1
    assert queueing_of([request(0, 10, has_span=False), unseen]).workers.least == 2


@pytest.mark.parametrize("skew", [0, 500, -500])
def test_wait_before_a_span_is_found_whatever_the_clocks_say(skew):
    rows = random_queue(3, 0.6, 300)
    requests = behind_a_queue(rows, skew=skew, turnaround=1)
    found = queueing_of(requests)
    assert found.workers == InferredWorkers(3, 3, "observed")
    arrivals = [found.arrivals[each] / MS - 1000 - skew for each in requests]
    begins = [found.begins[each] / MS - 1000 - skew for each in requests]
    assert arrivals == pytest.approx([row[0] for row in rows], abs=1.01)
    assert begins == pytest.approx([row[1] for row in rows], abs=0.01)


def test_limit_of_an_entry_is_an_estimate_with_waits_of_the_right_mean():
    rows = random_queue(4, 0.65, 2000)
    requests = [request(begin, end) for _, begin, end in rows]
    found = queueing_of(requests)
    waits = [(found.begins[each] - found.arrivals[each]) / MS for each in requests]
    assert found.workers == InferredWorkers(4, 4, "estimated")
    assert np.mean(waits) == pytest.approx(np.mean([b - a for a, b, _ in rows]), rel=0.1)
    assert (np.diff([found.arrivals[each] for each in requests]) >= 0).all()


def forked(utilisation):
    """Return requests to three processes that take them from one queue."""
    requests, busy_until = [], [0, 0, 0]
    for _, begin, end in random_queue(3, utilisation, 600):
        process = int(np.argmin(busy_until))
        busy_until[process] = end
        requests.append(request(begin, end, instance="host", process=f"p{process}"))
    return requests


@pytest.mark.parametrize(
    ("utilisation", "workers"),
    [
        (0.7, InferredWorkers(3, 3, "observed")),
        (0.1, InferredWorkers(3, 3, "estimated")),
        (0.005, None),
    ],
)
def test_processes_that_serve_one_request_at_a_time_are_workers(utilisation, workers):
    found = queueing_of(forked(utilisation)).workers
    assert found == workers if workers else found.number is None


def test_few_slow_requests_of_an_idle_real_service_are_taken_for_a_pause_of_its_host():
    alone = [request(-1000 * n, -1000 * n + 100) for n in range(300, 0, -1)]
    requests = [*alone, *with_waits(bursts(10, 4, 2))]
    assert queueing_of(requests).workers.number == 2
    assert queueing_of(requests, is_noisy=True).workers.number is None


def test_kernel_weighs_the_other_values_by_their_distance():
    found = _neighbours(np.array([10.0, 10, 12, 14, 99]), width=2)
    near, far = np.exp(-0.5), np.exp(-2)
    assert found == pytest.approx([1 + near + far] * 2 + [3 * near, near + 2 * far, 0])


def test_likelihood_is_that_of_the_times_up_to_a_constant():
    logs = norm.ppf((np.arange(2000) + 0.5) / 2000, loc=15)
    exact = (norm.logpdf(logs, loc=15) - logs).mean()
    constant = np.log(2000 * np.sqrt(2 * np.pi))
    assert _best_likelihood(logs, 0.2) / 2000 == pytest.approx(exact + constant, abs=0.01)


def test_kernel_narrows_for_equal_times_and_lone_times_keep_a_density():
    assert _best_likelihood(np.array([3.0, 3]), 1) == pytest.approx(2 * (np.log(1e5 + 0.1) - 3))
    assert _best_likelihood(np.array([3.0, 30]), 2) == pytest.approx(2 * np.log(0.05) - 33)


@pytest.mark.parametrize("tick", [1, 0.1, 0.01, 0.001])
def test_likelihood_spreads_times_over_one_tick_of_their_clock(tick):
    lone = Visits([request(7 * tick, 7 * tick)]).likelihood()(1)
    assert lone == pytest.approx(np.log(0.1 / 0.3) - np.log(tick * MS))


def test_each_endpoint_has_its_own_kernel_and_failures_have_none():
    quick, slow = np.exp(10) - 1000, np.exp(30) - 1000  # in ns, before the dither of about 1 µs
    requests = [
        request(0.001, 0.001 + quick / MS),
        request(0.001, 0.001 + slow / MS),
        request(0.001, 1, "api.other", outcome="error"),
        request(0.001, 0.001 + slow / MS, "api.put"),
    ]
    width = 10 * 2**-0.2
    pair = 2 * np.log((np.exp(-0.5 * (18 / 8) ** 2) + 0.1) / width) - 40
    lone = np.log(0.1 / 0.3) - 30
    assert Visits(requests).likelihood()(4) == pytest.approx(pair + lone, abs=0.01)


def test_nanosecond_is_a_rounding_error():
    assert Visits([request(0, 10.000001), request(10, 20)]).peak == 1
    assert Visits([request(0, 10.000001), request(1, 10)]).least() == 1
