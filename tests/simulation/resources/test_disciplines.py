"""Queue disciplines: the order in which requests are served, and which are shed."""

from __future__ import annotations

import math
import pickle
from typing import TYPE_CHECKING, Any

import pytest
import simpy

from foundation_lab.errors import LoadShed, Rejected
from foundation_lab.simulation.engine import Simulation
from foundation_lab.simulation.resources.disciplines import (
    AdaptiveLifo,
    EarliestDeadline,
    Fifo,
    Lifo,
    Priority,
    Ticket,
    ticket_for,
)
from foundation_lab.simulation.resources.fair import Fair
from foundation_lab.simulation.resources.shedding import CoDel, ControlledDelay, DeadlineAware
from foundation_lab.simulation.resources.slots import Slots

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from foundation_lab.simulation.kernel.process import Process
    from foundation_lab.simulation.resources.disciplines import QueueDiscipline

DISCIPLINES: dict[str, Callable[[], QueueDiscipline]] = {
    "Fifo": Fifo,
    "Lifo": Lifo,
    "AdaptiveLifo": lambda: AdaptiveLifo(2),
    "Priority": Priority,
    "EarliestDeadline": EarliestDeadline,
    "Fair": Fair,
    "CoDel": CoDel,
    "ControlledDelay": ControlledDelay,
    "DeadlineAware": DeadlineAware,
}


def arrive(
    sim: Simulation, slots: Slots, at: float, hold: float, ticket: Ticket | None = None
) -> Process:
    """Start a process that waits for a slot.

    Its value is the time of the grant, or the reason and the time of leaving the queue.
    """

    def request() -> Generator[Any, Any, Any]:
        yield at
        turn = slots.claim(ticket)
        if turn is not None:
            try:
                yield from slots.wait(turn)
            except LoadShed as shed:
                return shed.reason, sim.now
            except simpy.Interrupt:
                return "left", sim.now
        got = sim.now
        yield hold
        slots.release()
        return got

    return sim.process(request())


def values(sim: Simulation, arrivals: list[Process]) -> list[Any]:
    sim.run()
    return [each.value for each in arrivals]


def test_lifo_serves_the_newest_request_first() -> None:
    sim = Simulation(seed=1)
    slots = Slots(sim, 1, discipline=Lifo())
    waiters = [arrive(sim, slots, at, 10) for at in (0, 1, 2, 3)]
    assert values(sim, waiters) == [0, 30, 20, 10]


def test_full_lifo_sheds_the_oldest_request() -> None:
    sim = Simulation(seed=2)
    slots = Slots(sim, 1, discipline=Lifo(longest=2))
    waiters = [arrive(sim, slots, at, 10) for at in (0, 1, 2, 3, 4)]
    assert values(sim, waiters) == [0, ("overflow", 3), ("overflow", 4), 20, 10]
    assert (slots.used, slots.waiting) == (0, 0)


def test_requests_that_left_do_not_fill_the_queue() -> None:
    sim = Simulation(seed=3)
    slots = Slots(sim, 1, discipline=Lifo(longest=2))
    waiters = [arrive(sim, slots, at, 10) for at in (0, 1, 2, 3)]
    sim.call_at(2.5, waiters[1].interrupt)
    assert values(sim, waiters) == [0, ("left", 2.5), 20, 10]


def test_adaptive_lifo_is_last_in_first_out_above_its_threshold() -> None:
    sim = Simulation(seed=4)
    slots = Slots(sim, 1, discipline=AdaptiveLifo(2))
    waiters = [arrive(sim, slots, at, 10) for at in (0, 1, 2, 3, 4)]
    # last in, first out with 4 and 3 waiting; then first in, first out
    assert values(sim, waiters) == [0, 30, 40, 20, 10]


def test_adaptive_lifo_below_its_threshold_is_first_in_first_out() -> None:
    sim = Simulation(seed=5)
    slots = Slots(sim, 1, discipline=AdaptiveLifo(3))
    waiters = [arrive(sim, slots, at, 10) for at in (0, 1, 2, 3)]
    assert values(sim, waiters) == [0, 10, 20, 30]


def test_smallest_priority_is_first_and_ties_keep_their_order() -> None:
    sim = Simulation(seed=6)
    slots = Slots(sim, 1, discipline=Priority())
    ranks = (5, 1, 0, 1, 0)
    waiters = [arrive(sim, slots, k, 10, Ticket(rank)) for k, rank in enumerate(ranks)]
    assert values(sim, waiters) == [0, 30, 10, 40, 20]


def test_earliest_deadline_is_first_and_none_is_last() -> None:
    sim = Simulation(seed=7)
    slots = Slots(sim, 1, discipline=EarliestDeadline())
    deadlines = (math.inf, math.inf, 90, 50, 90)
    waiters = [arrive(sim, slots, k, 10, Ticket(0, when)) for k, when in enumerate(deadlines)]
    assert values(sim, waiters) == [0, 40, 20, 10, 30]


