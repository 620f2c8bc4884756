"""A model emits the same events in the same order whatever its unit of time."""

from __future__ import annotations

from importlib import import_module
from pkgutil import walk_packages
from typing import TYPE_CHECKING, Any

import pytest

import foundation_lab
from foundation_lab import Simulation
from foundation_lab.faults.fault import Fault
from foundation_lab.services.service import Service
from foundation_lab.workloads.request import Sender
from tests.units.models import MODELS

if TYPE_CHECKING:
    from collections.abc import Iterator

UNITS = (0.1, 0.3, 0.7, 1000.0)
NO_MODEL = {
    "CallLimiter",  # base class
    "ClientRateLimiter",  # its bucket and its rate meter have fixed lengths in seconds
    "CountingService",  # base class
    "Impairment",  # base class
    "Loss",  # base class
    "QueueingResponder",  # base class
    "RequestFault",  # base class
    "Responder",  # base class
    "Server",  # its own tests compare random graphs in several units
    "SlotService",  # base class
    "Slowing",  # base class
}


def course(name: str, unit: float) -> tuple[list[Any], Simulation]:
    """Run a model for 60 units; return its events in order, and the simulation."""
    sim = Simulation(seed=7)
    MODELS[name](sim, lambda units: units * unit)
    sim.run(until=60 * unit)
    sim.check_invariants()
    events = sim.recording.events.select("event", "service")
    return events.rows(), sim


@pytest.mark.parametrize("name", MODELS)
def test_model_emits_the_same_events_in_every_unit_of_time(name: str) -> None:
    expected, _ = course(name, 1.0)
    assert len(expected) > 50
    for unit in UNITS:
        found, _ = course(name, unit)
        assert found == expected, f"in a unit of {unit} s"


PLACES = ("foundation_lab.faults", "foundation_lab.services", "foundation_lab.workloads")


def test_models_cover_every_service_fault_and_workload():
    found = set()
    for name in MODELS:
        _, sim = course(name, 1.0)
        found |= {type(component).__name__ for component in sim.components.values()}
        if "foundation.fault.injected" in sim.recording.counts:
            found |= set(sim.recording.frame("fault.injected")["kind"])
    services = {cls.__name__ for cls in (*kinds(Service), *kinds(Sender))}
    faults = {cls.__name__ if cls.__name__ in NO_MODEL else cls.kind for cls in kinds(Fault)}
    assert (services | faults) - found == NO_MODEL


def kinds(base: type[Any]) -> Iterator[type[Any]]:
    """Yield the subclasses of a class after all modules of the package are imported."""
    for module in walk_packages(foundation_lab.__path__, "foundation_lab."):
        if module.name.startswith(PLACES):
            import_module(module.name)
    yield from below(base)


def below(base: type[Any]) -> Iterator[type[Any]]:
    """Yield the direct and indirect subclasses of a class in the modules of `PLACES`."""
    for cls in base.__subclasses__():
        if cls.__module__.startswith(PLACES):
            yield cls
        yield from below(cls)
