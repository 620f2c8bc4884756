"""When the requests that still wait for a SimPy resource are a backlog."""

import simpy

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.analytics.summaries.waiting import among_services, evidence, finding
from foundation_lab.reporting import summarise


def test_the_bottleneck_among_services_has_its_share_and_rejections():
    sim = fl.Simulation(1)
    db = fl.Backend(sim, "db", service_time=2, concurrency=1, queue_limit=1)
    fl.Workload(sim, "web", fl.timestamps([0, 0, 0]), db.request)
    sim.run(until=5)
    share, rejections = among_services(sim.recording)
    assert "`db` is 33.3 %" in share  # 2 s of waiting, and 4 s of service
    assert "rejected 1 of 3" in rejections


def test_rejections_of_a_bottleneck_come_with_the_time_for_which_it_was_down():
    outage = {"kind": "outage", "service": "db", "start": 2, "duration": 1}
    changes = {"faults": [outage], "services.db.concurrency": 2}
    run = lab.run("first_run", until=6, overrides=changes)
    assert "requests and was down for 1 s" in among_services(run)[1]


def test_services_are_listed_by_their_queues_and_then_by_their_utilisation():
    sim = fl.Simulation(1)
    for name, sizes in {"idle": [], "busy": [5], "queued": [1, 1]}.items():
        backend = fl.Backend(sim, name, service_time=1)
        for size in sizes:
            sim.process(backend.request(size=size))
    sim.run(until=10)
    assert [each.resource for each in summarise(sim.recording).usage][:2] == ["queued", "busy"]


def test_a_service_can_be_the_bottleneck_beside_a_resource_of_simpy():
    with lab.record() as runs:
        sim = fl.Simulation(1)
        desk, db = fl.Resource(sim), fl.Backend(sim, "db", service_time=2)
        desk.request()
        for _ in range(2):
            sim.process(db.request())
        sim.run(until=5)
    assert "caused by `db`" in "; ".join(finding(runs[0])[0])


def test_only_the_second_longest_queue_is_the_runner_up():
    def use(resource):
        with resource.request() as turn:
            yield turn
            yield env.timeout(1)

    with lab.record() as runs:
        env = simpy.Environment()
        desk, door, till = simpy.Resource(env), simpy.Resource(env), simpy.Resource(env)
        for resource in [desk] * 2 + [door] * 4 + [till] * 3:
            env.process(use(resource))
        env.run(until=5)
    (run,) = runs
    assert [text[:6] for heading, text in evidence(run) if heading == "Runner-up"] == ["`till`"]
    (clause,) = among_services(run)
    assert "`door`" in clause
