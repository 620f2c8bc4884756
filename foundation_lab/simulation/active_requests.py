"""Finds the requests that a process or task is still working on, which no event records."""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.simulation.resources.watching.names import is_of_model

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.kernel.process import Process
    from foundation_lab.telemetry.context import Context


def busy_ids(sim: Simulation) -> tuple[str, ...]:
    """Return the correlation ids of the live processes and tasks that run in the background.

    Processes with a caller are skipped, because they are either awaited or abandoned. So are
    workload processes and service daemons, which may keep an id after they have finished with it.
    """
    workloads = {name for kind, name in sim.components if kind == "workload"}
    contexts = [
        process.context
        for process in sim.living()
        if process.name not in workloads and process.caller is None
        if not process.daemon or _runs_model_code(process)
    ]
    ids = (context.correlation_id for context in (*contexts, *_contexts_of_tasks(sim)))
    return tuple(dict.fromkeys(filter(None, ids)))


def _contexts_of_tasks(sim: Simulation) -> Iterator[Context]:
    """Yield the contexts of tasks, except calls and agents, which keep their last message's id."""
    loop = sim.coroutine_runner.loop
    for task in () if loop is None else loop.pending_tasks():
        emitter = getattr(task, "emitter", None)
        if emitter is not None and not emitter.is_call and emitter.context.owner is None:
            yield emitter.context


def _runs_model_code(process: Process) -> bool:
    code = getattr(process.generator, "gi_code", None)
    return code is not None and is_of_model(code)
