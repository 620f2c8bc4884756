"""The oracles cover every component, and use only public names, so they can guard any rewrite."""

from __future__ import annotations

import ast
import pkgutil
import re
from collections.abc import Iterator
from importlib import import_module
from pkgutil import walk_packages
from typing import Any

import pytest

import foundation_lab
from foundation_lab import CustomService, Service, Timeout
from foundation_lab.agents import protocols
from foundation_lab.faults import Fault
from foundation_lab.scenario.sections import services
from foundation_lab.units.quantities import PositiveSeconds
from foundation_lab.workloads.request import Sender
from tests.plain_arguments import SERVERS, WRAPPERS
from tests.suites import ROOT
from tests.time_units.models import MODELS, plain_model
from tests.time_units.scaling import assert_is_the_same_in_every_unit, course
from tests.verdicts.numbers import USUAL
from tests.verdicts.systems import draw_system

ORACLES = [
    *(
        path
        for name in ("verdicts", "theory", "twins", "time_units")
        for path in sorted((ROOT / "tests" / name).rglob("*.py"))
    ),
    *(
        ROOT / "benchmarks" / f"{name}.py"
        for name in ("calibration", "queue_output", "recovery", "busy_queues", "studies")
    ),
]

COMMAND_LINE = "foundation_lab.cli.app"
"""This runs the documented commands without the cost of a process."""

NOT_PRIVATE = {"_repr_html_", "_replace", "_asdict"}
"""Public methods of notebooks and named tuples, despite their underscore."""


def public_names():
    """Return the dotted names of the packages in the API reference, and of their exports."""
    page = (ROOT / "docs" / "api.md").read_text(encoding="utf-8")
    listed = re.findall(r"\[`(\w+)`\]", page.partition("## Packages")[2])
    listed.append("agents.protocols")
    names = {COMMAND_LINE}
    for package in ["foundation_lab", *(f"foundation_lab.{name}" for name in listed)]:
        exports = getattr(import_module(package), "__all__", ())
        names |= {package, *(f"{package}.{name}" for name in exports)}
    return names


def internals_in(source, public):
    """Yield the internal names that a file imports, and the private attributes that it reads."""
    tree = ast.parse(source)
    own = {node.name for node in ast.walk(tree) if isinstance(node, ast.FunctionDef)}
    for node in ast.walk(tree):
        if isinstance(node, ast.Import | ast.ImportFrom):
            prefix = f"{node.module}." if isinstance(node, ast.ImportFrom) else ""
            names = {prefix + alias.name for alias in node.names} - public
            yield from (name for name in names if name.startswith("foundation_lab"))
        elif isinstance(node, ast.Attribute) and re.match("_[a-z]", node.attr):
            is_own = ast.unparse(node.value) == "self" or node.attr in own
            if not is_own and node.attr not in NOT_PRIVATE:
                yield node.attr


def test_oracles_use_only_public_names():
    public = public_names()
    found = [
        (path.relative_to(ROOT).as_posix(), name)
        for path in ORACLES
        for name in internals_in(path.read_text(encoding="utf-8"), public)
    ]
    assert not found, "move such a check to the tests of the module that it needs"


@pytest.mark.parametrize(
    "source",
    [
        "from foundation_lab.simulation.engine import Simulation",
        "from foundation_lab.reporting import findings",
        "import foundation_lab.units.formatting",
        "lab.impact(run)._card",
    ],
)
def test_an_internal_name_is_noticed(source):
    assert list(internals_in(source, public_names()))


def test_usual_systems_have_every_service_and_protocol():
    systems = [draw_system(number) for number in range(USUAL)]
    kinds = {service["kind"] for system in systems for service in system.services.values()}
    assert kinds == set(services.KINDS), "add the new service to tests/verdicts/systems.py"
    modules = {module.name for module in pkgutil.iter_modules(protocols.__path__)} - {"protocol"}
    assert modules <= {system.protocol for system in systems}, "add it to tests/verdicts/teams.py"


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
    for cls in (*WRAPPERS, *SERVERS):
        if cls.__name__ not in found | NO_MODEL:
            assert_is_the_same_in_every_unit(plain_model(cls))
            found.add(cls.__name__)
    assert (services | faults) - found == NO_MODEL, "add a model to tests/time_units/models.py"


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
