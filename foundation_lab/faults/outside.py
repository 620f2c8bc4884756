"""Changes to a model's faults from outside: the arguments `inject=` and `faults=` of `lab`.

The model's own faults are left out from the moment that its simulation is created, so the run
equals that of a model without those lines. Added faults are scheduled once the model is built, as
if they were its last lines.
"""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Final, TypeAlias

from msgspec.structs import replace

from foundation_lab.errors import InvalidRecording, SchedulingError
from foundation_lab.faults.as_code import as_code, from_code
from foundation_lab.faults.fault import Fault
from foundation_lab.faults.injection import schedule_faults
from foundation_lab.faults.targets import targets_named
from foundation_lab.recording.manifest.schema import StoredFaults
from foundation_lab.simulation.creation import preparing_simulations
from foundation_lab.units.formatting import printable

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.simulation.engine import Simulation

Faults: TypeAlias = Fault | Iterable[Fault] | None

_EXAMPLE: Final = "[Pause(service='db', start=10, duration=2)]"


class FaultRefused(ValueError):
    """The model cannot take a fault from outside; this ends an experiment, and not only one run."""


@dataclass(frozen=True)
class FaultChanges:
    """The faults that are `added` to a model, and whether it `keeps_own`. It is falsy if empty."""

    added: tuple[Fault, ...] = ()
    keeps_own: bool = True

    def __bool__(self) -> bool:
        return bool(self.added) or not self.keeps_own

    def updated(self, inject: Faults, faults: bool | None) -> FaultChanges:  # noqa: FBT001  (as in `lab`)
        """Return the changes after a further call with these arguments."""
        if not isinstance(faults, bool | None):
            raise TypeError(
                "faults= accepts only True or False, to keep or leave out the model's own faults. "
                f"To add faults, pass inject={_EXAMPLE}. To set a parameter of the model, pass "
                "overrides={'faults': ...}."
            )
        keeps_own = self.keeps_own if faults is None else faults
        return FaultChanges(self.added + listed_faults("inject", inject, _EXAMPLE), keeps_own)

    def stored(self, plans: Iterable[str] = ()) -> StoredFaults | None:
        """Return the changes as data, if there are any."""
        texts = tuple(map(as_code, self.added))
        return StoredFaults(texts, self.keeps_own, tuple(plans)) if self else None

    @classmethod
    def restored(cls, stored: StoredFaults | None) -> FaultChanges:
        """Return the changes of a saved run, or raise `InvalidRecording` with a remedy."""
        if stored is None:
            return cls()
        faults = tuple(filter(None, map(from_code, stored.added)))
        if len(faults) < len(stored.added):
            message = (
                f"Cannot restore {stored}, because recordings store no code or objects. Import "
                "the classes of your own faults first, or pass the faults to lab.run again."
            )
            raise InvalidRecording(printable(message))
        return cls(faults, stored.keeps_own)

    @contextmanager
    def applied(self) -> Iterator[None]:
        """Change the simulations that the block creates, also those that it runs itself."""
        created: dict[Simulation, bool] = {}

        def prepare(sim: Simulation) -> None:
            # A model function may itself pass `inject=` to `lab.build`. For a caller further out,
            # who prepares the simulation first, those faults are the model's own.
            created[sim] = not sim.faults.leaves_own_out
            sim.faults.leaves_own_out |= not self.keeps_own
            sim.pending_injections.insert(0, partial(add, sim))

        def add(sim: Simulation) -> None:
            if created[sim]:
                created[sim] = False
                plans = [plan for fault in self.added for plan in _schedule(sim, fault)]
                sim.faults.from_outside = self.stored(plans)

        with preparing_simulations([prepare] if self else []):
            yield
        targets = [sim for sim in created if not (self.added and sim.only_records)]
        if self.added and not targets:
            raise FaultRefused(
                "Cannot apply inject=, because the model creates no Simulation. Faults need its "
                "services, workloads or agents, which a plain SimPy model does not have."
            )
        for sim in targets:
            add(sim)


UNCHANGED: Final = FaultChanges()


def listed_faults(argument: str, given: Faults, example: str) -> tuple[Fault, ...]:
    """Return the faults in an argument, or raise `TypeError` with an example."""
    is_several = isinstance(given, Iterable) and not isinstance(given, str)
    faults = () if given is None else tuple(given) if is_several else (given,)  # type: ignore[arg-type]
    for each in faults:
        if not isinstance(each, Fault):
            raise TypeError(f"{each!r} is not a fault instance. Pass {argument}={example}.")
    return faults  # type: ignore[return-value]


def _schedule(sim: Simulation, fault: Fault) -> list[str]:
    try:
        first, *others = targets = targets_named(sim, fault.service, fault)
        return schedule_faults(sim, targets if others else first, replace(fault, service=""))
    except (ValueError, SchedulingError) as error:
        sim.end_of_run_checks.abandon()
        raise FaultRefused(str(error)) from None
