"""Sessions that wait for their agents, and the warning about those that do not."""

import random
import warnings

import pytest

from foundation_lab import Simulation, Workload, analytics, lab, poisson
from foundation_lab.agents import (
    AgentRegistry,
    Assignment,
    Coordinator,
    MajorityVote,
    Network,
    Poll,
    Session,
)
from foundation_lab.analytics.agents.session_causes import explain, session_named
from foundation_lab.errors import AgentsBusy

YES = MajorityVote("pay?", ["yes", "no"], ballot=lambda _agent: "yes")
DIG = Assignment("dig")


def team(names="abc", *, wait=True, **options):
    """Return a coordinator whose sessions take 1 s; invariants are checked at every event."""
    sim = Simulation(seed=1)
    registry = AgentRegistry(sim, network=Network(sim, latency=0.5))
    for name in names:
        registry.register(name, **options)
    sim.telemetry.attach("check", "mabeam", lambda _: sim.check_invariants(), on_error="raise")
    return sim, Coordinator(sim, registry, wait_for_agents=wait)


def waits(sim):
    return sim.recording.frame(Session.Waited).select("session_id", "duration").rows()


def start(chair, panel, protocol=DIG, *, at=0.0, timeout=50, **options):
    session = chair.session(list(panel), protocol, timeout=timeout, **options)
    chair.sim.call_at(at, lambda: session.start() and None)
    return session


def approvals(seed=1, *, wait=False):
    sim = Simulation(seed=seed)
    agents = AgentRegistry(sim, network=Network(sim, latency=0.05))
    panel = [agents.register(name).name for name in "abc"]
    chair = Coordinator(sim, agents, wait_for_agents=wait)

    def approve():
        yield from chair.coordinate(panel, YES, timeout=30)

    Workload(sim, "payments", poisson(4), approve)
    return sim


def test_overlapping_votes_queue_like_a_single_server():
    run = lab.run(approvals, until=60, overrides={"wait": True})
    free, expected = 0.0, []
    for arrival in run.requests["start"]:
        free = max(free, arrival) + 0.1
        expected.append(free - arrival)
    assert set(run.requests["outcome"]) == {"ok"}
    assert run.requests["duration"].to_list() == pytest.approx(expected)
    assert run.sessions["duration"].to_list() == pytest.approx(expected)
    queued = [duration - 0.1 for duration in expected if duration > 0.1 + 1e-9]
    assert run.frame(Session.Waited)["duration"].to_list() == pytest.approx(queued)


def test_option_changes_no_event_of_sessions_that_do_not_overlap():
    def digest(wait):
        sim, chair = team(wait=wait)
        chair.repeat(list("abc"), YES, interval=2, timeout=5, times=3)
        sim.run()
        return sim.recording.digest

    assert digest(wait=True) == digest(wait=False)


def test_each_way_to_start_a_session_takes_the_option():
    sim, chair = team(wait=False)
    start(chair, "abc")
    sim.run(until=0.1)
    chair.coordinate(["a"], DIG, timeout=9, wait_for_agents=True)
    chair.coordinate_agents(["a"], "dig", wait_for_agents=True)
    chair.repeat(["a"], DIG, interval=0.1, timeout=9, times=2, wait_for_agents=True)
    start(chair, "a", at=3.5, wait_for_agents=True)  # ahead of the second repetition
    sim.run()
    assert sim.recording.sessions["outcome"].to_list() == ["ok"] * 6
    assert len(waits(sim)) == 5


def test_large_panel_is_not_overtaken_and_unrelated_panel_does_not_wait():
    sim, chair = team("abcd")
    other = Coordinator(sim, chair.registry, "other", wait_for_agents=True)
    sessions = [start(chair, "a"), start(other, "abc"), start(chair, "c"), start(chair, "d")]
    sim.run()
    assert [each.duration for each in sessions] == [1, 2, 3, 1]


def test_session_without_the_option_cannot_jump_the_queue():
    sim, chair = team()
    start(chair, "a")
    patient = start(chair, "ab")
    hasty = start(chair, "b", at=0.5, wait_for_agents=False)
    with pytest.warns(AgentsBusy):
        sim.run()
    assert (hasty.lost, hasty.duration, patient.duration) == ({"b": "busy"}, 0, 2)


