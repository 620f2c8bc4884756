"""Sessions of agents are analysed as requests are, and a failed one is explained."""

import pytest

from foundation_lab import Crash, Latency, Partition, analytics, inject, lab
from foundation_lab.agents import Coordinator
from foundation_lab.analytics.agents.session_causes import listed
from foundation_lab.analytics.results.captions import about_of
from tests.captions import caption_of
from tests.recording.sessions import teams


@pytest.fixture(scope="module")
def lossy():
    return teams.votes(loss=0.2)


def test_a_recording_of_agents_stands_for_its_sessions(lossy):
    sim, sessions = lossy
    failed = sum(each.error is not None for each in sessions)
    longest = max(each.duration for each in sessions if each.error is None)
    for given in (sim.recording, sim.recording.to_pandas("sessions")):
        cells = analytics.heat_map(given)
        assert cells["high"].max() == pytest.approx(longest)
        assert about_of(cells).rows.startswith(f"60 votes of agents, {failed} failed")


@pytest.mark.parametrize("analysis", ["service_map", "self_times"])
def test_analyses_of_trees_say_where_the_sessions_are(lossy, analysis):
    with pytest.warns(UserWarning, match=r"recording\.sessions"):
        assert getattr(analytics, analysis)(lossy[0].recording).is_empty()


def test_requests_of_a_recording_without_calls_are_its_sessions(lossy):
    recording = lossy[0].recording
    assert analytics.requests(recording).equals(recording.sessions)


def test_compare_compares_sessions_also_beside_requests():
    near, far = (teams.votes(latency=each, with_requests=True)[0].recording for each in (0.02, 0.1))
    (finding,) = lab.compare(near.sessions, far.sessions).findings
    assert (finding.slice, finding.ratio) == ("all votes", pytest.approx(5))
    assert lab.compare(near, far).regressions[0].slice == "all votes"
    with pytest.raises(ValueError, match="same kind of work"):
        lab.compare(near, far.sessions)


def test_each_obstacle_of_a_failed_vote_is_named():
    sim, registry, agents = teams.team()
    registry.register("fatma", think_time=9)
    coordinator = Coordinator(sim, registry)
    inject(sim, agents[0], Crash(start=0.5))
    inject(sim, registry.network.link("coordinator", "bela"), Partition())
    inject(sim, registry.network.link("chen", "coordinator"), Latency(delay=3))
    coordinator.coordinate(["dora"], teams.unanimous(), timeout=2)
    registry.find("dora").think_time = registry.find("fatma").think_time
    names = [*teams.NAMES, "fatma"]
    sim.call_at(
        1, lambda: coordinator.coordinate(names, teams.unanimous(), timeout=2, session_id="v")
    )
    sim.run(until=20)
    found = analytics.causes(sim.recording, "v")
    assert caption_of(found) == (
        "The vote 'v' timed out at 3 s, after 2 s; 1 of 6 agents had answered (1 for yes). "
        "Lost: vote_request to bela (partition). Too late: vote from chen (by 1.04 s). "
        "Down: ada (crashed at 0.5 s). Not available: dora (busy). "
        "Reached, but sent no answer in time: fatma. "
        "To wait for busy agents, pass wait_for_agents=True."
    )
    events = dict(found.select("detail", "event").iter_rows())
    assert events["Down: ada (crashed at 0.5 s)"].endswith("agent.state_change")
    assert events["Too late: vote from chen (by 1.04 s)"].endswith("message_dropped")


def test_the_chain_of_a_repeated_vote_says_that_earlier_votes_are_no_causes():
    sim, registry, _ = teams.team(loss=0.3)
    Coordinator(sim, registry).repeat(teams.NAMES, teams.unanimous(), interval=5, timeout=2)
    sim.run(until=60)
    failed = sim.recording.sessions.filter(outcome="timeout").row(-1, named=True)
    with pytest.warns(UserWarning, match=f"earlier sessions.*{failed['session_id']}"):
        chain = analytics.causes(sim.recording, failed["sequence"])
    assert "Lost: " in caption_of(chain)
    with pytest.raises(ValueError, match="session"):
        analytics.causes(sim.recording, "vote-7")


def test_the_messages_of_an_auction_are_found_by_its_id():
    rows = analytics.messages(teams.auctions(), request='auction-a "vase"')
    assert sorted(set(rows["kind"])) == ["bid", "lost", "offer", "won"]
    assert rows["sent"].max() == 1


def test_a_list_counts_equal_texts_and_those_beyond_the_eighth():
    assert listed(list("aabcdefghi")) == "a (2 times), b, c, d, e, f, g, h and 1 more"
