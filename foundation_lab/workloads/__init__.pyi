# The public names, each with the module that defines it. They are loaded when they are first used.

from foundation_lab.workloads.arrivals import (
    constant_rate as constant_rate,
    counts_per_interval as counts_per_interval,
    piecewise as piecewise,
    poisson as poisson,
    timestamps as timestamps,
)
from foundation_lab.workloads.bursts import (
    bootstrap_arrivals as bootstrap_arrivals,
    on_off as on_off,
    switching as switching,
)
from foundation_lab.workloads.changing_rates import (
    diurnal as diurnal,
    ramp as ramp,
    sinusoidal as sinusoidal,
    spikes as spikes,
    staircase as staircase,
)
from foundation_lab.workloads.closed_loop import ClosedLoop as ClosedLoop
from foundation_lab.workloads.sessions import PageGraph as PageGraph, Sessions as Sessions
from foundation_lab.workloads.trace_replay import (
    TraceReplay as TraceReplay,
    from_recording as from_recording,
)
from foundation_lab.workloads.workload import PacedUsers as PacedUsers, Workload as Workload
