"""Contract net: a manager announces a task, agents bid for it, and the best bidder does it.

Sources: Smith, "The Contract Net Protocol", IEEE Transactions on Computers C-29(12), 1980; FIPA,
"Contract Net Interaction Protocol Specification", SC00029H, 2002.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Annotated, Any, ClassVar, Final

from foundation_lab.agents.peer_session import AnsweredSession, PeerSession, led_by
from foundation_lab.agents.protocols.protocol import as_members
from foundation_lab.telemetry import Event, Invariant, Label, Measurement
from foundation_lab.units.quantities import PositiveSeconds, converts_arguments

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Iterable

    from foundation_lab.agents.agent import Agent
    from foundation_lab.agents.network.message import Message


class Awarded(Event, frozen=True):
    """A manager awarded a task to the agent with the lowest price."""

    event_name: ClassVar[str] = "foundation.contract_net.awarded"

    task: Label
    contractor: Label
    price: Annotated[float, Measurement("1")]


ONE_CONTRACTOR: Final = Invariant(
    "a task is awarded once", Awarded, lambda first, then: first["task"] == then["task"], by="task"
)


class ContractNet:
    """The behaviour of managers and bidders: ``behaviour=net.handle``.

    Each announcement is a session, whose result is the contractor. It fails with ``all_refused``,
    with ``no_bids`` at the deadline, or with ``agent_lost`` if the manager crashes before. It ends
    with the award: the message to the contractor may still be lost, and is not repeated.
    Announcing an open task again fails the earlier session with ``cancelled``.

    Args:
        bidders: The ids of the bidders.
        bid: Returns an agent's price for a task; ``None`` if it declines.
        deadline: Seconds after which the manager no longer waits for bids.

    Examples:
        >>> from foundation_lab import Simulation
        >>> from foundation_lab.agents import AgentRegistry, ContractNet, Network
        >>> sim = Simulation(seed=1)
        >>> registry = AgentRegistry(sim, network=Network(sim, latency=0.25))
        >>> prices = {"van": 7, "bike": 4}
        >>> net = ContractNet(prices, bid=lambda agent, task: prices[agent.name])
        >>> hub, *_ = [registry.register(name, behaviour=net.handle) for name in ("hub", *prices)]
        >>> def dispatch(parcel):
        ...     courier = yield from net.announce(hub, parcel)  # in a coroutine: await
        ...     print(f"{courier} takes {parcel} after {sim.now} s")
        >>> _ = sim.process(dispatch("parcel-1"))
        >>> sim.run()
        bike takes parcel-1 after 0.5 s
    """

    @converts_arguments
    def __init__(
        self,
        bidders: Iterable[str],
        bid: Callable[[Agent, str], float | None],
        *,
        deadline: PositiveSeconds = 1.0,
    ) -> None:
        self.bidders = as_members("bidders", bidders)
        self.bid = bid
        self.deadline = deadline

    def announce(self, manager: Agent, task: str) -> PeerSession:
        """Request a price from all bidders, and return the session, for which one can `wait`.

        A task is awarded once, so use a unique task name. The session of a task that is awarded
        already is the one that awarded it.
        """
        manager.ram[task] = {}
        session = _session_of(manager, task)
        if session is not None and session.running:
            session.fail("cancelled", "the task was announced again")
        if self.is_open(manager, task):
            session = AnsweredSession(manager, "contract_net", task, agents=self.bidders)
        for bidder in self.bidders:
            manager.send(bidder, "call", task, session=session)
        manager.after(self.deadline, partial(self._close, manager, task, session))
        announced: PeerSession = led_by(manager, "contract_net", task)
        return announced

    def handle(self, agent: Agent, message: Message) -> Any:
        """Handle a message as a manager or as a bidder."""
        match message.type:
            case "call":
                price = self.bid(agent, message.body)
                kind = "refuse" if price is None else "propose"
                agent.send(message.sender, kind, (message.body, price), session=message.session)
            case "propose" | "refuse":
                task, price = message.body
                bids = agent.ram.setdefault(task, {})
                bids[message.sender] = price
                if len(bids) == len(self.bidders):
                    self.award(agent, task)
                    if all(bid is None for bid in bids.values()):
                        _fail_if_running(message.session, "all_refused")
            case "accept":
                return self.work(agent, message)
        return None

    def award(self, manager: Agent, task: str) -> None:
        """Accept the lowest price and reject the others, unless the task is awarded already."""
        prices = {bidder: bid for bidder, bid in manager.ram[task].items() if bid is not None}
        if not prices or not self.is_open(manager, task):
            return
        best = min(prices, key=prices.__getitem__)
        manager.disk[task] = best
        manager.sim.telemetry.emit(Awarded(task, best, prices[best]))
        session = _session_of(manager, task)
        if session is not None:
            session.complete(best)
        for bidder in prices:
            manager.send(bidder, "accept" if bidder == best else "reject", task, session=session)

    def is_open(self, manager: Agent, task: str) -> bool:
        """Return whether the manager has not awarded the task."""
        return task not in manager.disk

    def work(self, agent: Agent, message: Message) -> Generator[Any, Any, None]:
        """Do the task and report it."""
        yield from agent.think()
        agent.send(message.sender, "done", message.body, session=message.session)

    def _close(self, manager: Agent, task: str, session: PeerSession | None) -> None:
        """Award the task at the deadline, if anybody has bid."""
        self.award(manager, task)
        _fail_if_running(session, "no_bids")


def _session_of(manager: Agent, task: str) -> PeerSession | None:
    """Return the manager's own session about a task; another may have announced the same."""
    session = PeerSession.find(manager, "contract_net", task)
    return session if session is not None and session.leader == manager.name else None


def _fail_if_running(session: PeerSession | None, reason: str) -> None:
    if session is not None and session.running:
        session.fail(reason)
