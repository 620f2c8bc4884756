"""Agents that exchange messages over a network and coordinate in sessions.

Start with `agent`. `network` carries the messages. A `coordinator` runs a `session`, whose rules
are in `protocols`; agents without a coordinator state theirs with a `peer_session`. `model_server`
is a scripted language model. Functions marked `accelerated` have a second version in
`foundation_lab._core`.
"""

from foundation_lab.agents.agent import Agent
from foundation_lab.agents.coordinator import Coordinator
from foundation_lab.agents.life_cycle import TRANSITIONS, AgentState, check_transition
from foundation_lab.agents.model_server.answers import ModelAnswer, ModelError, ToolCall
from foundation_lab.agents.model_server.server import ModelServer
from foundation_lab.agents.network.faults import Direction
from foundation_lab.agents.network.mailbox import Mailbox
from foundation_lab.agents.network.message import Endpoint, Message
from foundation_lab.agents.network.network import Network
from foundation_lab.agents.peer_session import PeerSession
from foundation_lab.agents.protocols import (
    Assignment,
    Auction,
    ContractNet,
    CoordinationProtocol,
    Decision,
    Election,
    FailureDetector,
    FencedLease,
    Gossip,
    MajorityVote,
    NoMajority,
    Poll,
    TwoPhaseCommit,
    decide,
    majority,
)
from foundation_lab.agents.registry import AgentRegistry
from foundation_lab.agents.session import Departure, Session, SessionStatus
from foundation_lab.agents.signal_bus import Signal, SignalBus, Subscription
from foundation_lab.errors import AgentLost, SessionFailed, SessionTimedOut

__all__ = [
    "TRANSITIONS",
    "Agent",
    "AgentLost",
    "AgentRegistry",
    "AgentState",
    "Assignment",
    "Auction",
    "ContractNet",
    "CoordinationProtocol",
    "Coordinator",
    "Decision",
    "Departure",
    "Direction",
    "Election",
    "Endpoint",
    "FailureDetector",
    "FencedLease",
    "Gossip",
    "Mailbox",
    "MajorityVote",
    "Message",
    "ModelAnswer",
    "ModelError",
    "ModelServer",
    "Network",
    "NoMajority",
    "PeerSession",
    "Poll",
    "Session",
    "SessionFailed",
    "SessionStatus",
    "SessionTimedOut",
    "Signal",
    "SignalBus",
    "Subscription",
    "ToolCall",
    "TwoPhaseCommit",
    "check_transition",
    "decide",
    "majority",
]
