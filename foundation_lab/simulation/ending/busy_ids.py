"""Which requests still have a process working for them; no event says so."""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.simulation.watching.names import is_of_model

if TYPE_CHECKING:
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.kernel.process import Process


def busy_ids(sim: Simulation) -> tuple[str, ...]:
    """Return the correlation ids of the living processes that run in the background.

    A process with a caller is awaited, or was abandoned. Those of workloads and the daemons of
    services may keep an id after their work for it is done.
    """
    workloads = {name for kind, name in sim.components if kind == "workload"}
    ids = (
        process.context.correlation_id
        for process in sim.living()
        if process.name not in workloads and process.caller is None
        if not process.daemon or _runs_model_code(process)
    )
    return tuple(dict.fromkeys(filter(None, ids)))


def _runs_model_code(process: Process) -> bool:
    code = getattr(process.generator, "gi_code", None)
    return code is not None and is_of_model(code)
