"""The cautions on users, refusals and slots, for requests that are written by hand."""

import numpy as np
import pytest

from foundation_lab.learning.cautions import (
    collect_cautions,
    find_likely_users,
    summarise_observations,
)
from foundation_lab.learning.limits.providers import Provider
from foundation_lab.learning.limits.search import Quality
from foundation_lab.learning.limits.workers import InferredWorkers
from foundation_lab.learning.system import System
from tests.learning.by_hand import request, traces


def system(requests, sample_rate=1.0, **options):
    return System(traces(*requests), Quality(sample_rate), **options)


def beginnings(found, likely_users=None):
    return [each["text"].partition(". ")[0] for each in collect_cautions(found, [], likely_users)]


def without_pauses(users=3, count=60):
    """Return the requests of users who send the next one as soon as they have a response."""
    ends = np.random.default_rng(1).uniform(80, 120, (users, count)).cumsum(axis=1).tolist()
    return [request(start, end) for own in ends for start, end in zip([0, *own], own, strict=False)]


def in_threes():
    return [request(1000 * (n // 3), 1000 * (n // 3) + 10 + n % 3) for n in range(30)]


def test_requests_that_follow_each_other_at_once_may_be_users_or_an_overload():
    found = system(without_pauses())
    assert find_likely_users(found) == 3
    assert "If not, the first service was overloaded" in collect_cautions(found, [], 3)[0]["text"]
    assert "If not" not in collect_cautions(system(in_threes()), [], 3)[0]["text"]
    assert find_likely_users(system(without_pauses(), users=3)) is None
    assert find_likely_users(system(without_pauses(), sample_rate=0.5)) is None


def test_number_of_users_is_compared_with_the_requests_in_progress():
    assert beginnings(system(in_threes(), users=1)) == [
        (
            "Up to 3 requests were in progress at once, which 1 user cannot cause unless they "
            "give up or send requests in parallel"
        )
    ]
    assert beginnings(system(without_pauses(), users=4)) == [
        (
            "Only 3 of the 4 users were served at once, and nearly every request began as "
            "another one ended, so the others probably waited in front of the first service"
        )
    ]
    for requests, users in ((in_threes(), 2), (in_threes(), 9), (without_pauses(), 3)):
        assert beginnings(system(requests, users=users)) == []


def test_only_refusals_of_a_service_itself_are_counted():
    def refused(start, target="db.get", *calls):
        return request(start, start + 1, target, *calls, outcome="rejected")

    passed_on = refused(100, "api.get", refused(100))
    assert beginnings(system([passed_on, request(0, 1, "db.get"), request(9, 10, "db.get")])) == [
        "db refused 1 of 3 attempts, as a rate limit does with status 429"
    ]


@pytest.mark.parametrize(
    ("models", "limit", "scope"),
    [
        (
            ["small"],
            "services.small.workers",
            {"service": "small", "unless": "services.small.workers"},
        ),
        (["small", "large"], "services.acme_slots.size", {}),
    ],
)
def test_unknown_slots_are_named_with_the_key_that_sets_them(models, limit, scope):
    calls = [request(0, 10, f"{name}.chat") for name in (models * 2)[:2]]
    found = system(calls, 0.5, providers=[Provider("acme", models, 2, 0)])
    unknown, low, *_ = collect_cautions(found, models)
    assert f"entered that as {limit}," in unknown.pop("text")
    assert unknown == {"when": "busier", **scope}
    assert (low["once"], low["below"]) == (limit, 4)
    assert not any("how many workers" in each["text"] for each in collect_cautions(found, models))


@pytest.mark.parametrize(("number", "treatment"), [(None, "times as fixed"), (2, "with a queue")])
def test_caution_on_contention_says_how_the_model_treats_it(number, treatment):
    found = system([request(0, 10, "small.chat")], providers=[Provider("acme", ["small"], 1, 0)])
    (slots,) = found.slots["acme"]
    queueing = slots.queueing._replace(workers=InferredWorkers(number, 1, "estimated"))
    found.slots["acme"] = [slots._replace(queueing=queueing, is_contended=True)]
    assert treatment in collect_cautions(found, [])[0]["text"]


def test_users_send_the_requests_but_a_message_keeps_its_own_arrivals():
    def learned(*targets):
        calls = [request(100 * n, 100 * n + 10, each) for n, each in enumerate(targets)]
        return system([*calls, request(500, 510, "worker.job", is_detached=True)], users=2)

    one, two = learned("api.get"), learned("api.get", "api.put")
    assert one.workloads == {"worker_job": "worker.job"}
    assert list(summarise_observations(one)["workloads"]) == ["users", "worker_job"]
    assert [each.load(None)["users"]["call"] for each in (one, two)] == [
        ["api.get"],
        ["visits.visit"],
    ]
    assert ["visits" in each.exact("model.parquet")["services"] for each in (one, two)] == [
        False,
        True,
    ]
