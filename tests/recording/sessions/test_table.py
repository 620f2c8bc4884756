"""The sessions of a recording are those that the simulation ran."""

import tarfile
from pathlib import Path

import pytest

from foundation_lab import Simulation
from foundation_lab.agents import Coordinator
from foundation_lab.recording.recording import Recording
from foundation_lab.reporting import summarise
from foundation_lab.telemetry.events import coordination
from tests.recording.sessions import teams
from tests.reporting.pages import render

RELEASED = sorted(Path(__file__).parents[2].glob("released/*/recordings.tar.xz"))


def test_votes_equal_the_sessions_of_the_simulation():
    sim, sessions = teams.votes(loss=0.2, until=99)
    rows = sim.recording.sessions
    assert rows.select("session_id", "result", "error", "duration").rows() == [
        (each.session_id, each.result, each.error, each.duration) for each in sessions
    ]
    assert set(rows["outcome"]) == {"ok", "timeout"}
    assert set(rows["service"]) == {"coordinator"}
    network = sessions[0].coordinator.network
    assert rows["messages"].sum() == network.sent
    assert rows["lost"].sum() + rows["late"].sum() == network.dropped
    assert rows["lost"].sum() == summarise(sim.recording).protocols[0].lost > 0


def test_an_id_that_is_used_again_is_a_new_session_and_a_running_one_is_left_out():
    sim, registry, _ = teams.team()
    coordinator = Coordinator(sim, registry)
    for start, names in ((0, teams.NAMES), (5, teams.NAMES[:1]), (10, teams.NAMES)):
        sim.call_at(
            start,
            lambda names=names: coordinator.coordinate(
                names, teams.unanimous(), timeout=2, session_id="same"
            ),
        )
    sim.run(until=10.01)
    assert sim.recording.sessions.select("start", "messages").rows() == [(0, 10), (5, 2)]


def test_a_session_that_began_before_the_recording_keeps_its_duration():
    sim = Simulation(seed=1)
    sim.call_at(5, lambda: sim.telemetry.emit(coordination.Failed("early", "timeout", 2.0)))
    sim.run()
    rows = sim.recording.sessions.select("protocol", "outcome", "start", "duration")
    assert rows.rows() == [("(unknown)", "timeout", 3, 2)]


@pytest.mark.parametrize(
    ("recorded", "expected"),
    [
        (
            teams.auctions,
            [
                ('auction-a "vase"', None, 1, 0),
                ("auction-lamp", "no_bids", 1, 4),
                ("auction-lamp", None, 1, 0),
            ],
        ),
        (
            teams.contracts,
            [("contract_net-dig", None, 0.04, 0), ("contract_net-fly", "all_refused", 0.04, 0)],
        ),
        (
            teams.transactions,
            [("two_phase_commit-t1", None, 0.04, 0), ("two_phase_commit-t2", "aborted", 1, 2)],
        ),
        (teams.elections, [("election-1", None, 0.004, 0)]),
        (teams.rumours, [("gossip-rain", None, 1.02, 0), ("gossip-snow", "died_out", 2.04, 4)]),
    ],
)
def test_protocols_without_a_coordinator_have_sessions(recorded, expected):
    recording = recorded()
    rows = recording.sessions.with_columns(recording.sessions["duration"].round(9))
    assert rows.select("session_id", "error", "duration", "lost").rows() == expected
    own = summarise(recording).protocols[0]
    assert (own.completed, own.failed) == (rows["error"].null_count(), rows["error"].count())
    assert own.lost == rows["lost"].sum()


def test_own_messages_with_the_types_of_a_protocol_are_no_sessions():
    sim, _, (ada, *_) = teams.team()
    ada.send("bela", "offer", "vase")
    sim.run()
    assert sim.recording.sessions.schema == Simulation(seed=1).recording.sessions.schema
    assert sim.recording.sessions.is_empty()


@pytest.mark.parametrize("archive", RELEASED, ids=lambda path: path.parent.name)
def test_recordings_of_released_versions_have_sessions(archive, tmp_path):
    with tarfile.open(archive) as saved:
        own = [each for each in saved if "agents_vote" in Path(each.name).parts]
        saved.extractall(tmp_path, own, filter="data")
    recording = Recording.load(tmp_path / "agents_vote")
    completed = recording.frame("mabeam.coordination.completed")
    assert len(completed) == 3
    assert recording.sessions["duration"].equals(completed["duration"])
    assert "Messages of the slowest vote" in render(recording)
