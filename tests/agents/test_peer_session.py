"""A protocol without a coordinator states its sessions, and the recording has what it stated."""

from functools import partial

import pytest

from foundation_lab import Crash, ServiceDown, TimedOut, analytics, inject
from foundation_lab.agents import PeerSession
from foundation_lab.analytics.agents.session_causes import explain, session_named
from foundation_lab.recording.sessions.table import sessions_of
from tests.recording.sessions.teams import team


def ends(sim, *columns):
    return sim.recording.sessions.select(*columns).rows()


def test_a_session_has_its_result_its_duration_and_its_messages():
    def handle(agent, message):
        if message.type == "ask":
            agent.reply(message, 7)
        else:
            message.session.complete(message.body)

    sim, _, (ada, *_) = team(latency=0.5, behaviour=handle)
    ada.send("bela", "ask", session=PeerSession(ada, "lookup", "key"))
    sim.run()
    columns = ("session_id", "service", "outcome", "result", "duration", "messages")
    assert ends(sim, *columns) == [("lookup-key", "ada", "ok", "7", 1.0, 2)]
    assert sim.recording.open_sessions.is_empty()


@pytest.mark.parametrize(
    ("reason", "expected"),
    [
        ("no_quorum", ("error", "no_quorum")),
        (TimedOut("late"), ("timeout", "timeout")),
        (ConnectionError("cut"), ("error", "ConnectionError")),
    ],
)
def test_a_failure_has_its_reason(reason, expected):
    sim, _, (ada, *_) = team()
    PeerSession(ada, "lookup").fail(reason)
    assert ends(sim, "outcome", "error") == [expected]


def test_the_timeout_fails_only_a_session_that_is_still_running():
    sim, _, (ada, *_) = team()
    in_time, _ = (PeerSession(ada, "lookup", timeout=2) for _ in range(2))
    sim.call_at(2, in_time.complete)
    sim.run()
    assert ends(sim, "session_id", "outcome") == [("lookup-1", "ok"), ("lookup-2", "timeout")]
    assert PeerSession.EndedAgain.event_name not in sim.recording.counts


@pytest.mark.parametrize("is_mailbox", [False, True])
def test_a_session_fails_with_its_leader_unless_it_outlives_it(is_mailbox):
    sim, registry, (ada, *_) = team()
    leader = registry.network.mailbox("box") if is_mailbox else ada
    PeerSession(leader, "lookup", "a")
    PeerSession(leader, "lookup", "b", outlives_leader=True)
    inject(sim, leader, Crash(start=1))
    sim.run(until=3)
    assert ends(sim, "session_id", "error", "time") == [("lookup-a", "agent_lost", 1)]
    assert sim.recording.open_sessions.select("session_id", "age").rows() == [("lookup-b", 3)]
    with pytest.raises(ServiceDown, match="starts no session"):
        PeerSession(leader, "lookup")


def test_the_first_end_counts_and_only_a_contradiction_is_recorded():
    sim, _, (ada, *_) = team()
    session = PeerSession(ada, "paxos")
    for result in ("x", "x", "y"):
        session.complete(result)
    assert ends(sim, "result") == [("x",)]
    assert sim.recording.frame(PeerSession.EndedAgain)["result"].to_list() == ["y"]


def test_sessions_about_one_subject_stay_apart_and_each_leader_finds_its_own():
    sim, _, (ada, bela, chen, dora, _) = team()
    first = PeerSession(ada, "paxos", 1, agents=["chen"])
    second = PeerSession(bela, "paxos", 1, agents=[chen])
    found = [PeerSession.find(agent, "paxos", 1) for agent in (ada, bela, dora)]
    assert found == [first, second, None]
    second.fail("outbid")
    assert PeerSession.find(chen, "paxos", 1) is first
    first.complete("x")
    assert ends(sim, "session_id", "service") == [("paxos-1#2", "bela"), ("paxos-1", "ada")]


