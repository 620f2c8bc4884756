from __future__ import annotations

import pytest

from foundation_lab.errors import InvariantError, ServiceDown
from foundation_lab.services import Health, ResourceManager, Service
from foundation_lab.simulation.engine import Simulation


def life(sim: Simulation) -> list[str]:
    return [name.rpartition(".")[2] for name in sim.recording.events["event"]]


def test_new_service_is_up_and_emits_started() -> None:
    sim = Simulation(seed=1)
    service = Service(sim, "worker")
    assert service.up
    assert service.status == "up"
    frame = sim.recording.frame(Service.Started)
    assert frame.select("service", "kind", "pid").rows() == [("worker", "service", service.pid)]


def test_stop_and_restart_emit_one_event_each() -> None:
    sim = Simulation(seed=2)
    service = Service(sim, "worker")
    service.stop("maintenance")
    service.stop()
    service.kill()
    service.restart()
    assert life(sim) == ["started", "stopped", "restarted"]
    assert sim.recording.frame(Service.Stopped)["reason"].to_list() == ["maintenance"]
    assert service.pid == "service:worker:1"


def test_running_service_cannot_be_restarted() -> None:
    service = Service(Simulation(seed=3), "worker")
    with pytest.raises(RuntimeError, match=r"service 'worker'.* up.* stop\(\) or kill"):
        service.restart()


def test_require_up_raises_if_the_service_is_down() -> None:
    service = Service(Simulation(seed=4), "worker")
    service.require_up()
    service.kill()
    with pytest.raises(ServiceDown, match="service 'worker' is down"):
        service.require_up()


def test_health_checks_run_at_their_interval_even_while_the_service_is_down() -> None:
    sim = Simulation(seed=5)
    service = Service(sim, "worker", health_interval=2)
    sim.call_at(3, service.kill)
    sim.run(until=7)
    frame = sim.recording.frame(Service.ServiceHealth)
    assert frame.select("time", "status").rows() == [
        (2.0, "healthy"),
        (4.0, "unhealthy"),
        (6.0, "unhealthy"),
    ]
    assert service.check_health() is Health.UNHEALTHY


def test_exit_callback_runs_after_the_stopped_event() -> None:
    sim = Simulation(seed=6)
    service = Service(sim, "worker")
    told: list[tuple[str, list[str]]] = []
    service.when_it_exits(lambda reason: told.append((reason, life(sim))))
    service.kill("out of memory")
    assert told == [("out of memory", ["started", "stopped"])]


def test_service_names_are_unique_within_a_kind() -> None:
    sim = Simulation(seed=7)
    Service(sim, "worker")
    ResourceManager(sim, "worker", {"slot": 1})
    with pytest.raises(ValueError, match="service 'worker' already exists"):
        Service(sim, "worker")


def test_service_name_must_not_be_empty() -> None:
    with pytest.raises(ValueError, match="service name must be a non-empty"):
        Service(Simulation(seed=8), "")


def test_invariant_error_names_the_service() -> None:
    class Broken(Service):
        def violations(self) -> list[str]:
            return ["-1 calls in flight"]

    sim = Simulation(seed=9)
    Broken(sim, "worker")
    with pytest.raises(InvariantError, match="service 'worker': -1 calls in flight"):
        sim.check_invariants()


def test_service_behaves_the_same_without_telemetry() -> None:
    sim = Simulation(seed=10)
    sim.telemetry.disable()
    service = Service(sim, "worker", health_interval=1)
    service.kill()
    service.restart()
    sim.run(until=3)
    assert service.restart_count == 1
    assert len(sim.recording) == 0


def test_repr_shows_kind_name_and_state() -> None:
    service = Service(Simulation(seed=11), "worker")
    assert repr(service) == "<Service 'worker' up>"