def test_request_that_cannot_meet_its_deadline_is_shed_at_its_turn() -> None:
    sim = Simulation(seed=8)
    slots = Slots(sim, 1, discipline=DeadlineAware(needs=2))
    deadlines = (math.inf, 5, 11.9, 12, math.inf)
    waiters = [arrive(sim, slots, k, 10, Ticket(0, when)) for k, when in enumerate(deadlines)]
    assert values(sim, waiters) == [0, ("deadline", 10), ("deadline", 10), 10, 20]


def test_request_is_too_late_exactly_at_its_deadline() -> None:
    sim = Simulation(seed=9)
    slots = Slots(sim, 1, discipline=DeadlineAware())
    waiters = [arrive(sim, slots, 0, 10, Ticket(0, when)) for when in (99, 10, 10.5)]
    assert values(sim, waiters) == [0, ("deadline", 10), 10]


def test_slot_is_free_after_all_requests_were_shed() -> None:
    sim = Simulation(seed=10)
    slots = Slots(sim, 1, discipline=DeadlineAware())
    waiters = [arrive(sim, slots, at, 10, Ticket(0, 5 if at else 99)) for at in (0, 1, 2)]
    late = arrive(sim, slots, 20, 1, Ticket(0, 99))
    assert values(sim, [*waiters, late]) == [0, ("deadline", 10), ("deadline", 10), 20]
    assert slots.used == 0
    assert slots.violations() == []


def test_earliest_deadline_first_serves_more_requests_in_time() -> None:
    served = {}
    for earliest in (False, True):
        sim = Simulation(seed=11)
        slots = Slots(sim, 1, discipline=DeadlineAware(needs=10, earliest_first=earliest))
        waiters = [arrive(sim, slots, 0, 10, Ticket(0, when)) for when in (99, 40, 20)]
        served[earliest] = values(sim, waiters)
    assert served == {False: [0, 10, ("deadline", 20)], True: [0, 20, 10]}


def test_controlled_delay_lets_a_burst_wait_for_the_interval() -> None:
    sim = Simulation(seed=12)
    slots = Slots(sim, 1, discipline=ControlledDelay(0.005, 0.1))
    waiters = [arrive(sim, slots, 0, 0.05) for _ in range(4)]
    assert values(sim, waiters) == [0, 0.05, 0.1, ("delay", 0.05 + 0.05 + 0.05)]


def test_controlled_delay_sheds_a_standing_queue_after_the_target() -> None:
    discipline = ControlledDelay(0.005, 0.1)
    sim = Simulation(seed=13)
    slots = Slots(sim, 1, discipline=discipline)
    first = [arrive(sim, slots, at, 0.14) for at in (0, 0.08)]  # a standing queue from 0.08 on
    at_the_border = arrive(sim, slots, 0.08, 0.2)
    late = arrive(sim, slots, 0.3, 0.0)
    later = arrive(sim, slots, 0.335, 0.0)  # waits 0.005 seconds
    assert values(sim, [*first, at_the_border, late, later]) == [
        0,
        0.14,
        ("delay", 0.14 + 0.14),
        0.3,
        0.335,
    ]


def test_controlled_delay_has_the_limits_of_fail_at_scale() -> None:
    discipline = ControlledDelay()
    sim = Simulation(seed=14)
    slots = Slots(sim, 1, discipline=discipline)
    limits = []

    def join(at: float) -> None:
        def now() -> None:
            turn = slots.claim()
            limits.append((at, None if turn is None else turn.limit))

        sim.call_at(at, now)

    for at in (0.0, 1.0, 1.05, 1.1, 1.11, 2.0):
        join(at)
    sim.run()
    assert limits == [
        (0.0, None),
        (1.0, 0.1),
        (1.05, 0.1),
        (1.1, 0.1),  # empty at 1.0: exactly an interval ago
        (1.11, 0.005),
        (2.0, 0.005),
    ]


def test_codel_sheds_a_standing_queue_but_not_a_burst() -> None:
    served = {}
    for name, load in (("burst", 10), ("overload", 400)):
        sim = Simulation(seed=15)
        slots = Slots(sim, 1, discipline=CoDel())
        gap = 0.0 if name == "burst" else 0.008
        waiters = [arrive(sim, slots, k * gap, 0.01) for k in range(load)]
        found = values(sim, waiters)
        served[name] = [each for each in found if isinstance(each, float | int)]
        assert slots.violations() == []
    assert len(served["burst"]) == 10
    assert len(served["overload"]) < 400


def test_codel_does_not_shed_a_queue_that_empties() -> None:
    sim = Simulation(seed=16)
    discipline = CoDel()
    slots = Slots(sim, 1, discipline=discipline)
    arrive(sim, slots, 0, 0.05)
    leavers = [arrive(sim, slots, 0, 0.02) for _ in range(5)]
    for leaver in leavers[1:]:
        sim.call_at(0.06, leaver.interrupt)
    again = [arrive(sim, slots, 5, 0.02) for _ in range(5)]
    sim.run()
    assert [each.value for each in again] == pytest.approx([5, 5.02, 5.04, 5.06, 5.08])


