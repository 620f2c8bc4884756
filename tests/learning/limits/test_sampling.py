"""Waits in sampled traces, against the formulas of M/M/c and queues that are computed here."""

from math import comb, factorial

import numpy as np
import pytest

from foundation_lab.learning.limits import sampling
from foundation_lab.learning.limits.instances import find_instances
from foundation_lab.learning.limits.visits import Visits
from foundation_lab.learning.limits.workers import InferredWorkers
from tests.learning.by_hand import MS, random_queue, request, snapshot, traces


def starts(requests):
    return np.array([each.start for each in requests])


def sample_of(requests, sample_rate):
    return sampling._Sample(requests, Visits(requests), sample_rate, starts(requests))


def sampled_queueing(requests, sample_rate, arrivals):
    return sampling.estimate_queueing(find_instances(requests), sample_rate, arrivals)


def evenly(count, gap, *lengths):
    return traces(*(request(n * gap, n * gap + lengths[n % len(lengths)]) for n in range(count)))


def one_in_five(rows):
    kept = np.array(rows)[np.random.default_rng(2).random(len(rows)) < 0.2]
    return traces(*(request(arrival, end) for arrival, _, end in kept.tolist()))


@pytest.mark.parametrize(
    ("workers", "rate", "wait"),
    [(1, 0.25, 2), (2, 0.5, 2 / 3), (3, 1, 8 / 9), (1, 9, 2 * 0.97 / 0.03)],
)
def test_mean_waits_are_those_of_the_textbook(workers, rate, wait):
    assert sampling.mean_waits(np.array(rate), np.array(2.0), workers) == pytest.approx(wait)


@pytest.mark.parametrize(("workers", "recorded"), [(1, 0), (3, 2)])
def test_chances_of_hidden_requests_follow_from_bayes_rule(workers, recorded):
    def joint(hidden):
        total = hidden + recorded
        queued = max(total - workers, 0)
        in_system = (0.6 * workers) ** total / factorial(total - queued) / workers**queued
        return in_system * comb(total, recorded) * 0.2**recorded * 0.8**hidden

    expected = np.array([joint(hidden) for hidden in range(40)])
    found = sampling._hidden_chances(np.arange(40), np.array([[recorded]]), 0.6, workers, 0.2)
    assert found[0] == pytest.approx(expected / expected.sum())


def test_rate_is_that_of_the_nearest_150_arrivals():
    arrivals = np.r_[np.arange(300) * 10, 3000 + np.arange(300) * 2]
    rates = sampling._estimate_rates(arrivals, np.array([0, 2250, 3000, 3150, 9999]))
    assert rates == pytest.approx([1 / 10, 1 / 10, 1 / 6, 1 / 2, 1 / 2])
    assert sampling._estimate_rates(arrivals[:11], np.array([50])) == pytest.approx([1 / 10])


def test_rate_in_a_large_sample_is_that_of_a_twentieth():
    arrivals = np.arange(8000) * 10 + 4000 * (np.arange(8000) > 4000)
    assert sampling._estimate_rates(arrivals, arrivals[[3800, 3801]]) == pytest.approx(
        [1 / 10, 1 / 20]
    )


def test_load_counts_all_traces_and_each_call_in_them():
    requests = evenly(200, 100, 1)
    rates = sampling._Sample(requests, Visits(requests), 0.1, starts(requests)[::2]).rates
    assert rates * MS == pytest.approx([0.1] * 12)


def test_siblings_are_the_running_calls_of_the_same_trace():
    times = [(0, 10, 1), (1, 3, 1), (2, 9, 2), (2, 4, 1), (4, 5, 1)]
    requests = [request(start, end, trace=trace) for start, end, trace in times]
    assert sampling.count_siblings(requests) == [0, 1, 0, 2, 1]


def test_large_samples_are_divided_into_parts_from_the_whole_time():
    assert [len(each) for each in sampling._split_rows(np.arange(2999))] == [2999]
    assert [each[:2].tolist() for each in sampling._split_rows(np.arange(3000))] == [[0, 2], [1, 3]]


@pytest.mark.parametrize(("lengths", "variability"), [((140,), 0.5), ((0, 360), 1)])
def test_hidden_wait_at_one_worker_is_geometric(lengths, variability):
    # 100 ms of service at 50 % wait for 100 ms in M/M/1; 80 % of that is hidden.
    waits = sample_of(evenly(200, 1000, *lengths), 0.2).waits(1)
    busy = 0.5 * 0.8
    assert waits.visible.tolist() == [0] * 200
    assert waits.chance == pytest.approx(busy, rel=0.001)
    assert waits.mean / MS == pytest.approx(100 / (1 - busy) * variability, rel=0.001)


