"""Every event in the catalogue is emitted by the component that its family is named after."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

import pytest

import foundation_lab
from foundation_lab.agents import protocols
from foundation_lab.services import Broker, Service
from foundation_lab.simulation.engine import Simulation
from foundation_lab.telemetry import events, fields_of
from foundation_lab.telemetry.event import Event, catalogue
from tests.event_scenes import SCENES, events_of, families_of, last_word
from tests.plain_arguments import SERVICES

if TYPE_CHECKING:
    from types import ModuleType


ELSEWHERE = {
    events.simpy: "simulation/resources/watching/test_watch.py",
    events.agent: "agents/test_taxonomy.py",
    events.alert: "alerting/test_live.py",
    events.coordination: "agents/test_taxonomy.py",
    events.model: "agents/model_server/test_server.py",
    events.signal: "agents/test_taxonomy.py",
}
"""Event families that are tested in the folders of their emitters, with the test modules."""

WITHOUT_OWN_EVENTS = {Service, Broker}  # the events of a broker are its queues'


def shipped() -> list[type[Event]]:
    """Return the event classes of the package, without those that other tests define."""
    return [cls for cls in catalogue.classes() if cls.event_name.startswith("foundation.")]


def classes_of(family: ModuleType) -> set[type[Event]]:
    return {cls for cls in shipped() if cls.__module__ == family.__name__}


@pytest.mark.parametrize("family", SCENES, ids=last_word)
def test_every_event_of_a_family_is_emitted(family: ModuleType) -> None:
    sim = Simulation(seed=1)
    SCENES[family](sim)
    sim.run(until=60)
    sim.check_invariants()
    wanted = {cls.event_name for cls in classes_of(family)}
    assert wanted
    advice = "emit them in a scene of this family, in SCENES of tests/event_scenes.py"
    assert wanted - set(sim.recording.counts) == set(), advice
    for cls in classes_of(family):
        for field in fields_of(cls):
            emitted = set(sim.recording.frame(cls)[field.name]) if field.values else set()
            assert emitted <= set(field.values), f"{cls.event_name} does not declare a {field.name}"


def test_every_event_family_has_a_coverage_test() -> None:
    families = {cls.__module__ for cls in shipped()}
    of_protocols = {each for each in families if each.startswith(protocols.__name__)}
    advice = "offer its events as attributes of their service, or add it to tests/event_scenes.py"
    assert families - of_protocols == {each.__name__ for each in (*SCENES, *ELSEWHERE)}, advice
    own_tests = [f"agents/protocols/test_{each.rpartition('.')[2]}.py" for each in of_protocols]
    for file in (*ELSEWHERE.values(), *own_tests):
        assert (Path(__file__).parent / file).exists(), f"test the events in tests/{file}"


@pytest.mark.parametrize("service", SERVICES, ids=last_word)
def test_service_has_its_event_classes_as_attributes(service: type[Service]) -> None:
    advice = f"give {service.__name__} an attribute for each event of its family"
    families = families_of(service)
    assert len(families) == (0 if service in WITHOUT_OWN_EVENTS else 1), advice
    assert events_of(service) == classes_of(events.service).union(*map(classes_of, families)), (
        advice
    )


def most_special(cls: type[Service]) -> set[type[Service]]:
    own = [sub for sub in cls.__subclasses__() if sub.__module__.startswith("foundation_lab.")]
    return {cls} if not own else set().union(*map(most_special, own))


def test_every_service_is_exported() -> None:
    exported = set(SERVICES) - {Service}
    hidden = [cls for cls in most_special(Service) if exported.isdisjoint(cls.__mro__)]
    assert hidden == [], "export it in foundation_lab/services/__init__.py"
    missing = [cls for cls in exported if cls.__name__ not in foundation_lab.__all__]
    assert missing == [], "export it in foundation_lab/__init__.pyi"
