"""The invariants of the protocols find a violation without comparing all pairs of events."""

from unittest import mock

import pytest

from foundation_lab import Simulation
from foundation_lab.agents.protocols import (
    auction,
    contract_net,
    election,
    failure_detector,
    fenced_lease,
    gossip,
    majority_vote,
    two_phase_commit,
)
from foundation_lab.telemetry import Invariant
from foundation_lab.testing import monitor

SUBJECTS = ("item", "task", "term", "agent_id", "peer", "rumour", "session_id", "transaction")


@pytest.mark.parametrize(
    ("rule", "values"),
    [
        (auction.ONE_BUYER, [1, 1]),
        (contract_net.ONE_CONTRACTOR, [1, 1]),
        (election.ONE_LEADER_PER_TERM, [1, 1]),
        (gossip.INFORMED_ONCE, [1, 1]),
        (majority_vote.ONE_VOTE, [1, 1]),
        (failure_detector.PATIENCE_GROWS, [1, 2, 3, 3]),
        (fenced_lease.NO_OLD_WRITER, [1, 2, 3, 2]),
        (two_phase_commit.ALL_OR_NONE, [1, 1, 1, 2]),
    ],
)
def test_last_value_breaks_the_rule_although_other_subjects_come_between(rule, values):
    sim, is_broken = Simulation(), mock.Mock(wraps=rule.is_broken)
    counted = Invariant("counted", "any.step", is_broken, by=rule.by, consecutive=rule.consecutive)
    watching = monitor(sim, counted).attach()
    for number, value in enumerate(values):
        for subject in ("same", f"other {number}"):
            fields = dict.fromkeys(SUBJECTS, subject)
            sim.telemetry.emit("any.step", **fields, silence=value, token=value, outcome=value)
    assert not watching.verdicts()[0].holds
    assert is_broken.call_count == len(values) - 1
