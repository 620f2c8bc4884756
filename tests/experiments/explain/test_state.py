"""An explanation sees each change of `ram` and `disk`, whatever they hold."""

import pickle
from collections import OrderedDict, deque
from dataclasses import dataclass
from decimal import Decimal
from types import SimpleNamespace

import numpy as np
import pandas as pd
import polars as pl
import pytest

from foundation_lab import Crash, Simulation, lab, telemetry, testing
from foundation_lab.agents import AgentRegistry
from foundation_lab.experiments.explain.copies import Copy
from tests.experiments.explain.models import quiet_run


@dataclass
class Lease:
    holder: str


@dataclass(slots=True)
class Slotted:
    term: int


def with_linked_dicts():
    members = [{"id": number} for number in range(20)]
    for member in members:
        member["peers"] = members.copy()
    return members


def with_shared_levels():
    value = []
    for _ in range(10):
        value = [value] * 20
    return value


def with_depth():
    value = []
    for _ in range(5000):
        value = [value]
    return value


def with_cycle():
    value = {"n": 1}
    value["self"] = value
    return value


def with_peers():
    peers = [SimpleNamespace(term=1) for _ in range(30)]
    for peer in peers:
        peer.others = peers.copy()
    return peers[0]


def explained(create, change):
    """Explain a run in which `ram["x"]` is created at 1 s, and changed in place at 2 s."""

    def model(seed=1):
        sim = Simulation(seed)

        def main(agent):
            yield 1
            value = agent.ram["x"] = create()
            yield 1
            agent.ram["heard"] = sim.now
            change(value)
            telemetry.emit("desk.broke")
            agent.ram["afterwards"] = True

        AgentRegistry(sim).register("desk", main=main)
        testing.monitor(sim, testing.never("desk.broke")).attach()
        return sim

    return lab.explain(quiet_run(model))


@pytest.mark.parametrize(
    ("create", "change", "expected"),
    [
        (lambda: [1], lambda x: x.append(2), ["ram.x.1=2"]),
        (lambda: deque([1]), lambda x: x.append(2), ["ram.x.1=2"]),
        (lambda: {"a": 1, "b": 2}, lambda x: x.pop("a"), ["ram.x.a removed (was 1)"]),
        (lambda: deque([1, 2, 3]), deque.popleft, ["ram.x.0 removed (was 1)"]),
        (lambda: [5, 6, 7, 8], lambda x: x.remove(6), ["ram.x.1 removed (was 6)"]),
        (lambda: [5, 5], list.pop, ["ram.x.1 removed (was 5)"]),
        (lambda: {"a": 1}, lambda x: x.update(b={}), ["ram.x.b={}"]),
        (lambda: {"a": {}}, dict.clear, ["ram.x.a removed (was {})"]),
        (lambda: {1}, lambda x: x.add(2), ["ram.x += {2}"]),
        (lambda: {1}, lambda x: x.symmetric_difference_update({1, 2}), ["ram.x={2}"]),
        (
            lambda: set(range(30)),
            lambda x: x.symmetric_difference_update({1, 99}),
            ["ram.x += {99}, ram.x -= {1}"],
        ),
        (lambda: Lease("ann"), lambda x: setattr(x, "holder", "bo"), ["ram.x.holder='bo'"]),
        (with_peers, lambda x: setattr(x, "term", 2), ["ram.x.term=2"]),
        (bytearray, lambda x: x.append(1), ["ram.x=<bytearray>"]),
        (with_cycle, lambda x: x.update(n=2), ["ram.x.n=2"]),
        (lambda: np.zeros(3), lambda x: x.fill(1), ["ram.x=<ndarray of 3>"]),
        (
            dict,
            lambda x: x.update(a=[np.zeros(3), iter([])]),
            ["ram.x.a=[<ndarray of 3>, <list_iterator>]"],
        ),
        (
            lambda: dict.fromkeys("ab", Lease("ann")),
            lambda x: setattr(x["a"], "holder", "bo"),
            ["ram.x.a.holder='bo', ram.x.b.holder='bo'"],
        ),
        (
            lambda: {"a": Decimal(1), "b": Decimal(2)},
            lambda x: x.update(b=x["a"]),
            ["ram.x.b=Decimal('1')"],
        ),
        (
            lambda: {"a": True},
            lambda x: x.update(b=x.pop("a")),
            ["ram.x.a removed (was True), ram.x.b=True"],
        ),
        (lambda: OrderedDict(a=1), lambda x: x.update(a=np.int64(2)), ["ram.x.a=2"]),
        (lambda: Slotted(1), lambda x: setattr(x, "term", 2), ["ram.x.term=2"]),
        (with_linked_dicts, lambda x: x[19].update(id=0), ["ram.x.19.id=0"]),
        (with_shared_levels, lambda x: x.append(1), ["ram.x.20=1"]),
        (with_depth, lambda x: x.append(1), ["ram.x.1=1"]),
        (
            lambda: {"a": pl.DataFrame({"n": [1]})},
            lambda x: x.update(a=pl.DataFrame({"n": [2]})),
            ["ram.x.a=<DataFrame of 1 x 1>"],
        ),
        (
            lambda: pd.DataFrame({"n": [1, 2]}),
            lambda x: x.insert(1, "m", 0),
            ["ram.x=<DataFrame of 2 x 2>"],
        ),
        (lambda: pl.DataFrame({"n": [1]}), lambda x: None, []),
        (lambda: [Decimal("sNaN"), np.float64("nan")], lambda x: x.append(1), ["ram.x.2=1"]),
        (lambda: np.zeros(3), lambda x: None, []),
        (lambda: float("nan"), lambda x: None, []),
        (lambda: [10**5000], lambda x: x.append(range(x[0])), ["ram.x.1=<range>"]),
        (lambda: {1, (10**5000,)}, lambda x: x.add(10**5000), ["ram.x += {<int>}"]),
        (dict, lambda x: x.update({10**5000: 1}), ["ram.x.<int>=1"]),
        (dict, lambda x: x.update(password=10**5000), ["ram.x.password=***"]),
        (lambda: dict.fromkeys(range(50_000), 0), lambda x: x.update({7: 1}), ["ram.x.7=1"]),
    ],
)
def test_a_change_in_place_is_seen_but_no_time_stamp_or_later_change(create, change, expected):
    frame = explained(create, change).frame
    assert frame.filter(time=2, event="changes")["detail"].to_list() == expected


