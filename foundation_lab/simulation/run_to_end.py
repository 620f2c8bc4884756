"""Completion of a run without loss of events, also after Ctrl-C or the failure of a model."""

from __future__ import annotations

from contextlib import ExitStack, contextmanager
from typing import TYPE_CHECKING

from foundation_lab._interface.interrupts import raise_discarded_interrupt
from foundation_lab.errors import SimulationFailed
from foundation_lab.output.progress import Progress
from foundation_lab.output.reservation import at_first_interrupt
from foundation_lab.simulation.calls.invocation import advice_on_uncaught
from foundation_lab.simulation.checks.mistakes import hint_for
from foundation_lab.telemetry.application.ownership import Scope
from foundation_lab.telemetry.masking import message_of

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from contextlib import AbstractContextManager

    from foundation_lab.output.progress import ProgressView
    from foundation_lab.simulation.engine import Simulation

    Live = Callable[[Simulation, float], AbstractContextManager[ProgressView]]


def complete(
    sim: Simulation,
    until: float,
    *,
    progress: bool | Callable[[float], object] | None = False,
    live: Live | None = None,
    before_seal: Callable[[], object] | None = None,
) -> None:
    """Run a simulation until a time, conclude its `Ending`, and seal it.

    The first Ctrl-C ends the run between two events, the second one immediately.

    Args:
        sim: The complete simulation.
        until: Virtual time of the end.
        progress: Whether to show a bar, or a function, called regularly with the virtual time.
        live: Makes a figure for the bar from the simulation and `until`.
        before_seal: Called after the run, while events can still be emitted.

    Raises:
        SimulationFailed: A model failed, or emitted an event that cannot be recorded; the exception
            carries the recording or the aggregates so far.
    """

    def interrupt() -> None:
        sim.end_of_run_checks.is_interrupted = True
        sim.stop()

    raise_discarded_interrupt()
    try:
        with (
            Scope("model"),
            at_first_interrupt(interrupt),
            _watched(sim, until, progress=progress, live=live) as watcher,
        ):
            sim.run(until=until, progress=watcher)
        if before_seal is not None:
            before_seal()
        with sim.telemetry._guard:
            sim.recorder.flush()
    except Exception as error:  # any exception of a model; keep the recording
        sim.failure = f"{type(error).__name__}: {message_of(error)}"
        message = f"The simulation failed at t={sim.now:g} s: {sim.failure}"
        if isinstance(error, sim.failures):
            message += f". {advice_on_uncaught(error)}"
        elif hint := hint_for(error):
            message += f". {hint}"
        sim.end_of_run_checks.conclude()
        if sim.keep == "events":
            raise SimulationFailed(message, sim.recording) from error
        raise SimulationFailed(message, aggregates=sim.aggregates) from error
    except BaseException:
        sim.stop()
        raise
    else:
        sim.end_of_run_checks.conclude()
    finally:
        sim.telemetry.seal()


@contextmanager
def _watched(
    sim: Simulation,
    until: float,
    *,
    progress: bool | Callable[[float], object] | None,
    live: Live | None,
) -> Iterator[Callable[[float], object] | None]:
    """Yield the function to call with the virtual time, if any."""
    own, start = progress if callable(progress) else None, float(sim.now)
    if live is None and (own is not None or progress not in {None, True}):
        yield own
        return
    with ExitStack() as stack, Progress(sim.name, "virtual seconds") as bar:
        if live is not None and bar.is_visible:
            bar.figure = stack.enter_context(live(sim, until))

        def watch(now: float) -> None:
            bar.update(now - start, until - start)
            if own is not None:
                own(now)

        yield watch if bar.is_visible else own
