"""What happens to a random world of services, step by step."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from foundation_lab.workloads.sessions import Sessions
from tests.services.world_clients import add_a_client
from tests.services.world_ends import an_end
from tests.services.world_troubles import (
    END,
    add_a_fault,
    add_a_monitor,
    add_a_supervisor,
    meddle,
    react,
)
from tests.services.world_wrappers import some_stages
from tests.services.worlds import World, alone, try_once

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.simulation.engine import Simulation
    from tests.services.worlds import Pick


class Course:
    """A world, and the faults and actions that affect it."""

    def __init__(
        self,
        pick: Pick,
        *,
        telemetry: bool = True,
        begin: Callable[[Simulation], object] | None = None,
    ) -> None:
        self.world = world = World(pick, telemetry=telemetry, begin=begin)
        ends = [an_end(world) for _ in range(pick([1, 2, 3]))]
        chains = [some_stages(world) for _ in range(pick([1, 2]))]
        for _ in range(pick([1, 2, 3])):
            add_a_client(world, pick(ends), pick(chains))
        for _ in range(pick([0, 1, 2])):
            add_a_supervisor(world)
        if pick([False, False, True]):
            add_a_monitor(world)
        self.needs_telemetry = False
        for _ in range(pick([1, 0, 2, 3, 5])):
            self.needs_telemetry |= add_a_fault(world)
        meddle(world, pick([0, 1, 2, 4, 6]))
        listeners = pick([0, 0, 1, 2])
        react(world, listeners)
        self.needs_telemetry |= listeners > 0
        world.plans.sort(key=lambda plan: plan[0])
        self.looks = sorted({pick([0.0, 0.25, 1.0, 1.5, 2.0, 3.125, 5.0, 7.75]) for _ in range(4)})

    def run(self) -> None:
        """Run the simulation to its end and check the invariants on the way."""
        world, sim = self.world, self.world.sim
        for look in self.looks:
            if look > sim.now:
                sim.run(until=look)
            sim.check_invariants()
        sim.run(until=END)
        sim.check_invariants()
        world.end_workloads()
        sim.run(until=END + 1)
        world.heal()
        sim.check_invariants()
        sim.run(until=60)
        sim.check_invariants()
        kept = world.kept_for_good()
        assert kept == {}, kept
        assert not world.under_way
        active = [each.active for each in world.things(Sessions)]
        assert not any(active), active

    def works_again(self) -> None:
        """Check that every stage and every end can serve a call again."""
        world, sim = self.world, self.world.sim
        world.heal()
        for number, call in enumerate([*map(alone, world.stages), *world.ends]):
            for _ in range(40):
                ask = sim.process(try_once(sim, call))
                sim.run(until=sim.now + 5)
                assert ask.triggered
                if ask.value == "ok":
                    break
                world.heal()
            else:
                message = f"call {number} is never served again: {ask.value}"
                raise AssertionError(message)
        sim.check_invariants()
        kept = world.kept_for_good()
        assert kept == {}, kept

    def fate(self) -> Any:
        """Return the final state, as far as it is known without telemetry."""
        return (
            [(a.client, a.began, a.ended, a.outcome, a.error) for a in self.world.answers],
            self.world.state(),
        )
