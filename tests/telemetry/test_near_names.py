"""Which known name a name without events resembles."""

import pytest

from foundation_lab.telemetry.near_names import family_of, why_misnamed
from foundation_lab.telemetry.spelling import is_inflected


@pytest.mark.parametrize(
    ("pattern", "offered", "hint"),
    [
        ("*", (), "** to match any name"),
        ("shop", (), "'shop.**'"),
        ("shpo.paid", (), "but 'shop.paid' was"),
        ("bakend.served", (), "backend.served"),
        ("retries.made", ["retry"], "no event is called"),
        ("breaker.opened", ["circuit_breaker"], "no event is called"),
        ("servde", ["backend"], "backend.served"),
        ("retries.made", (), None),
        ("servde", (), None),
        ("served.twice", ["backend"], None),
        ("shop.refunded", ["backend"], None),
    ],
)
def test_name_is_taken_for_ours_if_it_is_respelt_or_its_family_is_there(pattern, offered, hint):
    reason = why_misnamed(pattern, ("shop.paid",), frozenset(offered))
    assert reason is None if hint is None else hint in reason


def test_users_own_family_is_not_taken_for_ours():
    assert why_misnamed("retry.planned", ("retry.own",), frozenset(["retry"])) is None
    assert [family_of(each) for each in ("foundation.backend.served", "foundation.odd", "a.b")] == [
        "backend",
        None,
        None,
    ]


@pytest.mark.parametrize(
    ("one", "other", "expected"),
    [
        ("job.stop", "job.stopped", True),
        ("job.retry", "job.retried", True),
        ("job.add", "job.adds", False),
        ("job.pay", "job.pays", True),
        ("job.go", "job.going", False),
        ("job.stop", "job.stop", False),
        ("job.closing", "job.closed", False),
        ("jobs.stop", "job.stopped", False),
        ("job.stop", "job.stopped.now", False),
    ],
)
def test_names_are_inflected_if_one_word_has_another_form(one, other, expected):
    assert is_inflected(one, other) == is_inflected(other, one) == expected
