"""Which work and which settings a caution names."""

import pytest

from foundation_lab.analytics.run_metrics.load import MeanLoad
from foundation_lab.analytics.run_metrics.outcome import Outcome
from foundation_lab.experiments.sweep.cautions import run_length
from foundation_lab.experiments.sweep.cautions.listing import in_runs, work_in
from foundation_lab.recording.work.kinds import MESSAGES
from tests.experiments.made_up import client

KINDS = ((MESSAGES, client("messages")),)


@pytest.mark.parametrize(
    ("fields", "words"),
    [
        ({}, "`mail` jobs"),
        ({"kinds": KINDS}, "`mail` messages"),
        ({"kinds": KINDS, "work": MESSAGES}, "messages"),
    ],
)
def test_work_of_a_consumer_is_listed_once(fields, words):
    assert list(work_in(Outcome(consumers=(client("mail"),), **fields))) == [words]


@pytest.mark.parametrize(("count", "ending"), [(5, "(n=4)"), (6, "(n=4), ...")])
def test_a_caution_names_at_most_five_settings(count, ending):
    settings = {f"n={number}": [Outcome()] for number in range(count)}
    assert in_runs(dict.fromkeys(settings, 1), settings).endswith(ending)


def test_a_backlog_is_named_if_it_is_large_and_no_work_hangs():
    def runs(waiting, **work):
        usage = {"db.still_waiting": waiting, "db.requests": 1000}
        return [Outcome(load=MeanLoad({}, {}), usage=usage, clients=(client(**work),))]

    settings = {
        "short": runs(49),
        "queued": runs(50),
        "hanging": runs(50, in_flight=1, stuck=1),
        "burst": runs(0, in_flight=50, mean_age=2),
        "open": runs(0, in_flight=50, mean_age=3),
    }
    (caution,) = run_length.cautions(settings)
    assert [label for label in settings if f"({label})" in caution] == ["queued", "open"]
