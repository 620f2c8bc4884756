"""Rules on pairs of events: their verdicts, and the number of comparisons that they need."""

import gc
from itertools import product

import pytest

from foundation_lab import Backend, Simulation
from foundation_lab.telemetry import Invariant
from foundation_lab.telemetry.event import RESERVED_FIELDS
from foundation_lab.testing import bind, leads_to, monitor, never, never_after
from foundation_lab.testing.expecting.expected_event import Wanted
from foundation_lab.testing.monitoring import machines

TAKEN, FREED = ("door.taken", {"key": bind("k")}), ("door.freed", {"key": bind("k")})
EXCLUSION = never_after(TAKEN, TAKEN, until=FREED)


def verdict_on(rule, steps):
    sim = Simulation()
    watching = monitor(sim, rule).attach()
    for step, key in steps:
        sim.telemetry.emit(f"door.{step}", key=key)
    return watching.verdicts()[0]


def test_record_has_every_column_of_its_frame():
    sim, seen = Simulation(), []
    sim.telemetry.attach("seen", Backend.Served, seen.append, where={"time": 1})
    sim.run(sim.process(Backend(sim, "db", service_time=1).request()))
    row = {"event": Backend.Served.event_name} | sim.recording.frame(Backend.Served).to_dicts()[0]
    assert set(RESERVED_FIELDS) < set(row)
    assert {name: seen[0][name] for name in row} == {name: seen[0].get(name) for name in row} == row


@pytest.mark.parametrize("keys", [("a", "b"), (["a"], ["b"])])
def test_mutual_exclusion_is_judged_rightly_in_all_short_histories(keys):
    for steps in product(product(["taken", "freed"], keys), repeat=4):
        histories = [" ".join(step for step, key in steps if key == one) for one in keys]
        expected = not any("taken taken" in history for history in histories)
        assert verdict_on(EXCLUSION, steps).holds == expected


@pytest.mark.parametrize("rule", [EXCLUSION, leads_to(TAKEN, FREED), never_after(FREED, TAKEN)])
def test_open_cases_do_not_add_comparisons(rule, monkeypatch):
    compared, match = [], Wanted.match
    monkeypatch.setattr(Wanted, "match", lambda *given: compared.append(1) or match(*given))
    steps = list(product(["taken", "freed"], range(200)))
    assert verdict_on(rule, steps).holds
    assert len(compared) <= 4 * len(steps)


@pytest.mark.parametrize(
    ("options", "pairs"),
    [
        ({}, [(0, 1), (0, 2), (1, 2), (0, 3), (1, 3), (2, 3)]),
        ({"by": "key"}, [(0, 2), (0, 3), (2, 3)]),
        ({"consecutive": True}, [(0, 1), (1, 2), (2, 3)]),
        ({"by": ["key", "node"], "consecutive": True}, [(0, 2), (2, 3)]),
    ],
)
def test_invariant_compares_only_the_pairs_that_it_asks_for(options, pairs):
    seen = []
    rule = Invariant("any", "door.taken", lambda *pair: seen.append(pair), **options)
    verdict_on(rule, product(["taken"], "abaa"))
    start = seen[0][0].sequence
    assert [(first.sequence - start, then.sequence - start) for first, then in seen] == pairs


def test_invariant_on_very_many_pairs_says_once_how_to_be_faster(monkeypatch):
    monkeypatch.setattr(machines, "_MANY_EVENTS", 2)
    with pytest.warns(RuntimeWarning, match="consecutive=True") as caught:
        verdict_on(Invariant("any", "door.taken", lambda *_: False), product(["taken"], "abcde"))
    assert [each.filename for each in caught] == [__file__]


def test_unread_monitor_tells_of_its_violation_and_of_model_functions():
    def forget():
        sim = Simulation()
        monitor(sim, never("door.taken")).attach()
        sim.telemetry.emit("door.taken")
        del sim
        gc.collect()

    with pytest.warns(RuntimeWarning, match="although .* was violated.* In a model function"):
        forget()
