# The public names, each with the module that defines it. They are loaded when they are first used.

from foundation_lab.simulation.engine import Simulation as Simulation
from foundation_lab.simulation.node_clock import NodeClock as NodeClock
from foundation_lab.simulation.resources.disciplines import (
    AdaptiveLifo as AdaptiveLifo,
    EarliestDeadline as EarliestDeadline,
    Fifo as Fifo,
    Lifo as Lifo,
    Priority as Priority,
    Ranked as Ranked,
    Ticket as Ticket,
)
from foundation_lab.simulation.resources.fair import Fair as Fair
from foundation_lab.simulation.resources.fifo_waits import waits_in_queue as waits_in_queue
from foundation_lab.simulation.resources.resources import (
    Container as Container,
    FilterStore as FilterStore,
    PreemptiveResource as PreemptiveResource,
    PriorityResource as PriorityResource,
    PriorityStore as PriorityStore,
    Resource as Resource,
    Store as Store,
)
from foundation_lab.simulation.resources.shedding import (
    CoDel as CoDel,
    ControlledDelay as ControlledDelay,
    DeadlineAware as DeadlineAware,
)
from foundation_lab.simulation.resources.slots import Slots as Slots
from foundation_lab.virtual_runtime.asyncio_loop.executor import (
    Inline as Inline,
    Workers as Workers,
)
