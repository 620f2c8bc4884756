import math
from typing import Any

import pytest

from foundation_lab.alerting.on_events.observation import key_of, observe, predicate
from foundation_lab.simulation.engine import Simulation
from foundation_lab.telemetry import events


@pytest.mark.parametrize(
    ("where", "fields", "passes"),
    [
        ({}, {}, True),
        ({"outcome": "error"}, {"outcome": "error"}, True),
        ({"outcome": "error"}, {"outcome": "ok"}, False),
        ({"outcome": ["error", "timeout"]}, {"outcome": "timeout"}, True),
        ({"outcome": {"not": "ok"}}, {"outcome": "error"}, True),
        ({"outcome": {"not": ["ok", "cancelled"]}}, {"outcome": "cancelled"}, False),
        ({"outcome": {"not": "ok"}}, {}, True),
        ({"error": None}, {}, True),
        ({"error": None}, {"error": "boom"}, False),
        ({"duration": {">": 1, "<=": 2}}, {"duration": 2.0}, True),
        ({"duration": {">": 1, "<=": 2}}, {"duration": 1.0}, False),
        ({"duration": {">": 1}}, {}, False),
        ({"duration": {">": 1}}, {"duration": "long"}, False),
        ({"healthy": True}, {"healthy": 1}, False),
        ({"attempt": 1}, {"attempt": 1.0}, True),
        ({"capabilities": "paint"}, {"capabilities": ("cook", "paint")}, True),
        ({"capabilities": {"not": "paint"}}, {"capabilities": ["cook", "paint"]}, False),
        ({"a": 1, "b": 2}, {"a": 1, "b": 3}, False),
    ],
)
def test_filter_passes_if_all_fields_match(
    *, where: dict[str, Any], fields: dict[str, Any], passes: bool
) -> None:
    assert predicate(where)(fields) is passes


@pytest.mark.parametrize(
    ("where", "message"),
    [
        ({"duration": {"~": 1}}, "Unknown operator '~'"),
        ({"duration": {">": "1"}}, "against a number"),
        ({"duration": {">": True}}, "against a number"),
        ({"duration": {}}, "is empty"),
        ({"duration": object()}, "Use a string, a number"),
        ({1: 2}, "must be a mapping"),
        ("outcome = error", "must be a mapping"),
    ],
)
def test_invalid_filter_is_rejected_with_a_remedy(where: Any, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        predicate(where)


def observed(sim: Simulation) -> list[dict[str, Any]]:
    """Return a list that collects the fields of emitted events as rules see them."""
    found: list[dict[str, Any]] = []
    sim.telemetry.attach("look", "**", lambda record: found.append(dict(observe(record).fields)))
    return found


@pytest.mark.parametrize(
    ("value", "key"),
    [(None, ""), (True, "true"), (False, "false"), (3, "3"), (3.0, "3"), (0.5, "0.5")],
)
def test_key_is_the_same_in_a_simulation_and_in_its_recording(value: object, key: str) -> None:
    assert key_of({"field": value}, ["field"]) == key


def test_list_field_gives_one_key() -> None:
    assert key_of({"agents": ("a", "b")}, ["agents"]) == key_of({"agents": ["a", "b"]}, ["agents"])


def test_observation_includes_stamps_and_emitter() -> None:
    sim = Simulation(seed=1)
    found = observed(sim)
    with sim.telemetry.context(node="n1", correlation_id="c1"):
        sim.telemetry.emit(events.retry.Exhausted("db", 3, "BackendError"))
    assert found == [
        {
            "event": "foundation.retry.exhausted",
            "node": "n1",
            "process": "main",
            "correlation_id": "c1",
            "service": "db",
            "service_id": "db",
            "total_attempts": 3,
            "final_error": "BackendError",
        }
    ]


def test_observation_has_the_values_that_a_recording_stores() -> None:
    sim = Simulation(seed=1)
    found = observed(sim)
    sim.telemetry.emit(events.service.HealthCheck("a", "db", "ok", {"load": 1}))
    sim.telemetry.emit("shop.order", {"amount": 3, "tax": math.nan}, {"vip": True, "lines": [1]})
    assert found[0]["metrics"] == '{"load":1}'
    assert {name: found[1][name] for name in ("amount", "tax", "vip", "lines")} == {
        "amount": 3.0,
        "tax": None,
        "vip": True,
        "lines": "[1]",
    }
