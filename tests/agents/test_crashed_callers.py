"""A crashed agent gives back what it held or waited for, and takes no further step."""

from functools import partial

import pytest
import simpy

from foundation_lab import CustomService
from tests.agents.paused import Scene


def in_a_block(desk):
    with desk.request() as turn:
        yield turn
        yield 5


def with_finally(desk):
    turn = desk.request()
    yield turn
    try:
        yield 5
    finally:
        desk.release(turn)


class Counter(CustomService):
    def __init__(self, sim):
        super().__init__(sim, "counter")
        self.desk = sim.Resource()

    def request(self):
        yield from in_a_block(self.desk)


@pytest.mark.parametrize("pauses", [[], [(0.25, 9)]], ids=["running", "paused"])
@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.parametrize(("ahead", "crash", "end"), [(False, 2, 7), (True, 2, 10), (True, 6, 11)])
@pytest.mark.parametrize("how", ["block", "finally", "simpy", "priority", "service"])
def test_slot_passes_to_the_next_in_line(*, how, ahead, crash, end, is_async, pauses):
    def use(who):
        yield from call()
        scene.step(who)

    async def use_async(_):
        await sim.do(call())
        scene.step("ada")

    scene = Scene(*pauses)
    sim = scene.sim
    call = {
        "block": partial(in_a_block, sim.Resource()),
        "finally": partial(with_finally, sim.Resource()),
        "simpy": partial(in_a_block, simpy.Resource(sim)),
        "priority": partial(in_a_block, sim.PriorityResource()),
        "service": Counter(sim).request,
    }[how]
    if ahead:
        sim.process(call())
    ada = scene.start(main=use_async if is_async else lambda _: use("ada"))
    sim.call_in(1, lambda: use("next"))
    sim.call_in(crash, ada.kill)
    assert scene.run() == [(end, "next")]


@pytest.mark.parametrize(("pauses", "put"), [([], 3), ([(0.5, 2.5)], 3), ([(0.5, 2.5)], 1)])
def test_item_goes_to_the_next_incarnation(pauses, put):
    def main(_):
        scene.step((yield store.get()))

    scene = Scene(*pauses)
    store = scene.sim.Store()
    ada = scene.start(main=main)
    scene.later(put, lambda: store.put("item"))
    scene.sim.call_in(2, ada.kill)
    scene.sim.call_in(4, ada.start)
    assert scene.run() == [(4, "item")]


@pytest.mark.parametrize(("pauses", "crash"), [([], 0.5), ([(0.25, 9)], 0.5), ([(0.25, 9)], 2)])
def test_coroutine_does_not_return_from_its_call(pauses, crash):
    async def main(_):
        await scene.sim.do(scene.db.request())
        scene.step()

    scene = Scene(*pauses)
    scene.sim.call_in(crash, scene.start(main=main).kill)
    assert scene.run() == []
