"""A check of recorded events warns if it passes only because it got text instead of a member."""

import enum
import uuid
import warnings
from types import ModuleType, SimpleNamespace

import pytest

from foundation_lab import Simulation, testing
from foundation_lab.telemetry.record import Invariant
from foundation_lab.testing import always, never


class Tide(enum.Enum):
    LOW = 1
    HIGH = 2


class Signal(enum.Flag):
    RED = 1
    BLUE = 2


class Harbour:
    def __init__(self):
        self.unsafe, self.safe, self.alarm = {Tide.HIGH}, {Tide.LOW}, Signal.RED | Signal.BLUE

    def is_unsafe(self, tide):
        return tide in self.unsafe


class Chart:
    @property
    def unsafe(self):
        return harbour.unsafe


class Pilot(Chart):
    def __call__(self, tide):
        return any(tide is each for each in self.unsafe)


harbour = Harbour()
port = ModuleType("port")
port.settings = {"harbour": harbour}
calm = SimpleNamespace(unsafe=set(), usual=Tide.LOW)


def tides(**more):
    sim = Simulation()
    for tide in Tide:
        sim.telemetry.emit("sea.read", metadata={"tide": tide, "all": [tide], **more})
    return sim


def warnings_of(check):
    with warnings.catch_warnings(record=True, action="always") as caught:
        check()
    return [each.category for each in caught]


def judged(sim, rule):
    return warnings_of(lambda: testing.judge(sim.recording, rule).check())


@pytest.mark.parametrize(
    "rule",
    [
        never("sea.read", tide=lambda tide: tide in harbour.unsafe),
        never("sea.read", tide=harbour.is_unsafe),
        pytest.param(never("sea.read", tide=Pilot()), id="callable object"),
        never("sea.read", tide=lambda tide: tide in port.settings["harbour"].unsafe),
        never("sea.read", all=lambda tides: not harbour.unsafe.isdisjoint(tides)),
        never("sea.read", where=lambda record: harbour.is_unsafe(record["tide"])),
        never("sea.read", signal=lambda signal: signal == harbour.alarm),
        always("sea.read", tide=lambda tide: tide not in harbour.unsafe),
        Invariant("stays low", "sea.read", lambda _, later: later["tide"] in harbour.unsafe),
    ],
)
def test_a_violation_that_a_monitor_would_report_gets_a_warning(rule):
    assert judged(tides(signal=harbour.alarm), rule) == [testing.VacuousWait]


@pytest.mark.parametrize(
    "rule",
    [
        never("sea.read", tide=lambda tide: tide in calm.unsafe),
        always("sea.read", tide=lambda tide: calm and tide in {"Tide.LOW", "Tide.HIGH"}),
        always("sea.read", tide=lambda tide: calm and len(tide) < 10),
        never("sea.read", buoy=lambda buoy: buoy in calm.unsafe),
    ],
)
def test_a_rule_that_holds_or_expects_text_gets_none(rule):
    assert judged(tides(buoy=uuid.UUID(int=1)), rule) == []


def test_the_predicates_own_class_is_tried_among_several_with_its_name():
    kinds = [enum.Enum("Wind", "CALM GALE") for _ in range(3)]
    for kind in kinds:
        sim, weather = Simulation(), SimpleNamespace(bad=kind.GALE)
        sim.telemetry.emit("sky.read", metadata={"wind": kind.GALE})
        rule = never("sky.read", wind=lambda wind, weather=weather: wind is weather.bad)
        assert judged(sim, rule) == [testing.VacuousWait]


def test_a_predicate_with_side_effects_sees_each_event_once():
    log = SimpleNamespace(seen=[])
    rule = never("sea.read", tide=lambda tide: log.seen.append(tide) or tide in harbour.unsafe)
    assert judged(tides(), rule) == [testing.VacuousWait]
    assert log.seen == ["Tide.LOW", "Tide.HIGH"]


def test_a_predicate_that_holds_no_enum_is_not_called_again(capsys):
    seen = set()
    is_new = always("sea.read", where=lambda r: r.sequence not in seen and not seen.add(r.sequence))
    assert judged(tides(), is_new) == judged(tides(), never("sea.read", tide=print)) == []
    assert capsys.readouterr().out.split() == ["Tide.LOW", "Tide.HIGH"]


@pytest.mark.parametrize(("settings", "expected"), [(harbour, [testing.VacuousWait]), (calm, [])])
def test_a_refutation_of_past_events_is_tried_too(settings, expected):
    def refute():
        with testing.refute_event(
            tides(), "sea.read", since=0, tide=lambda t: t in settings.unsafe
        ):
            pass

    assert warnings_of(refute) == expected
