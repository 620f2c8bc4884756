"""Background operations, which run beside their caller and emit events when they start and end."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from foundation_lab.simulation.calls.invocation import error_name, ignore_failure, invoke
from foundation_lab.simulation.open_work import CALLS, OpenItem, stating
from foundation_lab.telemetry import events

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.kernel.process import Process


def start(sim: Simulation, operation: str, fn: Callable[[], Any]) -> Process:
    """Start `fn` in the background.

    The operation emits ``async.started``, then ``async.completed`` or ``async.failed``.

    The operation inherits the node and correlation id of the process that starts it, and that
    process's last event is recorded as the operation's cause. An operation that is interrupted at
    the instant it starts still emits ``async.started`` before ``async.failed``.

    This corresponds to ``asyncio.create_task``. If a task fails and is never awaited, asyncio only
    logs its exception, whereas an operation's failure is always recorded.

    Args:
        sim: The simulation.
        operation: Name of the operation.
        fn: Function that returns a generator, a SimPy event or a plain value.

    Returns:
        The process. Yield it to wait for the result, or interrupt it to cancel the operation. If
        nothing is waiting for it, a failure or an interrupt ends only the operation.

    Examples:
        >>> from foundation_lab import Simulation
        >>> from foundation_lab.services import async_operation
        >>> sim = Simulation(seed=1)
        >>> def client():
        ...     job = async_operation.start(sim, "upload", lambda: sim.sleep(4))
        ...     yield 2  # other work
        ...     yield job
        ...     return sim.now
        >>> sim.run(sim.process(client()))
        4.0
    """
    operation_id = f"{operation}-{sim.telemetry.new_id()[:8]}"
    process = sim.process(_run(sim, operation, operation_id, fn), name=operation)
    process.callbacks.append(ignore_failure)
    return process


@stating(lambda own: OpenItem(CALLS, own["operation"], float(own["began"])))
def _run(
    sim: Simulation, operation: str, operation_id: str, fn: Callable[[], Any]
) -> Generator[Any, Any, Any]:
    began = sim.now
    sim.telemetry.emit(events.async_operation.Started(operation, operation_id))
    try:
        result = yield from invoke(fn)
    except BaseException as error:
        sim.telemetry.emit(
            events.async_operation.Failed(
                operation, operation_id, error_name(error), sim.now - began
            )
        )
        raise
    sim.telemetry.emit(events.async_operation.Completed(operation, operation_id, sim.now - began))
    return result
