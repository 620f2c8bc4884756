"""Coordination protocols, one per module.

`protocol` defines the interface, and `majority_vote` is the simplest implementation.
"""

from foundation_lab.agents.protocols.assignment import Assignment
from foundation_lab.agents.protocols.auction import ONE_BUYER, Auction, Sold
from foundation_lab.agents.protocols.contract_net import ONE_CONTRACTOR, Awarded, ContractNet
from foundation_lab.agents.protocols.election import ONE_LEADER_PER_TERM, Elected, Election
from foundation_lab.agents.protocols.failure_detector import (
    PATIENCE_GROWS,
    FailureDetector,
    Suspected,
    Trusted,
)
from foundation_lab.agents.protocols.fenced_lease import NO_OLD_WRITER, FencedLease, Written
from foundation_lab.agents.protocols.gossip import INFORMED_ONCE, Gossip, Informed
from foundation_lab.agents.protocols.majority_vote import (
    ONE_VOTE,
    Decision,
    MajorityVote,
    NoMajority,
    majority,
)
from foundation_lab.agents.protocols.protocol import CoordinationProtocol, Poll
from foundation_lab.agents.protocols.two_phase_commit import ALL_OR_NONE, Ended, TwoPhaseCommit

__all__ = [
    "ALL_OR_NONE",
    "INFORMED_ONCE",
    "NO_OLD_WRITER",
    "ONE_BUYER",
    "ONE_CONTRACTOR",
    "ONE_LEADER_PER_TERM",
    "ONE_VOTE",
    "PATIENCE_GROWS",
    "Assignment",
    "Auction",
    "Awarded",
    "ContractNet",
    "CoordinationProtocol",
    "Decision",
    "Elected",
    "Election",
    "Ended",
    "FailureDetector",
    "FencedLease",
    "Gossip",
    "Informed",
    "MajorityVote",
    "NoMajority",
    "Poll",
    "Sold",
    "Suspected",
    "Trusted",
    "TwoPhaseCommit",
    "Written",
    "majority",
]

__dir__ = __all__.copy  # completion offers only these
