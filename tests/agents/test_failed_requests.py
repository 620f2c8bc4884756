"""A request that fails with a session of agents is traced to that session."""

from collections import Counter
from contextlib import nullcontext

import polars as pl
import pytest

from foundation_lab import (
    Backend,
    Retry,
    Server,
    ServiceError,
    Simulation,
    Workload,
    analytics,
    poisson,
)
from foundation_lab.agents import (
    AgentRegistry,
    Auction,
    Coordinator,
    MajorityVote,
    Network,
    SessionFailed,
)
from foundation_lab.analytics.calls.groups import work_of_agents
from foundation_lab.errors import AgentsBusy
from foundation_lab.reporting import charts


def run_of(wrap=lambda sim, decide: decide, *, by_auction=False):
    """Return a run whose requests wait for agents, and the reasons that they saw."""
    sim, reasons = Simulation(seed=1), []
    agents = AgentRegistry(sim, network=Network(sim, latency=0.02, loss=0.3))
    auction = Auction(lambda agent, item: 1, deadline=0.2)
    members = [agents.register(name, behaviour=auction.handle) for name in ("a", "b", "c")]
    coordinator, vote = Coordinator(sim, agents), MajorityVote("?", ["yes"], ballot=lambda _: "yes")

    def decide():
        try:
            if by_auction:
                yield from auction.offer(members[0], f"item-{sim.now}")
            else:
                yield from coordinator.coordinate(["a", "b", "c"], vote, timeout=0.5)
        except SessionFailed as error:
            reasons.append(error.reason)
            raise

    api, step = Server(sim, "api", workers=50), wrap(sim, decide)

    @api.endpoint
    def page(call):
        yield from call.work(0.01)
        yield from step()

    Workload(sim, "web", poisson(rate=6), api.request)
    with nullcontext() if by_auction else pytest.warns(AgentsBusy):  # the votes overlap
        sim.run(until=12)
    return sim.recording, reasons


def roots(run):
    failed = run.requests.filter(pl.col("outcome") != "ok")
    return Counter(failed.select("root_error", "root_service").rows())


@pytest.fixture(scope="module")
def voting():
    return run_of()


def test_root_is_the_reason_of_the_vote(voting):
    run, reasons = voting
    assert set(reasons) == {"timeout", "no_majority"}
    assert roots(run) == Counter((reason, "coordinator") for reason in reasons)


def test_root_is_the_reason_of_the_auction():
    run, reasons = run_of(by_auction=True)
    assert reasons
    assert roots(run) == {("no_bids", "a"): len(reasons)}


def test_root_is_found_through_a_retry():
    def retried(sim, decide):
        retry = Retry(sim, "again", max_attempts=2)
        return lambda: retry.call(decide)

    found = roots(run_of(retried)[0])
    assert set(found) == {("timeout", "coordinator"), ("no_majority", "coordinator")}


def test_session_that_the_request_survived_is_not_its_root():
    def then_the_database(sim, decide):
        db = Backend(sim, "db", concurrency=50, service_time=0.01, error_rate=1)

        def step():
            try:
                yield from decide()
            except ServiceError:
                yield from db.request()

        return step

    assert set(roots(run_of(then_the_database)[0])) == {("BackendError", "db")}


def test_causes_of_the_request_explain_its_vote(voting):
    run, _ = voting
    request = run.requests.filter(root_error="timeout")["correlation_id"][0]
    assert "The vote 'coordinator-majority_vote-" in analytics.causes(run, request)["detail"][-1]


def test_server_has_no_errors_of_its_own(voting):
    series = analytics.time_series(voting[0]).filter(subject="api")
    assert series.filter(measure="errors")["value"].max() > 0
    assert series.filter(measure="own errors")["value"].max() == 0


def test_map_shows_who_waits_for_the_vote(voting):
    run, _ = voting
    votes, _ = work_of_agents(run, run.calls)
    callers = votes.join(run.calls.select(parent="sequence", caller="service"), on="parent")
    assert callers["caller"].to_list() == ["api"] * len(run.sessions)


def test_diagram_chooses_a_failed_vote_that_has_messages(voting):
    run, reasons = voting
    assert Counter(reasons).most_common(1)[0][0] == "no_majority"
    assert charts.sequence_diagram(run).layout.title.text.startswith("A vote ")