def test_request_behind_a_call_of_its_own_trace_waits_visibly_and_shows_no_load():
    def pairs(*, are_siblings):
        found = []
        for n in range(100):
            found.append(request(2000 * n, 2000 * n + 140, trace=2 * n))
            found.append(request(2000 * n + 40, 2000 * n + 280, trace=2 * n + 1 - are_siblings))
        return sample_of(found, 0.2).waits(1)

    related, unrelated = pairs(are_siblings=True), pairs(are_siblings=False)
    assert related.visible[:2].tolist() == [0, 100 * MS]
    assert related.chance[101] == pytest.approx(related.chance[100], rel=0.03)
    assert 1 - unrelated.chance[101] == pytest.approx((1 - unrelated.chance[100]) ** 2, rel=0.03)


def test_densities_of_a_fit_add_up_to_one_over_all_times(monkeypatch):
    def one_bin(densities, edges, guess, stiffness):
        return np.eye(30)[15], 0.0

    monkeypatch.setattr(sampling, "fit_shares", one_bin)
    lengths = np.arange(2000) + 0.5
    waits = sampling._Waits(np.zeros(2000), np.full(2000, 0.4), np.full(2000, 50 * MS))
    fit = sample_of(evenly(2000, 1e4, *lengths), 0.2)._fit(np.arange(2000), waits, 1)
    at_once, after_wait = (each.sum(axis=1) * MS for each in (fit.at_once, fit.after_wait))
    assert [at_once.sum(), after_wait.sum()] == pytest.approx([0.6, 0.4], rel=0.03)
    own = fit.edges[15:17].mean() / MS
    mean_wait = after_wait @ lengths / 0.4 - own
    assert mean_wait == pytest.approx(50 * (0.7 * 0.8 + 0.3 * 2.5), rel=0.005)


def test_own_times_are_drawn_in_proportion_to_their_densities():
    at_once, after_wait = np.tile([1, 1], (1000, 1)), np.tile([5, 3], (1000, 1))
    drawn = sampling._draw_own_times(sampling._Fit(0, np.array([0, 10, 30]), at_once, after_wait))
    assert [(drawn == each).mean() for each in (5, 20, np.inf)] == pytest.approx(
        [0.5, 0.3, 0.2], abs=0.003
    )


def test_waits_are_taken_out_of_a_sample_of_a_busy_queue():
    requests = one_in_five(random_queue(2, 0.75, 3000))
    before = snapshot(requests)
    found = sampled_queueing(requests, 0.2, starts(requests))
    own = [(each.end - found.begins[each]) / MS for each in requests]
    assert found.workers == InferredWorkers(2, 2, "estimated")
    assert np.mean([(each.end - each.start) / MS for each in requests]) > 160
    assert np.mean(own) == pytest.approx(100, rel=0.1)
    assert all(each.start <= found.begins[each] <= each.end for each in requests)
    assert snapshot(requests) == before


def test_sample_without_waits_keeps_its_times():
    rows = [
        (start, start, start + end - begin) for start, begin, end in random_queue(2, 0.75, 3000)
    ]
    requests = one_in_five(rows)
    found = sampled_queueing(requests, 0.2, starts(requests))
    waits = [found.begins.get(each, each.start) - each.start for each in requests]
    assert np.mean(waits) < 3 * MS


@pytest.mark.parametrize(
    "requests", [evenly(149, 100, 89), evenly(10, 0.001, 1000), evenly(200, 100, 0)]
)
def test_small_sample_shows_no_limit(requests):
    assert sampled_queueing(requests, 0.1, starts(requests)).workers == InferredWorkers(
        None, 1, "unknown"
    )


def test_sampled_replicas_have_the_workers_that_they_show_together():
    kept = np.random.default_rng(2).random(1500) < 0.2
    requests = [
        request(arrival, end, instance=f"pod{seed}")
        for seed in (1, 2)
        for arrival, _, end in np.array(random_queue(2, 0.75, 1500, seed=seed))[kept].tolist()
    ]
    requests = traces(*requests)
    workers = sampled_queueing(requests, 0.2, starts(requests)).workers
    assert (workers.number, workers.basis, workers.replicas) == (4, "estimated", 2)


@pytest.mark.parametrize(("evidence", "basis"), [(0.49, "unknown"), (0.5, "estimated")])
def test_queue_must_beat_flexible_own_times(evidence, basis, monkeypatch):
    def likelihood(self, waits, stiffness=0.3):
        return 7 + evidence * waits.chance.any() if stiffness == 0.003 else 0

    monkeypatch.setattr(sampling._Sample, "likelihood", likelihood)
    requests = evenly(150, 1000, 100, 200)
    assert sampled_queueing(requests, 0.2, starts(requests)).workers.basis == basis


def test_fit_of_a_fixed_sample_stays_as_it_is():
    """These figures have no closed form. They change only if the method is changed on purpose."""
    requests = one_in_five(random_queue(2, 0.75, 1500))
    for each in requests[::3]:
        each.endpoint = "put"
    sample = sample_of(requests, 0.2)
    likelihoods = [sample.likelihood(sample.waits(workers)) for workers in (1, 2, 3)]
    assert likelihoods == pytest.approx([-5943.44, -5931.13, -5939.63], abs=0.05)
    assert sample.own_times(sample.waits(2)).mean() / MS == pytest.approx(107.2, abs=0.1)
