"""What the report says and shows of agents."""

import re
from html import unescape

import pytest

from foundation_lab import Crash, Latency, Simulation, constant, inject, lab
from foundation_lab.agents import Coordinator, MajorityVote, ModelError, ModelServer, Network
from foundation_lab.reporting import charts
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.findings.opening import answer
from tests.analytics.summaries.reading import columns_of, rows_of
from tests.recording.sessions import teams
from tests.reporting.pages import read_table, render


def words(page):
    page = re.sub("</?data>", "", page)
    text = re.sub(r"(?s)<style.*?</style>|<script.*?</script>|<[^>]+>", " ", page)
    return " ".join(unescape(text).split())


@pytest.fixture(scope="module")
def outage():
    """Three of five agents are down for 20 of 120 votes."""
    sim, registry, agents = teams.team()
    Coordinator(sim, registry).repeat(teams.NAMES, teams.unanimous(), interval=5, timeout=2)
    for agent in agents[2:]:
        inject(sim, agent, Crash(start=299, down_for=100))
    sim.run(until=599)
    return sim.recording


def test_the_report_opens_with_the_failed_votes_their_period_and_their_cause(outage):
    page = render(outage)
    text = words(page)
    assert re.search(r"20 majority_vote votes failed during the .* \(299–399 s\)", text)
    assert "sessions of agents failed" not in text
    assert "20 found no majority. An agent was down in 20 of 20 failed votes, and in 0" in text
    assert "Down: chen (crashed at 299 s), dora" in text
    assert [read_table(page, "totals")[0][name] for name in ("count", "error rate")] == [
        "120",
        "16.7 %",
    ]
    headings = re.findall(r"<h2[^>]*>(.*?)</h2>", page)
    assert len(set(headings)) == len(headings)
    assert {"Agent sessions", "Sessions by protocol"} <= set(headings)
    assert "Events by family" not in headings


def test_votes_that_take_steadily_longer_are_named():
    sim, registry, _ = teams.team()

    def ballot(_agent):
        registry.network.latency = constant(0.02 * (1 + sim.now / 600))
        return "yes"

    vote = MajorityVote("buy?", ["yes"], ballot=ballot)
    Coordinator(sim, registry).repeat(teams.NAMES, vote, interval=5, timeout=2)
    sim.run(until=599)
    found = answer(Evidence(sim.recording))
    assert found.card.headline == lab.trends(sim.recording).headline


def test_the_answer_has_every_fault_of_the_voters():
    sim, registry, agents = teams.team()
    Coordinator(sim, registry).repeat(teams.NAMES, teams.unanimous(), interval=5, timeout=2)
    for agent in agents[2:]:
        inject(sim, agent, Crash(start=99, down_for=75))
        inject(sim, agent, Latency(delay=0.5, start=399, duration=75))
    sim.run(until=599)
    page = render(sim.recording)
    text = words(page)
    assert "chen, dora and emil crash, 99–174 s majority_vote 0 % → 100 %" in text
    assert "chen, dora and emil added latency, 399–474 s majority_vote 0 %" in text


def test_without_sessions_the_answer_names_lost_messages_crashes_and_failed_model_calls():
    pytest.importorskip("openai")
    sim = Simulation(seed=1)
    network, model = Network(sim, loss=1), ModelServer(sim, [ModelError(500), "Yes"])

    async def ask(mailbox):
        await model.client().responses.create(model="small", input="Ready?")
        await mailbox.request("bela", "Ready?", timeout=1)

    network.mailbox("bela")
    network.mailbox("ada", main=ask)
    sim.run(until=60)
    card = answer(Evidence(sim.recording)).card
    assert card.headline.startswith("Agents lost 1 of 1 message")
    assert card.details == [
        "1 agent crashed and stayed down",
        "1 of 2 calls to language models failed",
    ]


def test_each_agent_has_its_part(outage):
    names = list(columns_of(outage, "agents"))
    rows = {row[0]: dict(zip(names, row, strict=True)) for row in rows_of(outage, "agents")}
    assert [rows["coordinator"][name] for name in ("sessions led", "invitations")] == [120, 0]
    assert [rows["ada"][name] for name in ("invitations", "on-time replies", "downtime")] == [
        120,
        100,
        None,
    ]
    assert rows["ada"]["p50 reply time"] == pytest.approx(0.04)
    assert rows["emil"]["downtime"] == pytest.approx(100)


def test_the_chart_has_each_outcome_and_duration(outage):
    drawn = {(trace.type, trace.name): trace for trace in charts.coordination(outage).data}
    assert [sum(drawn["bar", name].y) for name in ("ok", "error")] == [100, 20]
    assert max(drawn["bar", "ok"].y) >= 4
    assert list(drawn["scatter", "ok"].y) == pytest.approx([40] * 100)


def test_beside_requests_the_report_counts_lost_messages_and_draws_a_failed_vote():
    sim, _ = teams.votes(loss=0.2, until=99, with_requests=True)
    page = render(sim.recording)
    lost = sim.recording.frame("mabeam.coordination.message_dropped").filter(reason="loss").height
    assert read_table(page, "sessions")[0]["lost"] == str(lost)
    diagram = words(re.search(r'(?s)<section id="one-session".*?>.*?</section>', page)[0])
    session = re.search(r"Messages of a failed vote The vote '(.*?)' timed out", diagram)[1]
    assert diagram.count("(loss)") == sim.recording.sessions.filter(session_id=session)["lost"][0]


def test_the_diagram_has_no_password_of_a_message():
    sim, registry, _ = teams.team()
    vote = MajorityVote("use https://ada:hunter2@shop/?", ["yes"])
    Coordinator(sim, registry).coordinate(teams.NAMES, vote, timeout=2)
    sim.run()
    page = render(sim.recording)
    assert "vote_request: use https://" in page
    assert "hunter2" not in page


@pytest.mark.parametrize(
    ("recorded", "reason"), [(teams.auctions, "1 had no bid"), (teams.rumours, "1 died out")]
)
def test_sessions_without_a_coordinator_are_reported(recorded, reason):
    text = words(render(recorded()))
    assert reason in text
    assert "Messages of a failed" in text
