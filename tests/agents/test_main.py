"""An agent runs a loop beside its mailbox."""

import asyncio

import pytest

from foundation_lab import Crash, inject
from tests.recording.sessions.teams import team


def tick(agent):
    while True:
        agent.disk.setdefault("ticks", []).append(agent.sim.now)
        yield 1.0


async def tick_in_a_coroutine(agent):
    while True:
        agent.disk.setdefault("ticks", []).append(agent.sim.now)
        await asyncio.sleep(1)  # lab: allow-sleep it is on the virtual clock


@pytest.mark.parametrize("main", [tick, tick_in_a_coroutine])
def test_main_runs_after_on_start_beside_the_behaviour_and_again_after_a_crash(main):
    def on_start(agent):
        yield 0.5

    handled = []
    sim, _, (ada, bela, *_) = team(
        latency=1, main=main, on_start=on_start, behaviour=lambda *_: handled.append(sim.now)
    )
    bela.send("ada", "hello")
    inject(sim, ada, Crash(start=2, down_for=3))
    sim.run(until=7)
    assert ada.disk["ticks"] == [0.5, 1.5, 5.5, 6.5]
    assert handled == [1]


def test_a_simulated_failure_in_main_crashes_the_agent():
    def main(agent):
        yield 1.0
        raise ConnectionError

    sim, _, (ada, *_) = team(main=main)
    sim.run(until=2)
    assert ada.state == "failed"


def test_main_that_is_no_function_is_refused():
    with pytest.raises(TypeError, match=r"function.* agent"):
        team(main=3)