def test_shedding_works_with_any_inner_discipline() -> None:
    sim = Simulation(seed=17)
    slots = Slots(sim, 1, discipline=ControlledDelay(0.5, 15, order=AdaptiveLifo(1)))
    waiters = [arrive(sim, slots, at, 10) for at in (0, 1, 2, 3)]
    # at 10 the last; at 20 the one before, who has waited for 18
    assert values(sim, waiters) == [0, ("delay", 20), ("delay", 20), 10]


def test_shed_request_is_rejected_with_a_reason() -> None:
    shed = LoadShed("sent away", "codel")
    assert isinstance(shed, Rejected)
    assert (str(shed), shed.reason, shed.outcome) == ("sent away", "codel", "rejected")


def test_interrupt_wins_over_shedding_at_the_same_instant() -> None:
    sim = Simulation(seed=18)
    slots = Slots(sim, 1, discipline=DeadlineAware())
    arrive(sim, slots, 0, 10)
    waiter = arrive(sim, slots, 1, 10, Ticket(0, 5))

    def both() -> None:
        slots.release()
        slots.try_acquire()
        waiter.interrupt()

    sim.call_at(7, both)
    sim.run()
    assert waiter.value == ("left", 7)
    assert (slots.used, slots.waiting) == (0, 0)


@pytest.mark.parametrize("name", DISCIPLINES)
def test_one_discipline_gives_each_set_of_slots_its_own_queue(name: str) -> None:
    sim = Simulation(seed=19)
    discipline = DISCIPLINES[name]()
    first, second = (Slots(sim, 1, discipline=discipline) for _ in range(2))
    first.claim(), first.claim()
    assert [len(first.discipline), len(second.discipline), len(discipline)] == [1, 0, 0]
    assert repr(pickle.loads(pickle.dumps(discipline))) == repr(first.discipline)


def test_discipline_of_the_user_serves_its_first_queue_itself_and_is_then_rebuilt() -> None:
    class Scaled(Priority):
        def __init__(self, factor: int) -> None:
            super().__init__()
            self.factor = factor

    sim, mine = Simulation(seed=19), Scaled(3)
    first, second = (Slots(sim, 1, discipline=CoDel(order=mine)) for _ in range(2))
    first.claim(), first.claim()
    assert [len(mine), len(second.discipline)] == [1, 0]
    assert repr(second.discipline) == "CoDel(order=Scaled(factor=3))"


def test_copy_has_the_values_that_were_assigned_before_use() -> None:
    class Counting(Lifo):
        served = 0

    sim, mine, built_in = Simulation(seed=19), Counting(), Lifo()
    mine.longest = built_in.longest = 3
    Slots(sim, 1, discipline=mine)
    mine.served = 7
    given = (mine, built_in, pickle.loads(pickle.dumps(built_in)))
    copies: list[Any] = [Slots(sim, 1, discipline=each).discipline for each in given]
    assert [copy.longest for copy in copies] == [3, 3, 3]
    assert copies[0].served == 0


def test_empty_disciplines_of_different_kinds_are_different_settings() -> None:
    assert Fifo() != Lifo()
    assert len({Fifo(), Lifo(), Lifo(3)}) == 3


@pytest.mark.parametrize("name", DISCIPLINES)
def test_requests_that_left_are_removed_from_every_queue(name: str) -> None:
    sim = Simulation(seed=20)
    slots = Slots(sim, 1, discipline=DISCIPLINES[name]())
    discipline = slots.discipline
    slots.try_acquire()
    waiters = [arrive(sim, slots, 0, 1) for _ in range(100)]
    sim.run(until=1)
    for waiter in waiters[:-1]:
        waiter.interrupt()
    sim.run(until=2)
    assert slots.waiting == 1
    assert len(discipline) < 20
    assert slots.violations() == []
    slots.fail_all(lambda: LoadShed("all go", "all"))
    sim.run()
    assert waiters[-1].value == ("all", 2)
    assert len(discipline) == slots.waiting == 0


@pytest.mark.parametrize(
    ("make", "message"),
    [
        (lambda: Lifo(longest=0), "longest=0"),
        (lambda: Lifo(longest=True), "longest=True"),
        (lambda: AdaptiveLifo(-1), "threshold=-1"),
        (lambda: CoDel(target=0), "target=0"),
        (lambda: CoDel(keep=-1), "keep=-1"),
        (lambda: ticket_for(1.5, None), "priority=1.5 is invalid"),  # type: ignore[arg-type]
        (lambda: ticket_for(1, math.nan), "deadline=nan is invalid"),
        (lambda: ControlledDelay(interval=math.inf), "interval=inf"),
        (lambda: DeadlineAware(needs=-1), "needs=-1"),
        (lambda: DeadlineAware(earliest_first=True, order=Fifo()), "mutually exclusive"),
    ],
)
def test_invalid_arguments_are_refused(make: Callable[[], object], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        make()


def test_index_error_in_a_discipline_is_raised() -> None:
    class Broken(Fifo):
        def popleft(self) -> Any:
            message = "a bug"
            raise IndexError(message)

    sim = Simulation(seed=21)
    slots = Slots(sim, 1, discipline=Broken())
    slots.claim()
    slots.claim()
    with pytest.raises(IndexError, match="a bug"):
        slots.release()
