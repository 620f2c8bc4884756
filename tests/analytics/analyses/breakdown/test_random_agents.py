"""In random systems of busy agents, each journey waits for as long as its own stopwatch says."""

import random
from contextlib import suppress

import polars as pl
import pytest

import foundation_lab as fl
from foundation_lab.agents import AgentRegistry, Network, PeerSession
from foundation_lab.analytics.analyses.breakdown.steps import steps_of_each

LATENCY = 0.01


def simulate(seed, *, in_session, is_reliable=True):  # noqa: C901  (a model with closures)
    """Return a run, and the waiting time on the critical path of each request, by its start."""
    sim, layout, waits = fl.Simulation(seed), random.Random(seed), {}
    faults = {} if is_reliable else {"loss": 0.1, "duplication": 0.1}
    registry = AgentRegistry(sim, network=Network(sim, latency=LATENCY, **faults))
    desk, db = registry.register("desk"), fl.Backend(sim, "db", service_time=0.03)
    options = {} if is_reliable else {"timeout": 0.4, "tries": 3}
    names = [f"agent{number}" for number in range(layout.randint(2, 5))]

    def ask(sender, targets, session):
        """Ask all targets at once, and return the waiting time of the last answer."""
        answers = []

        def one(target):
            with suppress(fl.TimedOut):
                answers.append((yield from sender.request(target, session=session, **options)).body)

        if len(targets) == 1:
            yield from one(targets[0])
        elif targets:
            yield sim.all_of([sim.process(one(target)) for target in targets])
        return answers[-1] if answers else 0

    def behaviour(callees, uses_db):
        def handle(agent, message):
            waited = sim.now - message.sent_at - LATENCY
            yield sim.stream(agent.name).uniform(0.01, 0.06)
            if uses_db:
                before = sim.now
                yield from db.request()
                waited += sim.now - before - 0.03
            agent.reply(message, waited + (yield from ask(agent, callees, message.session)))

        return handle

    for number, name in enumerate(names):
        later = names[number + 1 :]
        callees = layout.sample(later, layout.randint(0, min(2, len(later))))
        registry.register(name, behaviour=behaviour(callees, layout.random() < 0.5))
    rounds = [layout.sample(names, layout.randint(1, 2)) for _ in range(2)]

    def submit():
        start, waited = sim.now, 0
        session = PeerSession(desk, "review") if in_session else None
        for targets in rounds:
            waited += yield from ask(desk, targets, session)
            yield 0.02
        if session:
            session.complete()
        waits[start] = waited

    fl.Workload(sim, "web", fl.poisson(2.5), submit)
    if not is_reliable:
        fl.inject(sim, registry.find(names[-1]), fl.Crash(), when=fl.Window(start=5, duration=2))
    sim.run(until=20)
    return sim.recording, waits


def totals(run):
    journeys = run.work("journeys")
    length = pl.col("time") - pl.col("start")
    sums = (
        next(steps_of_each(run, [journeys]))
        .group_by("journey")
        .agg(total=length.sum(), waiting=length.filter("is_waiting").sum(), shortest=length.min())
    )
    return journeys.hstack(sums.sort("journey"))


@pytest.mark.parametrize("in_session", [False, True])
@pytest.mark.parametrize("seed", range(6))
def test_the_waiting_time_equals_the_stopwatch(seed, in_session):
    run, waits = simulate(seed, in_session=in_session)
    found = totals(run)
    assert found["waiting"].max() > 0.02
    expected = [waits[start] for start in found["start"]]
    assert found["waiting"].to_list() == pytest.approx(expected, abs=1e-6)


@pytest.mark.parametrize("in_session", [False, True])
@pytest.mark.parametrize("seed", range(3))
def test_the_steps_add_up_despite_losses_duplicates_and_crashes(seed, in_session):
    found = totals(simulate(seed, in_session=in_session, is_reliable=False)[0])
    assert found["shortest"].min() >= 0
    assert found["total"].to_list() == pytest.approx(found["duration"].to_list(), abs=1e-6)
