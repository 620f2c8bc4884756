"""The traits on a fault's class, and the code that reads them."""

from typing import ClassVar

import pytest

import foundation_lab as fl
from foundation_lab import faults, lab
from foundation_lab.faults.fault import KINDS
from foundation_lab.recording.faults.names import fault_labels


class Throttle(fl.SlowDown, frozen=True, kw_only=True):
    kind: ClassVar[str] = "thermal_throttle"


class Blackhole(fl.Partition, frozen=True, kw_only=True):
    kind: ClassVar[str] = "blackhole"
    traits = fl.Partition.traits._replace(noun="black hole", preposition="before")


def built_in_kinds(trait, value):
    own = (each for each in KINDS.values() if each.__module__.startswith("foundation_lab."))
    return {each.kind for each in own if getattr(each.traits, trait) == value} - {"message_loss"}


LOSSES = {"lost_request", "lost_response", "partition"}
SLOWDOWNS = {"slow_down", "slow_node", "cpu_stress"}


@pytest.mark.parametrize(
    ("trait", "value", "kinds"),
    [
        ("holds_work", False, {"clock_skew", "duplication", "latency", "load_step", *SLOWDOWNS}),
        (
            "only_strikes",
            True,
            {"error_rate", "hang", "outage", *SLOWDOWNS, *LOSSES} - {"partition"},
        ),
        ("fails_calls", True, {"error_rate", "outage", "crash", *LOSSES}),
        ("stops_calls", True, {"hang", "pause", *LOSSES}),
        ("loses_calls", True, {"hang", *LOSSES}),
    ],
)
def test_traits_of_the_built_in_faults(trait, value, kinds):
    assert built_in_kinds(trait, value) == kinds


def test_public_lists_have_the_concrete_slowdowns():
    assert (fl.ErrorRate, fl.Outage, fl.SlowDown, fl.SlowNode, fl.CpuStress) == faults.BASIC


def test_new_kind_has_its_own_name():
    named = [(kind, "db") for kind in ("slow_node", "thermal_throttle", "blackhole", "not_defined")]
    assert fault_labels(named) == [
        "slow node of db",
        "thermal throttle of db",
        "black hole before db",
        "not defined of db",
    ]


def test_subclass_cannot_take_over_a_built_in_kind():
    class Stall(fl.SlowDown, frozen=True, kw_only=True):
        kind: ClassVar[str] = "pause"

    assert KINDS[Stall.kind] is fl.Pause


@pytest.mark.parametrize(
    ("new", "parent"),
    [(Throttle(factor=400), fl.SlowDown(factor=400)), (Blackhole(), fl.Partition())],
    ids=["slowdown", "loss"],
)
@pytest.mark.filterwarnings("ignore::foundation_lab.errors.EstimatedSuccess")
def test_new_kind_is_judged_like_its_parent(new, parent):
    def model(fault, seed=1):
        sim = fl.Simulation(seed)
        db = fl.Backend(sim, "db", service_time=0.1, concurrency=100)
        fl.Workload(sim, "web", fl.constant_rate(2), db.request)
        fl.inject(sim, db, fault, when=fl.Window(start=30, duration=5))
        return sim

    ours, theirs = (lab.run(model, until=60, overrides={"fault": each}) for each in (new, parent))
    assert theirs.facts.followed
    assert ours.facts.followed == theirs.facts.followed
    assert lab.percentiles(ours).frame.equals(lab.percentiles(theirs).frame)
