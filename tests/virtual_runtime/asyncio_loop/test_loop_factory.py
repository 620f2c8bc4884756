"""The factory of virtual event loops."""

import asyncio

from foundation_lab import LoopFactory, Simulation


def run(factory, coroutine):
    with asyncio.Runner(loop_factory=factory) as runner:
        return runner.run(coroutine)


def test_each_loop_has_a_new_simulation():
    factory = LoopFactory()
    assert factory.sim is None
    for _ in range(2):
        run(factory, asyncio.sleep(60))  # lab: allow-sleep it is on the virtual clock
        assert factory.sim.now == 60


def test_simulations_have_the_given_seed_or_0():
    for factory, seed in ((LoopFactory(), 0), (LoopFactory(5), 5)):
        factory().close()
        assert factory.sim.stream("a").random() == Simulation(seed).stream("a").random()


def test_options_are_passed_to_the_loop():
    async def between_readings():
        clock = asyncio.get_running_loop().time
        first = clock()
        return clock() - first

    assert run(LoopFactory(read_cost=0.25), between_readings()) == 0.25
