"""The end of a run judges open work from the recorder's columns, as `Work` does from frames."""

import pytest
from msgspec.structs import replace

from foundation_lab import Backend, Hang, Recording, Simulation, Workload, inject, poisson
from foundation_lab.agents import AgentRegistry, Informed, PeerSession
from foundation_lab.recording.storage.columns import ColumnTypeError
from foundation_lab.recording.work import from_aggregates, item_times, kinds, overdue, suspects
from foundation_lab.telemetry.events import coordination
from tests.core.busy_agents import NETWORKS, busy_agents
from tests.core.busy_queues import busy_queue


def hanging_clients():
    sim = Simulation(seed=1)
    stuck, fast = (Backend(sim, name, service_time=0.1, concurrency=99) for name in ("a", "b"))
    Workload(sim, "menus", poisson(40), fast.request)
    Workload(sim, "orders", poisson(5), stuck.request)
    inject(sim, stuck, Hang(start=3))
    return sim


def with_sessions(*events):
    """Return a recording with one event in each second, given its class, id and further fields."""
    sim = Simulation()
    for second, (cls, *fields) in enumerate(events, 1):
        sim.run(until=second)
        sim.telemetry.emit(cls(*fields))
    return sim.recording


def start(session_id, protocol="probe"):
    return coordination.PeerStarted, session_id, protocol, "ada", ()


def end(session_id, duration):
    return coordination.PeerCompleted, session_id, "done", duration


def stuck_sessions():
    """Return a simulation in which `probe` sessions stop ending after 5 s, and others do not."""
    sim = Simulation(seed=1)

    def work(agent):
        while True:
            probe, ping = PeerSession(agent, "probe"), PeerSession(agent, "ping", "same id")
            yield sim.stream("work").uniform(0.1, 0.2)
            ping.fail("lost")
            if sim.now < 5:
                probe.complete()

    AgentRegistry(sim).register("ada", main=work)
    return sim


def sessions_in(run):
    return kinds.Work(kinds.SESSIONS, run)


def by_group(work):
    return [
        (
            group,
            *(times[own].tolist() for times in (work.starts, work.due)),
            *(times[work.ended_in.get(group, own[:0])].tolist() for times in work.ended),
            work.ended.durations.tolist(),
        )
        for group, own in work.open_in.items()
    ]


@pytest.mark.parametrize("seed", [None, *range(8)])
def test_columns_give_the_pieces_and_the_guesses_that_frames_give(seed):
    sim = hanging_clients() if seed is None else busy_queue(seed)[0]
    trail = from_aggregates.REQUESTS if seed is None else from_aggregates.MESSAGES
    sim.run(until=4)
    run = sim.recording
    work = kinds.Work(kinds.kind_named(trail.kind), run)
    assert by_group(item_times.pieces_of(run, trail)) == by_group(item_times.pieces_in(work)) != []
    for suspect in suspects.suspects_in(run):
        if suspect.kind == trail.kind:
            assert suspect.guess == work.open_work[suspect.name]


@pytest.mark.parametrize("network", NETWORKS)
def test_columns_give_the_sessions_that_frames_give(network):
    sim, _ = busy_agents(**network)
    sim.run(until=6.01)
    found = item_times._sessions(sim.recording._in_memory)
    assert by_group(found) == by_group(item_times.pieces_in(sessions_in(sim.recording))) != []


@pytest.mark.parametrize(
    ("events", "starts", "durations"),
    [
        ([start("a"), end("a", 1), start("a")], [3], [1]),
        ([start("a"), start("a"), end("a", 1)], [1], [1]),
        ([start("a"), start("b"), start("c"), end("b", 2), end("a", 4)], [3], [2, 4]),
        ([start("a"), (coordination.Started, "b", "vote", ()), start("c")], [1, 2, 3], []),
        ([start("a"), end("before the recording", 9)], [1], [9]),
        ([end("a", 9), start("a"), start("b"), end("b", 1)], [2], [9, 1]),
        ([start("a"), end("a", 1), end("a", 2), start("b")], [4], [1]),
    ],
)
def test_end_belongs_to_the_latest_session_with_its_id(events, starts, durations):
    run = with_sessions(*events)
    found = item_times.pieces_of(run, from_aggregates.SESSIONS)
    assert (found.starts.tolist(), found.ended.durations.tolist()) == (starts, durations)
    assert by_group(found) == by_group(item_times.pieces_in(sessions_in(run)))


def test_end_whose_duration_was_not_recorded_is_left_out():
    sim = Simulation()
    for cls, *fields in (start("a"), start("b"), end("a", "no number")):
        sim.telemetry.emit(cls(*fields))
    with pytest.raises(ColumnTypeError):
        sim.recorder.flush()
    found = item_times.pieces_of(sim.recording, from_aggregates.SESSIONS)
    assert (len(found.starts), len(found.ended.durations)) == (1, 0)


def test_sessions_of_an_old_recording_include_those_guessed_from_messages():
    run = with_sessions((Informed, "ada", "news", 0), (coordination.Started, "b", "vote", ()))
    run.facts = replace(run.facts, revision=3)
    found = item_times.pieces_of(run, from_aggregates.SESSIONS)
    assert len(found.starts) + len(found.ended.times) == 2


def test_protocol_without_ended_sessions_is_judged_by_the_others():
    quick = [event for number in range(40) for event in (start(str(number)), end(str(number), 1))]
    run = with_sessions(*quick[:-8], start("stuck", "rare"), *quick[-8:])
    (suspect,) = suspects.suspects_in(run)
    assert suspect.guess == sessions_in(run).open_work["rare"]
    assert suspect.guess.overdue == 1


def test_stuck_sessions_are_judged_by_protocol_without_any_frame(monkeypatch):
    sim = stuck_sessions()
    sim.run(until=9)
    with monkeypatch.context() as patch:
        patch.setattr(Recording, "frame", None)
        (suspect,) = suspects.suspects_in(sim.recording)
    work = sessions_in(sim.recording)
    assert suspect.guess == overdue.together(work.open_work.values())
    assert suspect.guess.overdue == suspect.totals.open - 1 > 20  # all but the current ping


def test_suspects_are_found_without_any_frame(monkeypatch):
    sim = hanging_clients()
    sim.run(until=9)
    monkeypatch.setattr(Recording, "frame", None)
    assert [suspect.name for suspect in suspects.suspects_in(sim.recording)] == ["orders"]