@pytest.mark.parametrize("base", [object, dict, list, tuple, str, float])
def test_no_method_of_a_value_is_called(base):
    calls = []

    def spy(name):
        return lambda self, *_: calls.append(name) or 0

    names = ["eq", "ne", "hash", "repr", "str", "len", "iter", "bool", "getitem", "getattribute"]
    methods = {f"__{name}__": spy(name) for name in names} | {"items": spy("items")}
    touchy = type("Touchy", (base,), methods | {"__module__": __name__})

    def create():
        value = {"one": 1, "all": [touchy(), {touchy(): 1}, {touchy()}], "rest": (n for n in "ab")}
        calls.clear()
        return value

    explanation = explained(create, lambda value: value.update(one=touchy()))

    assert explanation.frame.filter(time=2, event="changes").height == 1
    assert calls == []


def test_a_worker_can_send_the_copy_of_an_opaque_value():
    copy = Copy([np.zeros(2), iter([])]).value
    assert pickle.loads(pickle.dumps(copy)) == copy


def test_a_collection_does_not_hide_what_else_a_crash_lost():
    def model(seed=1):
        sim = Simulation(seed)

        def main(agent):
            yield 1
            agent.ram["voted"] = sim.now > 2
            telemetry.emit("node.voted")
            yield 0.1
            agent.ram["next"] = dict.fromkeys("abcdefgh", 0)

        AgentRegistry(sim).register("node", main=main)
        once = telemetry.Invariant("one vote", "node.voted", lambda a, b: True)
        testing.monitor(sim, once).attach()
        return sim

    explanation = lab.explain(quiet_run(model, Crash(service="node", start=1.5, duration=0.1)))

    assert "ram.voted lost" in explanation.frame.filter(event="crashes")["detail"].item()
    assert "ram.voted lost" in explanation.plot().to_json()


def test_a_large_value_is_watched_only_near_the_end_or_under_the_violations_key(monkeypatch):
    monkeypatch.setattr("foundation_lab.experiments.explain.state._MOST_WORK", 1100)

    def model(seed=1):
        def main(agent):
            table = agent.ram["table"] = [0] * 100
            for step in range(1, 21):
                yield 0.1
                table[step] = step
                telemetry.emit("desk.stepped")
            telemetry.emit("desk.broke", row=3)

        sim = Simulation(seed)
        AgentRegistry(sim).register("desk", main=main)
        testing.monitor(sim, testing.never("desk.broke")).attach()
        return sim

    explanation = lab.explain(quiet_run(model))

    _, *changes = explanation.history.filter(event="changes")["time", "detail"].rows()
    assert 2 < len(changes) < 10
    assert {"ram.table.3=3", "ram.table.20=20"} <= {detail for _, detail in changes}
    for time, detail in changes:
        assert detail == f"ram.table.{time * 10:.0f}={time * 10:.0f}"
    assert "`desk.ram`" in explanation.cautions[0]


def test_a_secret_of_bytes_does_not_show_its_length():
    frame = explained(dict, lambda value: value.update(password=b"opensesame")).frame
    assert frame.filter(event="changes")["detail"][-1] == "ram.x.password=***"
