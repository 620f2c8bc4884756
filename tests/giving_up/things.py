"""One resource of each kind, with a common interface: acquired by `take`, returned by `give`."""

from __future__ import annotations

import simpy

from foundation_lab.services import ConnectionManager, Queue, ResourceManager
from foundation_lab.simulation.engine import Simulation
from foundation_lab.simulation.resources.slots import Slots


class Place:
    """A slot of `Slots`."""

    def __init__(self, sim):
        self.slots = Slots(sim, 1)

    def take(self):
        """Return a generator or event that waits for the resource and whose result it is."""
        return self.slots.acquire()

    def give(self, _result):
        """Return the resource."""
        self.slots.release()

    def left(self):
        """Return the numbers of free resources and waiting requests: (1, 0) if nothing is lost."""
        return self.slots.free, self.slots.waiting


class PlaceOfAFunction(Place):
    """A slot acquired by a user's generator that returns None."""

    def take(self):
        def take():
            yield from self.slots.acquire()

        return take()


class Turn:
    """A slot of a resource."""

    make = staticmethod(Simulation.Resource)

    def __init__(self, sim):
        self.sim, self.desk = sim, self.make(sim)

    def take(self):
        def take():
            turn = self.desk.request()
            yield from self.sim.with_timeout(turn, 1000)
            return turn

        return take()

    def give(self, turn):
        self.desk.release(turn)

    def left(self):
        return 1 - self.desk.count, len(self.desk.queue)


class TurnOfSimPy(Turn):
    make = simpy.Resource


class UrgentTurn(Turn):
    make = staticmethod(Simulation.PriorityResource)


class PreemptiveTurn(Turn):
    make = simpy.PreemptiveResource


class Item:
    """An item of a store."""

    make = staticmethod(Simulation.Store)

    def __init__(self, sim):
        self.store = self.make(sim)
        self.store.put("it")

    def take(self):
        return self.store.get()

    def give(self, item):
        self.store.put(item)

    def left(self):
        return self.store.items.count("it"), len(self.store.get_queue)


class ItemOfSimPy(Item):
    make = simpy.Store


class FilteredItem(Item):
    make = staticmethod(Simulation.FilterStore)


class SmallestItem(Item):
    make = simpy.PriorityStore


class Amount:
    """The whole content of a container."""

    def __init__(self, sim):
        self.tank = sim.Container(init=1)

    def take(self):
        return self.tank.get(1)

    def give(self, _result):
        self.tank.put(1)

    def left(self):
        return self.tank.level, len(self.tank.get_queue)


class Connection:
    """The connection of a pool."""

    def __init__(self, sim):
        self.pool = ConnectionManager(sim, "db", size=1, checkout_timeout=None)

    def take(self):
        return self.pool.checkout()

    def give(self, connection):
        connection.release()

    def left(self):
        return self.pool.free, self.pool.waiting


class Token:
    """A token of a resource manager."""

    def __init__(self, sim):
        self.manager = ResourceManager(sim, "lab", {"gpu": 1})

    def take(self):
        return self.manager.acquire("gpu")

    def give(self, token):
        token.release()

    def left(self):
        return self.manager.free("gpu"), 0


class Message:
    """A message of a queue that is returned without an acknowledgement."""

    def __init__(self, sim):
        self.queue = Queue(sim, "orders", visibility_timeout=None)
        self.queue.offer("it")

    def take(self):
        return self.queue.receive()

    def give(self, delivery):
        delivery.nack()

    def left(self):
        return self.queue.waiting, len(self.queue.deliveries.receivers)


THINGS = (
    Place,
    PlaceOfAFunction,
    Turn,
    TurnOfSimPy,
    UrgentTurn,
    PreemptiveTurn,
    Item,
    ItemOfSimPy,
    FilteredItem,
    SmallestItem,
    Amount,
    Connection,
    Token,
    Message,
)
