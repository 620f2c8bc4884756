"""Which waits count as those of a resource's holders, and which belong to someone else."""

import pytest
import simpy

import foundation_lab as fl
from foundation_lab import analytics, lab
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network
from foundation_lab.analytics.utilisation.reading import Usage
from tests.analytics.utilisation.plant import Plant


def diner(reply, cooks, then="answer"):
    """Return the bottleneck if guests keep one of four tables until their meal has come."""

    def answer(box):
        return box.put("meal") if reply == "store" else box.succeed()

    def cook():
        while True:
            box = yield orders.get()
            yield from plant.use(oven, 3) if then == "bake" else [plant.env.timeout(3)]
            yield trays.put(box) if then == "pass_on" else answer(box)

    def waiter():
        while True:
            box = yield trays.get()
            yield plant.env.timeout(3)
            answer(box)

    def guest():
        with tables.request() as turn:
            yield turn
            box = simpy.Store(plant.env) if reply == "store" else plant.env.event()
            yield orders.put(box)
            yield box.get() if reply == "store" else box
            yield plant.env.timeout(2)

    with Plant() as plant:
        tables, oven = plant.make("tables", simpy.Resource, 4), plant.make("oven", simpy.Resource)
        orders, trays = plant.make("orders"), plant.make("trays")
        for process in [waiter, *[cook] * cooks]:
            plant.env.process(process())
        plant.jobs(1, guest)
    return plant.found


@pytest.mark.parametrize("reply", ["store", "event"])
@pytest.mark.parametrize("cooks", [1, 8])
def test_bottleneck_is_unknown_if_holders_await_replies_that_a_queue_may_delay(reply, cooks):
    found = diner(reply, cooks)
    assert found.resource is None
    assert found.clauses


@pytest.mark.parametrize("reply", ["store", "event"])
@pytest.mark.parametrize(("then", "limit"), [("bake", "oven"), ("pass_on", "trays")])
def test_holder_is_blocked_if_its_reply_is_held_up_further_on(reply, then, limit):
    assert diner(reply, cooks=8, then=then).resource in {limit, None}


@pytest.mark.parametrize("is_own_process", [False, True])
@pytest.mark.parametrize(("gap", "expected"), [(3, None), (0.02, "berth")])
def test_holders_that_wait_for_plain_events_are_blocked(gap, expected, is_own_process):
    def let_one_pass():
        if signals:
            signals.pop(0).succeed()
        return plant.env.timeout(0)

    def wait_for_signal():
        signals.append(plant.env.event())
        yield signals[-1]

    def ship():
        with berth.request() as turn:
            yield turn
            steps = wait_for_signal()
            yield from [plant.env.process(steps)] if is_own_process else steps
            yield plant.env.timeout(3)

    signals = []
    with Plant(until=100) as plant:
        berth = plant.make("berth", simpy.Resource, 2)
        plant.every(gap, let_one_pass)
        plant.jobs(1, ship)
    assert plant.found.resource == expected
    assert analytics.resource_usage(plant.runs[0])["resource"].to_list() == ["berth"]


def test_idle_worker_that_waits_to_be_woken_is_not_blocked():
    def work():
        while True:
            if not inbox.items:
                bells.append(plant.env.event())
                yield bells[-1]
            yield inbox.get()
            yield plant.env.timeout(1)

    def deliver():
        for _ in range(3):
            inbox.put(object())
        return bells.pop().succeed()

    bells = []
    with Plant() as plant:
        inbox = plant.make("inbox")
        plant.env.process(work())
        plant.every(10, deliver)
    assert plant.found.resource == "inbox"


