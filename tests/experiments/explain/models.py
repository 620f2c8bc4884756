"""Small protocols with a planted bug each."""

from functools import cache

from foundation_lab import Crash, Partition, Pause, Simulation, TimedOut, lab, telemetry, testing
from foundation_lab.agents import AgentRegistry, Network
from foundation_lab.errors import ignoring_warnings

ONCE = telemetry.Invariant("charged once", "card.charged", lambda a, b: True, by="order")

# Order 3 is sent at 3.04 s, and its reply at 3.05 s. The shop tries again at 3.54 s.
LOST_REPLY = Partition(groups=[["shop"], ["bank"]], start=3.055, duration=0.1)
CRASH = Crash(service="bank", start=3.2, duration=0.1)
BYSTANDER = Pause(service="bank", start=0.5, duration=0.01)


def payments(seed=1, store="ram"):
    """A shop repeats unanswered requests, and the bank remembers the paid orders in `store`."""
    sim = Simulation(seed)
    registry = AgentRegistry(sim, network=Network(sim, latency=0.01))

    def pay(shop):
        while True:
            yield 1
            order = shop.disk["order"] = shop.disk.get("order", 0) + 1
            while True:
                try:
                    yield from shop.request("bank", order, type="pay", timeout=0.5)
                    break
                except TimedOut:
                    pass

    def charge(bank, message):
        paid = getattr(bank, store).setdefault("paid", {})
        if message.body not in paid:
            paid[message.body] = True
            telemetry.emit("card.charged", order=message.body)
        bank.reply(message, "ok")

    registry.register("shop", main=pay)
    registry.register("bank", behaviour=charge)
    testing.monitor(sim, ONCE).attach()
    return sim


def quiet_run(model, *faults, until=6, **options):
    """Run a model without the warning that it violates a rule."""
    with ignoring_warnings():
        return lab.run(model, until=until, inject=list(faults), progress=False, **options)


@cache
def charged_twice():
    return quiet_run(payments, BYSTANDER, LOST_REPLY, CRASH)