def test_causes_names_the_detail_and_the_lost_messages_of_a_mailbox():
    sim, registry, _ = team(loss=1)
    box = registry.network.mailbox("box")

    async def look_up():
        session = PeerSession(box, "lookup")
        try:
            await box.request("ada", type="get", timeout=1, session=session)
        except TimedOut:
            session.fail("no_answer", "ada is silent")

    sim.run_async(look_up())
    *_, lost, end = analytics.causes(sim.recording, "lookup-1")["detail"]
    assert lost.startswith("Lost: get to ada")
    assert "failed with no_answer at 1 s, after 1 s: ada is silent" in end


def test_causes_explains_an_open_session_and_counts_messages_that_were_sent_without_it():
    sim, _, (ada, *_) = team(loss=1)
    PeerSession(ada, "lookup")
    ada.send("bela", "get")
    sim.run(until=4)
    caption = analytics.causes(sim.recording, "lookup-1")._repr_html_()
    assert "still open at the end, after 4 s" in caption
    assert "lost 1 message outside of any session" in caption


@pytest.mark.parametrize(
    ("mistake", "remedy"),
    [
        (lambda ada: PeerSession("ada", "swim"), "Agent or Mailbox"),
        (lambda ada: PeerSession(ada, 3), "protocol name"),
        (lambda ada: PeerSession(ada, "swim", agents="bela"), "list of ids"),
        (lambda ada: ada.send("bela", "ping", session="swim-1"), "PeerSession"),
        (lambda ada: ada.send("bela", {"a": 1}), "pass body="),
        (lambda ada: ada.network.mailbox("box").send("ada", "ping", 1), "type='ping', body=1"),
    ],
)
def test_a_mistake_is_refused_with_its_remedy(mistake, remedy):
    _, _, (ada, *_) = team()
    with pytest.raises(TypeError, match=remedy):
        mistake(ada)


def test_statements_do_not_become_the_causes_of_later_events():
    sim, _, (ada, *_) = team()

    def send_twice(session):
        ada.send("bela", "first")
        session().progress(1, 2)
        ada.send("bela", "second")

    ada.after(1, partial(send_twice, partial(PeerSession, ada, "lookup")))
    sim.run()
    first, second = sim.recording.frame("mabeam.coordination.message_sent").rows(named=True)
    assert second["cause"] in {first["sequence"], first["cause"]}


def test_a_session_shows_its_state_and_keeps_the_text_of_an_exception():
    sim, _, (ada, *_) = team()
    sessions = [PeerSession(ada, "lookup") for _ in range(4)]
    sessions[1].complete()
    sessions[2].fail(ConnectionError("cut"))
    sessions[3].fail(ConnectionError("cut"), "no route")
    states = [repr(each).rpartition(": ")[2] for each in sessions]
    assert states == ["running>", "completed>", "failed>", "failed>"]
    assert sim.recording.frame(PeerSession.Failed)["detail"].to_list() == ["cut", "no route"]


def test_an_ended_session_states_no_progress_and_no_second_failure():
    sim, _, (ada, *_) = team()
    failed, completed = PeerSession(ada, "lookup"), PeerSession(ada, "lookup")
    failed.progress(0, 0)
    failed.fail("outbid")
    completed.complete()
    for session in (failed, completed):
        session.progress(1, 2)
        session.fail("late")
    assert sim.recording.frame(PeerSession.Progressed)["reached"].to_list() == [0]
    again = sim.recording.frame(PeerSession.EndedAgain).select("session_id", "error")
    assert again.rows() == [("lookup-2", "late")]


