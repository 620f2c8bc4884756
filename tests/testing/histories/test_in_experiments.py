"""A history is a rule and a stream for runs, gates, searches and explanations."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab import Recording, Simulation, lab
from foundation_lab.agents import AgentRegistry, Network, PeerSession
from foundation_lab.errors import ModelDefect, ServiceError
from foundation_lab.faults import Crash
from foundation_lab.testing import History, VacuousWait

if TYPE_CHECKING:
    from collections.abc import Generator
    from pathlib import Path

QUIET: dict[str, Any] = {"workers": 0, "progress": False}
CRASH = [Crash(service="server", start=0.5, duration=0.3)]


def tickets(seed: int = 1, *, durable: bool = True, sessions: bool = False) -> Simulation:
    """Two clients draw numbers from a server. With `sessions`, each tries until it has one."""

    def serve(server: Any, message: Any) -> None:
        memory = server.disk if durable else server.ram
        memory["issued"] = memory.get("issued", 0) + 1
        server.reply(message, memory["issued"])

    def draw(client: Any) -> Generator[Any, Any, None]:
        while True:
            yield 0.05
            session, ticket = PeerSession(client, "draw") if sessions else None, None
            while ticket is None:
                with suppress(ServiceError), history.op("tickets", "increment") as op:
                    op.result = ticket = (yield from client.request("server", timeout=0.1)).body
            if session is not None:
                session.complete(ticket)

    sim = Simulation(seed)
    registry = AgentRegistry(sim, network=Network(sim, latency=0.01))
    history = History(sim, "counter")
    registry.register("server", behaviour=serve)
    for name in ("ann", "bob"):
        registry.register(name, main=draw)
    return sim


def test_a_search_finds_the_lost_count_and_passes_the_durable_server() -> None:
    search = {"until": 1, "schedules": 2, "faults": [Crash()], "targets": ["server"], **QUIET}
    found = lab.fault_sweep(tickets, overrides={"durable": False}, **search)
    run = found.recording(0)
    (defect,) = run.facts.defects
    (violation,) = run.frame("history.violated").to_dicts()
    steps = run.events.filter(run.events["sequence"].is_in(defect.events))["event"]

    assert (defect.kind, defect.rule, defect.time) == (
        "violation",
        "linearizable",
        violation["time"],
    )
    assert [type(fault) for fault in found.schedule(0)] == [Crash]
    assert violation["result"] == "1"
    assert steps[-1] == "foundation.history.violated"
    assert len(steps) > 2 * len(violation["operations"]) - 1 >= 3
    assert lab.fault_sweep(tickets, **search)


def test_an_undecided_check_passes_nothing_and_is_no_violation() -> None:
    def tangled(seed: int = 1, *, is_wrong: bool = False) -> Simulation:
        sim = Simulation(seed)
        history = History(sim, budget=1)

        def client() -> Generator[float, Any, None]:
            with history.op("hard", "put", 1), history.op("hard", "put", 2):
                yield 1
            with history.op("hard", "get") as op:
                op.result = 2
            with history.op("easy", "get") as op:
                op.result = "never written" if is_wrong else None

        sim.process(client())
        return sim

    with pytest.warns(ModelDefect):
        undecided = lab.run(tangled, until=2)
    with pytest.warns(ModelDefect):
        wrong = lab.run(tangled, until=2, overrides={"is_wrong": True})
    with pytest.warns(ModelDefect):
        gate = lab.gate(tangled, until=2, seeds=1, **QUIET)
    with pytest.warns(ModelDefect):
        swept = lab.sweep(tangled, until=2, seeds=1, **QUIET)

    assert [defect.kind for defect in undecided.facts.defects] == ["undecided"]
    assert [defect.kind for defect in wrong.facts.defects] == ["violation"]
    assert not gate
    assert "violated" not in f"{gate}{swept}{lab.overview(undecided)}{lab.explain(undecided)}"
    assert "defect" not in f"{gate}{lab.overview(undecided)}{lab.explain(undecided)}"


def test_a_history_that_no_client_uses_is_vacuous() -> None:
    def unused(seed: int = 1) -> Simulation:
        sim = Simulation(seed)
        History(sim)
        sim.call_in(1, lambda: None)
        return sim

    with pytest.warns(VacuousWait):
        lab.run(unused, until=2)


def test_operations_are_a_stream_and_a_table_also_of_a_saved_run(tmp_path: Path) -> None:
    run = lab.run(tickets, until=2, inject=CRASH)
    run.save(tmp_path / "run")
    operations = Recording.load(tmp_path / "run").operations
    (stream,) = lab.percentiles(run).frame.to_dicts()
    timeouts = len(operations.filter(outcome="unknown", status="timeout"))

    assert operations.equals(run.operations)
    assert (stream["stream"], stream["p50"]) == ("operations", pytest.approx(0.02))
    assert stream["error_rate"] == pytest.approx(timeouts / len(run.work()))
    assert timeouts == 6
    assert len(run.between(0, 0.4).operations) == len(operations.filter(operations["start"] < 0.4))


def test_an_operation_that_never_ends_counts_as_stuck() -> None:
    def hanging(seed: int = 1) -> Simulation:
        sim = Simulation(seed)
        history = History(sim, name="store")

        def client(start: float, wait: Any) -> Generator[Any, Any, None]:
            yield start
            with history.op("x", "put", 1):
                yield wait

        for start, wait in ((0, 1), (0, sim.event()), (9, 2)):
            sim.process(client(start, wait))
        return sim

    work = lab.run(hanging, until=10).work("store")
    assert work.select("duration", "error").rows() == [(1, None), (2, None), (None, "stuck")]


def test_operations_that_a_session_repeats_fail_no_gate() -> None:
    limits = {"at_most": {"error_rate": "1%"}, "until": 2, "seeds": 1, "inject": CRASH, **QUIET}
    assert lab.gate(tickets, overrides={"sessions": True}, **limits)
    assert not lab.gate(tickets, **limits)
