"""Sealed-bid auction: the highest bidder wins, and pays its own bid or the second highest.

With the second price (a Vickrey auction), no bidder gains by bidding other than its true value.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Annotated, ClassVar, Final, Literal

from foundation_lab.agents.peer_session import AnsweredSession, PeerSession, led_by
from foundation_lab.simulation.arguments import one_of
from foundation_lab.telemetry import Event, Invariant, Label, Measurement
from foundation_lab.units.quantities import NotNegative, PositiveSeconds, converts_arguments

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.agents.agent import Agent
    from foundation_lab.agents.network.message import Message


class Sold(Event, frozen=True):
    """A seller sold an item to the highest bidder."""

    event_name: ClassVar[str] = "foundation.auction.sold"

    item: Label
    buyer: Label
    bid: Annotated[float, Measurement("1")]
    price: Annotated[float, Measurement("1")]


ONE_BUYER: Final = Invariant(
    "an item is sold once", Sold, lambda first, then: first["item"] == then["item"], by="item"
)


class Auction:
    """The behaviour of sellers and bidders: ``behaviour=auction.handle``.

    The body of a bid is ``(item, amount)``. Of equal bids, the first to arrive wins.

    Each offer is a session, whose result is the buyer. It fails with ``no_bids`` or
    ``reserve_missed`` at the deadline, and with ``agent_lost`` if the seller crashes before.

    Args:
        bid: Returns an agent's bid for an item; ``None`` if it does not bid.
        price: Whether the buyer pays the ``first`` or the ``second`` highest bid.
        reserve: The lowest price.
        deadline: Seconds for which the seller accepts bids.

    Examples:
        >>> from foundation_lab import Simulation
        >>> from foundation_lab.agents import AgentRegistry, Auction, Network, Sold
        >>> sim = Simulation(seed=1)
        >>> registry = AgentRegistry(sim, network=Network(sim, latency=0.01))
        >>> auction = Auction(lambda agent, item: {"a": 5, "b": 9}[agent.name], price="second")
        >>> seller, *_ = [registry.register(name, behaviour=auction.handle) for name in "sab"]
        >>> session = auction.offer(seller, "vase")
        >>> sim.run()
        >>> sim.recording.frame(Sold).select("buyer", "price").rows()
        [('b', 5.0)]
    """

    @converts_arguments
    def __init__(
        self,
        bid: Callable[[Agent, str], float | None],
        *,
        price: Literal["first", "second"] = "second",
        reserve: NotNegative = 0.0,
        deadline: PositiveSeconds = 1.0,
    ) -> None:
        self.bid = bid
        self.price = one_of("price", price, ("first", "second"))
        self.reserve = reserve
        self.deadline = deadline

    def offer(self, seller: Agent, item: str) -> PeerSession:
        """Ask the seller's neighbours for bids, unless the item is sold or on offer.

        Returns:
            The item's latest session, for which one can `wait`.
        """
        if not self.is_sold(seller, item) and ("bids", item) not in seller.ram:
            seller.ram["bids", item] = {}
            seller.after(self.deadline, partial(self.close, seller, item))
            session = AnsweredSession(seller, "auction", item, agents=seller.neighbours)
            seller.broadcast("offer", item, session=session)
        offered: PeerSession = led_by(seller, "auction", item)
        return offered

    def handle(self, agent: Agent, message: Message) -> None:
        """Handle a message as a seller or as a bidder; late and repeated bids are ignored."""
        if message.type == "offer":
            amount = self.bid(agent, message.body)
            if amount is not None:
                bid = (message.body, float(amount))
                agent.send(message.sender, "bid", bid, session=message.session)
        elif message.type == "bid":
            item, offered = message.body
            agent.ram.get(("bids", item), {}).setdefault(message.sender, offered)

    def close(self, seller: Agent, item: str) -> None:
        """Sell the item if a bid reaches the reserve, and notify the bidders."""
        bids = seller.ram.pop(("bids", item))
        amounts = sorted((bid for bid in bids.values() if bid >= self.reserve), reverse=True)
        buyer = price = None
        if amounts:
            buyer = next(bidder for bidder, bid in bids.items() if bid == amounts[0])
            price = amounts[0] if self.price == "first" else [*amounts, self.reserve][1]
            seller.disk["sold", item] = buyer
            seller.sim.telemetry.emit(Sold(item, buyer, amounts[0], price))
        session = PeerSession.find(seller, "auction", item)
        if session is not None:  # a subclass may make its offers without one
            self._state_end(session, buyer, bids)
        for bidder in bids:
            news = "won" if bidder == buyer else "lost"
            seller.send(bidder, news, (item, price), session=session)

    def is_sold(self, seller: Agent, item: str) -> bool:
        """Return whether the seller has sold the item."""
        return ("sold", item) in seller.disk

    def _state_end(self, session: PeerSession, buyer: str | None, bids: dict[str, float]) -> None:
        if buyer is not None:
            session.complete(buyer)
        elif bids:
            highest = max(bids.values())
            detail = f"the highest bid was {highest:g}, and the reserve is {self.reserve:g}"
            session.fail("reserve_missed", detail)
        else:
            session.fail("no_bids")
