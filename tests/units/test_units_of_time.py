"""A model emits the same events in the same order whatever its unit of time."""

from __future__ import annotations

from importlib import import_module
from pkgutil import walk_packages
from typing import TYPE_CHECKING, Any

import pytest

import foundation_lab
from foundation_lab import CustomService, Simulation, Timeout
from foundation_lab.faults.fault import Fault
from foundation_lab.quantities import PositiveSeconds
from foundation_lab.services.service import Service
from foundation_lab.workloads.request import Sender
from tests.plain_arguments import WRAPPERS
from tests.units.models import MODELS, Model, plain_model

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


def course(model: Model, unit: float) -> tuple[list[Any], Simulation]:
    """Run a model for 60 units; return its events in order, and the simulation."""
    sim = Simulation(seed=7)
    model(sim, lambda units: units * unit)
    sim.run(until=60 * unit)
    sim.check_invariants()
    events = sim.recording.events.select("event", "service")
    return events.rows(), sim


@pytest.mark.parametrize("name", MODELS)
def test_model_emits_the_same_events_in_every_unit_of_time(name: str) -> None:
    assert_is_the_same_in_every_unit(MODELS[name])


def assert_is_the_same_in_every_unit(model: Model) -> None:
    expected, _ = course(model, 1.0)
    assert len(expected) > 50
    for unit in UNITS:
        found, _ = course(model, unit)
        assert found == expected, f"in a unit of {unit} s; compare times with `instants`"


PLACES = ("foundation_lab.faults", "foundation_lab.services", "foundation_lab.workloads")


def test_models_cover_every_service_fault_and_workload():
    found = set()
    for model in MODELS.values():
        _, sim = course(model, 1.0)
        found |= {type(component).__name__ for component in sim.components.values()}
        if any(isinstance(each, CustomService) for each in sim.components.values()):
            found.add("CustomService")  # only its subclasses take calls
        if "foundation.fault.injected" in sim.recording.counts:
            found |= set(sim.recording.frame("fault.injected")["kind"])
    services = {cls.__name__ for cls in (*kinds(Service), *kinds(Sender))}
    faults = {cls.__name__ if cls.__name__ in NO_MODEL else cls.kind for cls in kinds(Fault)}
    for wrapper in WRAPPERS:
        if wrapper.__name__ not in found | NO_MODEL:
            assert_is_the_same_in_every_unit(plain_model(wrapper))
            found.add(wrapper.__name__)
    assert (services | faults) - found == NO_MODEL, "write a model for it in tests/units/models.py"


def test_plain_model_notices_a_comparison_that_depends_on_the_unit():
    class Careless(Service):
        def __init__(self, sim, name, pause: PositiveSeconds):
            self.pause, self.last = pause, 0.0
            super().__init__(sim, name)

        def call(self, fn):
            if self.sim.now - self.last >= self.pause:
                self.last = self.sim.now
                self.check_health()
            yield from fn()

    assert_is_the_same_in_every_unit(plain_model(Timeout))
    with pytest.raises(AssertionError, match="in a unit of"):
        assert_is_the_same_in_every_unit(plain_model(Careless))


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