def test_timeout_ends_the_wait_and_lets_the_next_session_in():
    sim, chair = team()
    start(chair, "a")
    late, behind = start(chair, "ab", timeout=0.25, session_id="late"), start(chair, "b")
    sim.run()
    assert (late.error, late.duration, behind.duration) == ("timeout", 0.25, 1.25)
    own = sim.recording.lazy().filter(correlation_id=late.correlation_id).collect()
    endings = [name.rpartition(".")[2] for name in own["event"]]
    assert endings == ["started", "waited", "timeout", "failed"]
    assert explain(sim.recording, session_named(sim.recording, "late")).waited == 0.25


def test_interrupted_session_leaves_the_queues():
    sim, chair = team()
    start(chair, "a")
    cancelled, behind = start(chair, "ab", session_id="gone"), start(chair, "b", session_id="next")
    sim.run(until=0.25)
    cancelled.process.interrupt()
    sim.run()
    assert (cancelled.error, behind.result) == ("cancelled", "success")
    assert waits(sim) == [("gone", 0.25), ("next", 0.25)]


def test_waiting_session_is_open_at_the_end_of_a_run():
    sim, chair = team()
    start(chair, "abc", session_id="first")
    start(chair, "abc", session_id="second")
    sim.run(until=0.75)
    assert sim.recording.open_sessions["session_id"].to_list() == ["first", "second"]
    assert analytics.causes(sim.recording, "second").height


@pytest.mark.parametrize(
    ("leave", "reason"),
    [
        (lambda agents: agents.get("a").kill("failed"), "failed"),
        (lambda agents: agents.get("a").pause(), "paused"),
        (lambda agents: agents.get("a").stop(), "stopping"),
        (lambda agents: agents.unregister("a"), "unregistered"),
    ],
)
@pytest.mark.parametrize(("moment", "duration"), [(0.1, 1), (0.3, 1.1)])
def test_session_does_not_wait_for_an_agent_that_is_down(leave, reason, moment, duration):
    sim, chair = team()
    start(chair, "a")
    start(chair, "a", at=0.05)
    vote = start(chair, "abc", YES, at=0.2)
    sim.call_at(moment, lambda: leave(chair.registry))
    sim.run()
    assert (vote.result, vote.lost) == ("yes", {"a": reason})
    assert vote.duration == pytest.approx(duration)


def test_agent_that_always_has_own_work_does_not_starve_a_session():
    def work(_agent, _message):
        yield 2.0

    sim, chair = team(behaviour=work)
    for moment in range(0, 40, 2):
        sim.call_at(moment, lambda: chair.registry.get("c").send("a") and None)
    sessions = [start(chair, "ab", at=1) for _ in range(2)]
    sim.run()
    assert [each.duration for each in sessions] == [2, 4]


def test_crash_frees_sessions_anywhere_in_the_queue_of_the_agent():
    sim, chair = team("abcd")
    start(chair, "d")
    start(chair, "ad")
    vote = start(chair, "abc", YES)
    sim.call_at(0.25, chair.registry.get("a").kill)
    sim.run()
    assert (vote.result, vote.duration) == ("yes", 1.25)


def test_turn_comes_although_a_released_agent_is_still_at_its_own_work():
    sim, chair = team("abcde", behaviour=lambda agent, _message: agent.sim.timeout(9))
    chair.registry.get("b").send("a")
    votes = [start(chair, panel, YES, at=0.75) for panel in ("abc", "ade")]
    sim.run()
    assert [each.duration for each in votes] == [1, 2]


def test_successor_of_an_agent_is_lost_if_it_has_joined_another_session():
    sim, chair = team()
    start(chair, "b")
    vote = start(chair, "abc", YES)
    sim.run(until=0.25)
    chair.registry.unregister("a")
    chair.registry.register("a")
    start(chair, "a", at=0.5)
    sim.run()
    assert (vote.result, vote.lost) == ("yes", {"a": "busy"})


def in_generator(chair, panel):
    yield from chair.coordinate(panel, YES, timeout=9)


def in_own_process(chair, panel):
    yield from chair.session(panel, YES, timeout=9).run()


async def in_coroutine(chair, panel):
    await chair.coordinate(panel, YES, timeout=9)


@pytest.mark.parametrize("vote", [in_generator, in_own_process, in_coroutine])
def test_handler_may_wait_only_for_a_session_of_other_agents(vote):
    sim, chair = team(behaviour=lambda _agent, message: vote(chair, message.body))
    chair.registry.get("b").send("a", body=["b", "c"])
    sim.run()
    assert sim.recording.sessions["result"].to_list() == ["yes"]
    chair.registry.get("b").send("a", body=["a", "b", "c"])
    with pytest.raises(RuntimeError, match="'a' cannot wait"):
        sim.run()


