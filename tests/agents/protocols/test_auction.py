"""Sealed-bid auctions."""

import pytest

from foundation_lab.agents import AgentRegistry, Network
from foundation_lab.agents.protocols import ONE_BUYER, Auction, Sold
from foundation_lab.testing import judge

VALUES = {"ada": 5, "bela": 9, "chen": 7, "dara": None}


def offer_twice(sim, rules=Auction, **options):
    auction = rules(lambda agent, _: VALUES[agent.name], **options)
    registry = AgentRegistry(sim, network=Network(sim, latency=0.1, duplication=0.5))
    seller, *_ = [registry.register(name, behaviour=auction.handle) for name in ("seller", *VALUES)]
    for _ in range(2):
        auction.offer(seller, "vase")
        sim.run()
    return sim.recording.frame(Sold).select("buyer", "price").rows()


@pytest.mark.parametrize(
    ("options", "sales"),
    [
        ({}, [("bela", 7)]),
        ({"price": "first"}, [("bela", 9)]),
        ({"reserve": 8}, [("bela", 8)]),
        ({"reserve": 10}, []),
        ({"deadline": 0.15}, []),
    ],
)
def test_highest_bid_in_time_wins_at_the_price_of_the_rule(sim, options, sales):
    assert offer_twice(sim, **options) == sales


def test_seller_that_forgets_a_sale_breaks_the_invariant(sim):
    class Forgetful(Auction):
        def is_sold(self, seller, item):
            return False

    offer_twice(sim, Forgetful)
    assert judge(sim.recording, ONE_BUYER).violated


def test_unknown_price_rule_is_refused():
    with pytest.raises(ValueError, match="'first' or 'second'"):
        Auction(max, price="third")