def test_a_session_without_agents_is_found_by_all_and_a_leader_prefers_its_own():
    _, _, (ada, bela, chen, *_) = team()
    own, later = PeerSession(ada, "paxos", 1), PeerSession(bela, "paxos", 1)
    third = PeerSession(bela, "paxos", 1, agents=["ada", "bela"])
    assert [PeerSession.find(each, "paxos", 1) for each in (ada, chen)] == [own, later]
    assert (third.session_id, third.agents) == ("paxos-1#3", ("ada",))
    own.complete()
    third.complete()
    later.complete()
    PeerSession(chen, "paxos", 1, agents=["dora"])
    assert PeerSession.find(ada, "paxos", 1) is own
    with pytest.raises(ValueError, match="protocol must not be empty"):
        PeerSession(ada, "")


def explained(sim, session_id):
    return explain(sim.recording, session_named(sim.recording, session_id)).text


def test_only_an_agent_that_should_answer_is_called_silent():
    def text(protocol, *, does_bela_answer):
        def handle(agent, message):
            if agent.name == "bela" and does_bela_answer:
                agent.reply(message)

        sim, _, (ada, *_) = team(behaviour=handle)
        session = PeerSession(ada, protocol, agents=["bela", "chen"], timeout=1)
        session.progress(1, 3)
        for name in session.agents:
            ada.send(name, "ask", session=session)
        sim.run()
        return explained(sim, session.session_id).partition("after 1 s")[2]

    assert text("poll", does_bela_answer=True) == (
        "; it had reached 1 of 3; 1 of 2 agents had answered. Reached, but sent no answer in "
        "time: chen."
    )
    assert (
        text("poll", does_bela_answer=False)
        == text("gossip", does_bela_answer=True)
        == "; it had reached 1 of 3. No message was lost, and no agent was down."
    )


def test_other_losses_count_only_during_a_session_that_has_not_succeeded():
    sim, _, (ada, bela, *_) = team(loss=1)
    ada.send("bela", "before")
    won, lost = PeerSession(ada, "lookup"), PeerSession(ada, "lookup")
    ada.send("bela", "during")
    bela.send("chen", "among others")
    won.complete()
    lost.fail("outbid")
    assert "outside" not in explained(sim, "lookup-1")
    assert explained(sim, "lookup-2").endswith("lost 1 message outside of any session.")


def test_a_later_end_belongs_to_its_session_although_the_id_is_used_again():
    sim, _, (ada, *_) = team()
    first = PeerSession(ada, "paxos", 1)
    first.fail("outbid")
    sim.run(until=5)
    PeerSession(ada, "paxos", 1).complete("x")
    first.complete("y")
    assert explained(sim, "paxos-1") == (
        "The session 'paxos-1' failed with outbid at 0 s, after 0 s. It was ended again with "
        "the result 'y' at 5 s. No message was lost, and no agent was down."
    )


def test_agents_of_a_session_are_those_it_names_or_else_those_it_wrote_to():
    sim, _, (ada, *_) = team()
    for agents in (["bela"], []):
        session = PeerSession(ada, "lookup", agents=agents)
        ada.send("chen", "ask", session=session)
        session.progress(1, 3)
        session.progress(2, 3)
    rows = sessions_of(sim.recording).open.select("agents", "result").rows()
    assert rows == [(["bela"], "reached 2 of 3"), (["chen"], "reached 2 of 3")]


@pytest.mark.parametrize("is_mailbox", [False, True])
def test_every_way_to_send_carries_the_session(is_mailbox):
    seen = []
    sim, registry, (ada, *_) = team(behaviour=lambda _, message: seen.append(message.session))
    leader = registry.network.mailbox("box") if is_mailbox else ada
    session = PeerSession(leader, "poll")
    leader.send("bela", session=session)
    others = len(leader.broadcast(session=session))

    async def ask():
        asking = leader.request("bela", timeout=1, tries=2, session=session)
        with pytest.raises(TimedOut, match="within 1 s in 2 tries"):
            await (asking if is_mailbox else sim.do(asking))

    sim.run_async(ask())
    assert seen == [session] * (1 + others + 2)
    assert sim.recording.open_sessions["messages"].to_list() == [len(seen)]