@pytest.mark.parametrize("kind", ["consumers", "pool"])
@pytest.mark.parametrize(("slots", "expected"), [(1, "outer"), (3, None)])
def test_holders_that_wait_for_agents_are_blocked(kind, slots, expected):
    def vote(_=None):
        protocol = MajorityVote("?", ["y", "n"], ballot=lambda _: "y")
        yield from chair.coordinate(panel, protocol, timeout=20)

    sim = fl.Simulation()
    registry = AgentRegistry(sim, network=Network(sim, latency=0.25))
    panel = [registry.register(name).name for name in "abc"]
    chair = Coordinator(sim, registry, wait_for_agents=True)
    if kind == "pool":
        pool = fl.ConnectionManager(sim, "outer", size=slots, checkout_timeout=None)
        fl.Workload(sim, "web", fl.timestamps([0] * 40), lambda: pool.call(vote))
    else:
        queue = fl.Queue(sim, "outer")
        fl.Consumer(sim, "clerk", queue, vote, concurrency=slots)
        fl.Workload(sim, "web", fl.timestamps([0] * 40), lambda: queue.publish(1))
    sim.run(until=15)
    usage = analytics.resource_usage(sim.recording)
    assert usage["resource", "is_bottleneck"].rows() == [("outer", expected is not None)]
    assert usage["waits_for"].is_null().item() == (expected is not None)


@pytest.mark.parametrize("consumers", [1, 4])
def test_consumers_do_not_wait_for_the_calls_of_another_branch(consumers):
    def post():
        yield from mails.publish(1)
        yield from scans.publish(1)

    sim = fl.Simulation()
    mails, scans = fl.Queue(sim, "mails"), fl.Queue(sim, "scans")
    scanner = fl.Backend(sim, "scanner", service_time=1)
    fl.Consumer(sim, "mailer", mails, lambda _: sim.sleep(2.5), concurrency=2)
    fl.Consumer(sim, "checker", scans, lambda _: scanner.request(), concurrency=consumers)
    bursts = [10 * burst for burst in range(10) for _ in range(6)]
    fl.Workload(sim, "web", fl.timestamps(bursts), post)
    sim.run(until=100)
    found = Usage.of(sim.recording).bottleneck
    assert "mails" not in found.waits_for
    if found.resource == "mails":
        assert not found.clauses


@pytest.mark.parametrize("cars", [3, 30])
def test_resource_that_the_holders_already_have_is_no_second_limit(cars):
    def car():
        with lane.request() as turn:
            yield turn
            yield from plant.use(hatch, 1)

    with Plant() as plant:
        lane, hatch = plant.make("lane", simpy.Resource, 3), plant.make("hatch", simpy.Resource)
        for _ in range(cars):
            plant.env.process(car())
        plant.jobs(1.001, car)
    assert plant.found.resource == "hatch"
    assert not any("enlarge" in clause for clause in plant.found.clauses)


def studio(seed=1, encoders=3, disk_slots=1, encoding=2.6, clips_per_second=1.5):
    """Encoders make one call to a disk that players keep about 88 % busy."""
    sim = fl.Simulation(seed)
    disk = fl.Backend(sim, "disk", concurrency=disk_slots, service_time=fl.exponential(mean=0.05))
    clips = fl.Queue(sim, "clips")

    def encode(message):
        yield from disk.request()
        yield encoding

    fl.Consumer(sim, "encoder", clips, encode, concurrency=encoders)
    fl.Workload(sim, "uploads", fl.poisson(clips_per_second), lambda: clips.publish("clip"))
    fl.Workload(sim, "players", fl.poisson(17.5), disk.request)
    return sim


@pytest.mark.parametrize(
    ("overrides", "expected"),
    [
        ({}, "clips"),
        ({"encoding": 0, "clips_per_second": 5}, "disk"),
        ({"encoders": 1, "encoding": 0.5, "clips_per_second": 1.3}, "disk"),  # it could keep up
    ],
)
def test_beside_other_users_the_bottleneck_is_where_more_capacity_helps_most(overrides, expected):
    run = lab.run(studio, until=300, overrides=overrides)
    doubled = {"disk": {"disk_slots": 2}, "clips": {"encoders": 2 * overrides.get("encoders", 3)}}
    tails = {
        name: lab.percentiles(lab.replay(run, overrides=more), stream="clips").frame["p95"][0]
        for name, more in doubled.items()
    }
    named = analytics.resource_usage(run).filter("is_bottleneck")["resource"].item()
    assert named == min(tails, key=tails.get) == expected