@pytest.mark.parametrize("seed", range(20))
def test_random_panels_keep_their_order_and_release_everything(seed):
    draw = random.Random(seed)
    sim, chair = team("abcdef")
    chairs = [chair, Coordinator(sim, chair.registry, "other", wait_for_agents=True)]
    sessions, moment = [], 0.0
    for _ in range(30):
        moment += draw.uniform(0.01, 1)
        panel, timeout = draw.sample("abcdef", draw.randint(1, 4)), draw.choice([1.7, 99])
        sessions.append((moment, start(draw.choice(chairs), panel, at=moment, timeout=timeout)))
    sim.run()
    waited, free = dict(waits(sim)), dict.fromkeys("abcdef", 0.0)
    for moment, session in sessions:
        turn = max(moment, *(free[name] for name in session.participants))
        end = min(turn + 1, moment + session.timeout)
        assert session.duration == pytest.approx(end - moment)
        assert waited.get(session.session_id, 0) == pytest.approx(min(turn, end) - moment)
        free |= {name: max(free[name], end) for name in session.participants}
    assert not any(agent.turns or agent.session for agent in chair.registry)


# -- The warning -----------------------------------------------------------------------------------


def warnings_of(call):
    with warnings.catch_warnings(record=True, action="always") as warned:
        call()
    return [each for each in warned if each.category is AgentsBusy]


def test_run_warns_once_and_its_report_names_the_option():
    runs = []
    (warning,) = warnings_of(lambda: runs.append(lab.run(approvals, until=20)))
    assert "wait_for_agents=True" in str(warning.message)
    assert not runs[0].facts.defects
    failed = runs[0].sessions.filter(outcome="error")["session_id"][0]
    assert "wait_for_agents" in explain(runs[0], session_named(runs[0], failed)).text


@pytest.mark.parametrize("workers", [0, 1])
def test_warning_does_not_fail_a_sweep_if_warnings_are_errors(workers):
    with warnings.catch_warnings(record=True, action="error") as warned:
        results = lab.sweep(approvals, until=10, seeds=3, workers=workers, progress=False)
    assert results.frame.height == 3
    assert {each.category for each in warned} == {AgentsBusy}


def test_repeat_of_a_run_does_not_warn_again():
    with pytest.warns(AgentsBusy):
        results = lab.sweep(approvals, until=10, seeds=1, workers=0, progress=False)
    assert not warnings_of(lambda: results.recording(0))


def test_cancelled_session_does_not_warn():
    sim, chair = team(wait=False)
    start(chair, "a")
    vote = start(chair, "abc", YES)
    sim.run(until=0.25)
    vote.process.interrupt()
    assert not warnings_of(sim.run)
    assert (vote.error, vote.lost) == ("cancelled", {"a": "busy"})


class RollCall:
    """Waits for every participant, even for those that are lost."""

    name = "roll_call"

    def run(self, session):
        poll = Poll(session, "call", "here")
        poll.ask()
        while len(poll.answers) < len(session.participants):
            yield from poll.next_answer()

    def answer(self, session, agent, _message):
        session.reply(agent, "here")


SPLIT = MajorityVote("which?", list("abcde"), ballot=lambda agent: agent.name)


@pytest.mark.parametrize(
    ("protocol", "busy", "down", "cut_off", "is_warned"),
    [
        (YES, "ab", "", "", False),  # it succeeds
        (YES, "abc", "", "", True),
        (YES, "a", "bc", "", True),
        (YES, "a", "bcd", "", False),
        (YES, "a", "", "bcd", False),
        (SPLIT, "a", "", "", True),
        (DIG, "a", "", "", True),
        (DIG, "a", "b", "", False),
        (RollCall(), "a", "", "", True),
        (RollCall(), "a", "", "b", False),
    ],
)
def test_warning_needs_a_failure_that_the_busy_agents_could_have_avoided(
    protocol, busy, down, cut_off, is_warned
):
    sim, chair = team("abcde", wait=False)
    start(chair, busy)
    for name in down:
        chair.registry.get(name).kill()
    if cut_off:
        chair.network.partition(
            [list(cut_off), ["coordinator", *sorted(set("abcde") - set(cut_off))]]
        )
    start(chair, "abcde", protocol, at=0.1, timeout=5)
    assert len(warnings_of(sim.run)) == is_warned
