"""The words for the work of a run."""

import pytest

from foundation_lab.experiments.cautions.listing import work_in
from foundation_lab.experiments.outcome import Outcome
from foundation_lab.recording.work.kinds import MESSAGES
from tests.experiments.made_up import client

KINDS = ((MESSAGES, client("messages")),)


@pytest.mark.parametrize(
    ("fields", "words"),
    [
        ({}, "jobs of mail"),
        ({"kinds": KINDS}, "messages of mail"),
        ({"kinds": KINDS, "work": MESSAGES}, "messages"),
    ],
)
def test_work_of_a_consumer_is_listed_once(fields, words):
    assert list(work_in(Outcome(consumers=(client("mail"),), **fields))) == [words]
