"""Slow requests are a queue by chance if their steps are usual, and their height fits them."""

import numpy as np
import polars as pl
import pytest

from foundation_lab import analytics
from foundation_lab.analytics.investigation.search.incidents import Change
from foundation_lab.analytics.investigation.search.queues import mark_doubts, mark_queues
from foundation_lab.analytics.investigation.search.signals import FAILURES, LATENCY, OWN_TIME
from tests.analytics.investigation.search.made import episode
from tests.learning.traced import World, entry

SLOW = (episode(LATENCY),)


def hill(count, step=0.1):
    places = np.arange(count)
    return 1 + step * np.minimum(places, count - places)


def kind_of(during, *, gap=0.5, wave=20, episodes=SLOW, kind="incident", outcome="ok"):
    """Judge some durations between 400 usual ones, which go up and down in steps of 0.1 s."""
    usual = np.tile(hill(wave), 200 // wave)
    durations = np.concatenate([usual, during, usual])
    times = gap * np.arange(len(durations)) + durations
    calls = pl.DataFrame({"time": times, "duration": durations, "service": "web"})
    change = Change(times[200], times[-201], episodes, kind=kind)
    (marked,) = mark_queues([change], calls.with_columns(outcome=pl.lit(outcome)).reverse())
    return marked.kind


@pytest.mark.parametrize(
    ("gap", "kind"), [(1.25, "incident"), (1.15, "queue"), (0.155, "queue"), (0.145, "incident")]
)
def test_backlog_must_fit_the_root_of_the_number_of_calls(gap, kind):
    # The 100 calls wait 3.5 - 1.1 s, so the backlog is 0.24 / gap roots; 0.2 to 1.6 are chance.
    assert kind_of(hill(100), gap=gap) == kind


@pytest.mark.parametrize(("step", "kind"), [(0.13, "queue"), (0.14, "incident")])
def test_larger_steps_show_a_slower_service(step, kind):
    assert kind_of(hill(100, step)) == kind


@pytest.mark.parametrize(("delay", "kind"), [(0.09, "queue"), (0.11, "incident")])
def test_step_of_twice_the_largest_usual_one_shows_a_delay(delay, kind):
    assert kind_of(hill(100) + delay) == kind


@pytest.mark.parametrize(("count", "kind"), [(29, "incident"), (30, "queue")])
def test_queue_needs_thirty_calls(count, kind):
    assert kind_of(hill(count), gap=0.2) == kind


def test_service_must_queue_at_usual_times_too():
    assert kind_of(hill(100), wave=4) == "incident"


def test_only_slow_successes_of_the_suspect_can_be_a_queue():
    elsewhere = episode(LATENCY, service="edge")
    assert kind_of(hill(100), episodes=(elsewhere, episode(OWN_TIME))) == "queue"
    assert kind_of(hill(100), episodes=(elsewhere,)) == "incident"
    assert kind_of(hill(100), episodes=(*SLOW, episode(FAILURES))) == "incident"
    assert kind_of(hill(100), outcome="error") == "incident"
    assert kind_of(hill(100), kind="warm-up") == "warm-up"


def is_sure(during, *, wave=20, episodes=SLOW):
    """Judge some requests between 400 usual ones, whose queue is at most 0.7 s high."""
    usual = np.tile(hill(wave), 200 // wave)
    durations = np.concatenate([usual, during, usual])
    times = 0.2 * np.arange(len(durations)) + durations
    requests = pl.DataFrame({"time": times, "duration": durations, "outcome": "ok"})
    inside = times[200:-200]
    change = Change(inside.min(), inside.max(), episodes, weight=10)
    return mark_doubts([change], requests)[0].is_sure


@pytest.mark.parametrize(("step", "expected"), [(0.11, False), (0.14, True)])
def test_queue_is_in_doubt_up_to_three_times_the_highest_usual_one(step, expected):
    assert is_sure(hill(40, step)) == expected


def test_failures_lasting_delays_and_systems_without_queues_are_not_in_doubt():
    assert not is_sure(hill(20, 0.12))
    assert is_sure(hill(20, 0.12), episodes=(*SLOW, episode(FAILURES)))
    assert is_sure(hill(20, 0.02), wave=4)
    assert is_sure(np.tile(hill(20), 100) + 0.15)


@pytest.mark.parametrize(("lost_workers", "evidence"), [(0, "weak"), (1, "strong")])
def test_wait_for_a_callee_is_strong_evidence_only_beyond_its_usual_queues(lost_workers, evidence):
    def web(visit):
        if visit.number == 400 and lost_workers:
            visit.env.process(hold_worker(visit))
        yield from visit.call("cart", 0.1)

    def hold_worker(visit):
        with visit.slot("cart") as worker:
            yield worker
            yield visit.env.timeout(10)

    found = analytics.investigate(World(entry(web), rate=15, count=800, cart=2).recording())
    assert (found.service, found.evidence) == ("cart", evidence)


def test_queue_is_no_chance_if_more_requests_arrived():
    gaps = np.repeat([0.6, 0.3, 0.6], [230, 170, 200])
    durations = np.concatenate([np.tile(hill(20), 10), hill(200), np.tile(hill(20), 10)])
    requests = pl.DataFrame({"time": gaps.cumsum() + durations, "duration": durations})
    steady = requests.with_columns(time=0.6 * pl.int_range(600) + pl.col("duration"))
    assert analytics.investigate(steady).other_changes["kind"].to_list() == ["queue"]
    assert analytics.investigate(requests).confidence == "high"