def test_each_copy_of_a_message_is_sent_and_settled_once():
    class Counting(PeerSession):
        under_way = 0

        def _note_sent(self, message):
            self.under_way += 1

        def _note_settled(self, message):
            self.under_way -= 1

    sim, registry, (ada, _, chen, *_) = team(latency=1, behaviour=lambda *_: None)
    registry.network.duplication = 1
    session = Counting(ada, "poll")
    for name in ("bela", "chen"):
        ada.send(name, session=session)
    chen.kill()
    assert (session.under_way, registry.network.duplicated) == (4, 2)
    sim.run()
    assert session.under_way == 0


def test_mailbox_refuses_a_type_before_the_body_also_in_a_broadcast():
    _, registry, _ = team()
    with pytest.raises(TypeError, match="type='ping', body=1"):
        registry.network.mailbox("box").broadcast("ping", 1)


def test_explanation_of_a_session_takes_nothing_from_the_others():
    def answer(agent, message):
        if message.type == "ask":
            agent.reply(message)

    sim, _, (ada, *_) = team(behaviour=answer)
    asked, unasked = (PeerSession(ada, "poll", agents=["bela"]) for _ in range(2))
    handover = PeerSession(ada, "handover", agents=["bela"])
    ada.send("bela", "ask", session=asked)
    ada.send("bela", "take", session=handover)
    ada.send("bela", "arrives outside of any session")
    sim.run(until=2)
    assert "still open at the end, after 2 s; 1 of 1 agents had answered." in explained(
        sim, "poll-1"
    )
    for session in (unasked, handover):
        session.fail("gave_up")
    for result in ("x", "y"):
        asked.complete(result)
    asked.fail("late")
    assert explained(sim, "poll-1").endswith(
        "Its result was 'x', but it was ended again with the result 'y' at 2 s, with the error "
        "'late' at 2 s. No message was lost, and no agent was down."
    )
    assert explained(sim, "poll-2").endswith(
        "after 2 s; 0 of 1 agents had answered. No message was lost, and no agent was down."
    )
    assert explained(sim, "handover-1").endswith(
        "after 2 s. No message was lost, and no agent was down."
    )


def test_message_under_way_is_not_late_for_a_session_that_is_open():
    sim, _, (ada, *_) = team(latency=9)
    ada.send("bela", "ask", session=PeerSession(ada, "poll"))
    sim.run(until=1)
    assert explained(sim, "poll-1").endswith(
        "after 1 s. No message was lost, and no agent was down."
    )


def test_later_end_belongs_to_its_session_and_not_to_one_that_began_with_it():
    sim, _, (ada, *_) = team()
    sim.run(until=0.1)
    sessions = [PeerSession(ada, "paxos") for _ in range(3)]
    for session in sessions:
        session.complete("x")
    sim.run(until=1)  # the age is rounded, so the start that it gives is a little too early
    sessions[1].complete("y")
    found = ["ended again" in explained(sim, each.session_id) for each in sessions]
    assert found == [False, True, False]


def test_recording_without_sessions_has_the_columns_of_open_ones():
    sim, _, (ada, *_) = team()
    without = sim.recording.open_sessions
    PeerSession(ada, "poll")
    assert without.equals(sim.recording.open_sessions.clear())


def test_session_without_progress_stays_beside_one_with_progress():
    sim, _, (ada, *_) = team()
    PeerSession(ada, "lookup")
    PeerSession(ada, "lookup").progress(1, 2)
    assert sim.recording.open_sessions["result"].to_list() == [None, "reached 1 of 2"]


def test_list_in_an_event_is_recorded_as_it_was_also_after_tuples(sim):
    names = ["bela"]
    for agents in (("chen",), ("chen",), names):
        sim.telemetry.emit(PeerSession.Started("s", "probe", "ada", agents))
    names.append("late")
    recorded = sim.recording.frame(PeerSession.Started)["agents"].to_list()
    assert recorded == [["chen"], ["chen"], ["bela"]]
