"""The look-ahead neither erases a stall nor blames a model for ending with its run."""

from functools import partial

import pytest

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network

END = 200
MILD_FAULT = fl.SlowDown(start=20, duration=5, factor=2)

pytestmark = pytest.mark.parametrize("keep", ["events", "aggregates"])


def gate(build, keep, metric="success"):
    def model(seed):
        sim = fl.Simulation(seed, keep=keep)
        build(sim)
        return sim

    limit = {metric: 0.999}
    return lab.gate(model, seeds=3, until=END, metrics=[metric], at_least=limit, workers=0)


def query(sim):
    """Use a table that is locked from the middle of the run until after its end."""
    if 100 <= sim.now < 250:
        yield sim.at(250)
    yield sim.timeout(0.5)


def clerks(sim, users=5, think_time=1):
    think_time = fl.exponential(mean=think_time)
    fl.ClosedLoop(sim, "clerks", users=users, call=lambda: query(sim), think_time=think_time)


def two_clients(sim):
    clerks(sim)
    fl.Workload(sim, "web", fl.poisson(1), lambda: sim.sleep(0.1))


def visitors(sim, rate):
    fl.Workload(sim, "web", fl.poisson(rate), lambda: query(sim))


def jobs(sim, arrivals):
    queue = fl.Queue(sim, "jobs")
    fl.Consumer(sim, "worker", queue, lambda _: query(sim))
    fl.Workload(sim, "web", arrivals, lambda: queue.publish("job"))


def votes(sim):
    agents = AgentRegistry(sim, network=Network(sim, latency=0.02))
    voter = agents.register("voter")
    vote = MajorityVote("Restock?", ["yes"])
    Coordinator(sim, agents).repeat([voter.name], vote, interval=2, timeout=900)
    fl.inject(sim, voter, fl.Pause(start=100, duration=150))


STALLS = {
    "closed loop": (clerks, "success"),
    "one user": (partial(clerks, users=1), "success"),
    "mostly idle users": (partial(clerks, think_time=30), "success"),
    "one of two clients": (two_clients, "clerks.success"),
    "open loop": (partial(visitors, rate=1), "success"),
    "low traffic": (partial(visitors, rate=0.1), "success"),
    "queue": (partial(jobs, arrivals=fl.poisson(1)), "jobs.success"),
    "backlog": (partial(jobs, arrivals=fl.timestamps([0] * 300)), "jobs.success"),
    "sessions": (votes, "success"),
}


@pytest.mark.parametrize("name", STALLS)
def test_stall_that_ends_after_the_run_fails_the_gate(name, keep):
    build, metric = STALLS[name]
    result = gate(build, keep, metric)
    assert not result
    if build is not votes:  # those fail at once; all other work succeeds in the end
        assert (result.objectives[0].verdict, result.results.frame[metric].min()) == (
            "undecided",
            1,
        )


def test_latency_fault_that_freezes_a_scenario_is_a_standstill(keep, tmp_path):
    path = tmp_path / "office.yaml"
    path.write_text(
        """
        name: office
        description: No query returns in the second half of the run.
        seed: 1
        horizon: 200
        services: {db: {kind: backend, concurrency: 5, service_time: 0.05}}
        workloads: {clerks: {kind: closed_loop, users: 5, think_time: 1, call: [db]}}
        faults: [{kind: latency, service: db, start: 100, delay: 150}]
        """,
        encoding="utf-8",
    )
    result = lab.gate(path, seeds=[1], keep=keep, at_most={"p50": 0.5}, workers=0)
    total = result.results.runs[0].finished[0].total
    assert not result
    assert (total.late, total.standstill) == (5, pytest.approx(100, abs=2))


def ferry(sim, share=1, fault=MILD_FAULT, patience=None):
    """Let a share of the visitors wait for a ferry whose timetable covers only the run."""
    booth = fl.Backend(sim, "booth", concurrency=9, service_time=0.05)
    departures = [sim.at(time) for time in range(2, END, 20)]
    choices = sim.stream("choices")

    def visit():
        yield from booth.request()
        if choices.random() < share:
            yield next((each for each in departures if not each.processed), sim.event())

    call = partial(fl.Timeout(sim, "patience", patience).call, visit) if patience else visit
    fl.Workload(sim, "visitors", fl.poisson(2), call)
    fl.inject(sim, booth, fault)


def shift(sim, share=1):
    """Hand a share of the requests to workers that stop at the end of the run."""
    gpu = fl.Backend(sim, "gpu", concurrency=4, service_time=fl.exponential(mean=4))
    waiting, choices = sim.Store(), sim.stream("r")

    def work():
        while sim.now < END:
            done = yield waiting.get()
            yield from gpu.request()
            done.succeed()

    def submit():
        if choices.random() < share:
            done = sim.event()
            yield waiting.put(done)
            yield done

    for _ in range(4):
        sim.process(work())
    fl.Workload(sim, "web", fl.poisson(0.9 / share), submit)
    fl.inject(sim, gpu, MILD_FAULT)


ENDING_MODELS = {
    "timetable": ferry,
    "timetable for some requests": partial(ferry, share=0.3),
    "timetable after a pause": partial(ferry, share=0.5, fault=fl.Pause(start=190, duration=1)),
    "timetable during a slowdown": partial(ferry, share=0.5, fault=fl.SlowDown(start=9, factor=2)),
    "timetable with a long timeout": partial(ferry, patience=300),
    "workers": shift,
    "workers for some requests": partial(shift, share=0.4),
}


@pytest.mark.parametrize("name", ENDING_MODELS)
def test_model_that_ends_with_its_run_loses_no_requests(name, keep):
    result = gate(ENDING_MODELS[name], keep)
    assert result
    assert result.results.frame["success"].min() == 1


@pytest.mark.parametrize(
    "fault", [fl.Pause(start=185), fl.LostResponse(start=150, duration=30, probability=0.3)]
)
def test_earlier_outage_does_not_excuse_requests_that_a_fault_holds(fault, keep):
    def replay(sim):
        db = fl.Backend(sim, "db", concurrency=50, service_time=0.05)
        fl.Workload(sim, "web", fl.timestamps(range(END)), db.request)
        fl.inject(sim, db, fl.Pause(start=10, duration=80))
        fl.inject(sim, db, fault)

    assert gate(replay, keep).results.frame["success"].max() < 0.99


def test_heavy_tail_does_not_excuse_requests_that_the_model_loses(keep):
    def leaky(sim):
        db = fl.Backend(sim, "db", concurrency=99, service_time=fl.lognormal(median=1, sigma=1.5))
        losses = sim.stream("r")

        def call():
            return sim.event() if sim.now > 150 and losses.random() < 0.2 else db.request()

        fl.Workload(sim, "web", fl.poisson(2), call)

    assert gate(leaky, keep).results.frame["success"].max() < 0.99
