"""Shrinking a list of faults, against rules whose needs are known."""

import math

import msgspec
import pytest

from foundation_lab import Pause, Simulation, lab, telemetry, testing
from foundation_lab.errors import ModelDefect
from foundation_lab.experiments.harness.shrinking import broken_at, without_spare_faults
from foundation_lab.recording.manifest.schema import Defect

FAULTS = [Pause(service=f"s{n}", start=n + 0.123, duration=0.0456) for n in range(40)]


def needing(*numbers, at=math.inf, tried=None):
    def breaks(faults):
        if tried is not None:
            tried.append(faults)
        return at if {f"s{n}" for n in numbers} <= {each.service for each in faults} else None

    return breaks


@pytest.mark.parametrize("needed", [(), (0,), (39,), (3, 4), (1, 17, 38)])
def test_only_the_needed_faults_remain(needed):
    shrunk = without_spare_faults(FAULTS, needing(*needed))
    assert shrunk == (tuple(FAULTS[n] for n in needed), True)


def test_faults_that_do_not_break_the_rule_give_nothing():
    assert without_spare_faults(FAULTS, needing(99)) is None


def test_faults_after_the_violation_go_at_once_unless_they_are_needed():
    tried = []
    without_spare_faults(FAULTS, needing(1, at=2, tried=tried))
    assert list(tried[1]) == FAULTS[:2]
    assert without_spare_faults(FAULTS, needing(1, 30, at=2)).faults == (FAULTS[1], FAULTS[30])


def test_the_budget_limits_the_runs():
    tried = []
    shrunk = without_spare_faults(FAULTS, needing(1, 17, 38, tried=tried), budget=8)
    assert (len(tried), shrunk.is_minimal) == (8, False)
    assert {FAULTS[1], FAULTS[17], FAULTS[38]} < set(shrunk.faults) < set(FAULTS)


def test_a_fault_that_only_cancels_another_is_dropped_after_it():
    def breaks(faults):
        names = {each.service for each in faults}
        return math.inf if "s1" in names and ("s2" not in names or "s0" in names) else None

    assert without_spare_faults(FAULTS[:3], breaks).faults == (FAULTS[1],)


def test_times_are_rounded_only_where_the_rule_still_breaks():
    def breaks(faults):
        return math.inf if any(each.start == 5.123 for each in faults) else None

    shrunk = without_spare_faults(FAULTS, breaks, rounds_times=True)
    assert shrunk == ((Pause(service="s5", start=5.123, duration=0.05),), True)


def test_a_defect_has_its_rule_and_its_time():
    name = "the 'door' was violated never"

    def model(seed=1):
        sim = Simulation(seed)
        for time in (1, 2):
            sim.call_at(time, lambda: telemetry.emit("door.opened", door=1))
        rule = telemetry.Invariant(name, "door.opened", lambda a, b: True, by="door")
        testing.monitor(sim, rule).attach()
        return sim

    with pytest.warns(ModelDefect):
        defects = lab.run(model, until=5).facts.defects
    assert (broken_at(defects, name), broken_at(defects, "another")) == (2, None)


def test_a_stored_defect_without_a_rule_gets_that_of_its_text():
    stored = {"kind": "violation", "text": "The rule 'one leader' was violated: two."}
    assert broken_at([msgspec.convert(stored, Defect)], "one leader") == math.inf
