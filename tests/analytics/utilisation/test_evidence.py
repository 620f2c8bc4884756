"""What can be the bottleneck of small models, and what share of the time its waits take."""

import math

import pytest
import simpy

import foundation_lab as fl
from foundation_lab import analytics
from foundation_lab.analytics.summaries.waiting import among_services, finding
from foundation_lab.analytics.utilisation.reading import Usage
from foundation_lab.prose import plain
from foundation_lab.reporting import summarise
from tests.analytics.utilisation.plant import Plant
from tests.reporting.pages import render


@pytest.mark.parametrize("room", [5, 1000])
@pytest.mark.parametrize("order", [1, -1])
@pytest.mark.parametrize(
    ("painting", "fitting", "expected"), [(3, 1, "frames"), (1.9, 3, "painted"), (1, 1, None)]
)
@pytest.mark.grid
def test_surplus_part_and_its_line_are_never_the_bottleneck(
    painting, fitting, expected, order, room
):
    with Plant() as plant:
        frames, painted, rims, spoked = map(plant.make, ["frames", "painted", "rims", "spoked"])
        wheels = plant.make("wheels", simpy.Store, room, role="stock")
        plant.fill(frames, 2)
        plant.fill(rims, 0.2)
        plant.worker([frames], painting, painted)
        plant.worker([rims], 0.5, spoked)
        plant.worker([spoked], 1, wheels)
        plant.worker([painted, wheels][::order], fitting)
    assert plant.found.resource == expected


def test_overloaded_worker_has_its_jobs_in_the_queue_and_not_in_the_stock():
    def late_supplier():
        yield plant.env.timeout(10)
        plant.fill(wheels, 0.5)

    with Plant() as plant:
        frames, wheels = plant.make("frames"), plant.make("wheels", role="stock")
        plant.fill(frames, 1)
        plant.env.process(late_supplier())
        plant.worker([wheels, frames], 2)
    assert plant.found.resource == "frames"


def test_line_of_a_part_that_is_barely_in_surplus_is_not_the_bottleneck():
    with Plant(until=400) as plant:
        frames, rims = plant.make("frames"), plant.make("rims")
        wheels = plant.make("wheels", role="stock")
        plant.fill(frames, 2)
        plant.fill(rims, 1)
        plant.worker([rims], 1.94, wheels)
        plant.worker([frames, wheels], 1)
    assert plant.found.resource is None


def test_surplus_is_recognised_in_an_early_part_of_the_run():
    with Plant() as plant:
        frames, rims = plant.make("frames"), plant.make("rims")
        wheels = plant.make("wheels", role="stock")
        plant.fill(frames, 2)
        plant.fill(rims, 0.2)
        plant.worker([rims], 1.6, wheels)
        plant.worker([frames, wheels], 1)
    assert not analytics.resource_usage(plant.runs[0], end=30)["is_bottleneck"].any()


def test_stock_of_consumables_is_not_the_queue_of_an_overloaded_worker():
    with Plant() as plant:
        screws, orders = plant.make("screws", role="stock"), plant.make("orders")
        screws.items += [object() for _ in range(500)]
        for _ in range(100):
            orders.put(object())
        plant.worker([orders, screws], 1)
    assert plant.found.resource == "orders"


def test_worker_that_takes_turns_at_two_queues_has_jobs_in_both():
    def work():
        while True:
            for store in (light, heavy):
                yield store.get()
                yield plant.env.timeout(1)

    with Plant() as plant:
        light, heavy = plant.make("light"), plant.make("heavy")
        plant.fill(light, 1.9)
        plant.fill(heavy, 0.5)
        plant.env.process(work())
    assert plant.found.resource == "heavy"


@pytest.mark.parametrize("until", [100, 300])
def test_unread_signals_are_not_the_bottleneck(until):
    def sender():
        while True:
            for _ in range(20):
                while len(belt.items) >= 5:
                    yield receipts.get()
                belt.put(object())
            yield plant.env.timeout(100)

    with Plant(until) as plant:
        belt, receipts = plant.make("belt"), plant.make("receipts", role=None)
        plant.env.process(sender())
        plant.worker([belt], 1, receipts)
    assert plant.found.resource == "belt" or (plant.found.resource is None and plant.found.clauses)


def test_worker_that_fills_batches_has_a_queue_of_work():
    with Plant() as plant:
        plant.fill(dock := plant.make("dock"), 0.5)
        plant.worker([dock] * 30, 40)
    assert plant.found.resource == "dock"


def bakery(baking, rest=0):
    def baker():
        while True:
            yield from plant.use(oven, baking)
            yield shelf.put(1)
            yield plant.env.timeout(rest)

    def customer():
        yield shelf.get(1)
        yield from plant.use(till, 0.1)

    with Plant() as plant:
        shelf = plant.make("shelf", simpy.Container)
        oven, till = plant.make("oven", simpy.Resource), plant.make("till", simpy.Resource)
        plant.jobs(1, customer)
        for _ in range(3):
            plant.env.process(baker())
    return plant.found


def test_empty_shelf_passes_the_blame_to_a_busy_oven():
    found = bakery(baking=2)
    assert (found.resource, found.waits_for) == ("oven", {})
    assert found.share > 0.95


@pytest.mark.parametrize(("baking", "rest"), [(0.9, 0), (30, 90)], ids=["surplus", "slow_bakers"])
def test_oven_is_not_the_bottleneck_if_more_of_it_would_not_help(baking, rest):
    assert bakery(baking, rest).resource is None


def test_full_yard_passes_the_blame_to_the_resource_that_empties_it():
    def ship():
        yield yard.put(1)

    def truck():
        while True:
            yield yard.get(1)
            yield from plant.use(gate, 2)

    with Plant() as plant:
        yard, gate = plant.make("yard", simpy.Container, 5), plant.make("gate", simpy.Resource)
        plant.jobs(1, ship)
        for _ in range(3):
            plant.env.process(truck())
    assert plant.found.resource == "gate"


def test_starved_resource_has_only_the_longest_queue():
    def car():
        with pump.request() as turn:
            yield turn
            yield tank.get(1)
            yield plant.env.timeout(0.5)

    with Plant() as plant:
        pump, tank = plant.make("pump", simpy.Resource), plant.make("tank", simpy.Container)
        plant.jobs(1, car)
        plant.every(2, lambda: tank.put(1))
    usage = analytics.resource_usage(plant.runs[0])
    assert usage["waits_for", "is_bottleneck"].rows() == [("tank", False), (None, False)]
    assert "longest queue is at pump" in usage._repr_html_()
    text = plain("; ".join(finding(plant.runs[0])[0]))
    assert "longest queue is at pump" in text
    assert "tank" in text


@pytest.mark.filterwarnings("error")
def test_endless_and_unused_containers_hide_no_bottleneck():
    def job():
        yield from plant.use(desk, 2)
        yield well.get(1)

    with Plant() as plant:
        well = plant.make("well", simpy.Container, math.inf, math.inf)
        plant.make("unused", simpy.Container)
        desk = plant.make("desk", simpy.Resource)
        plant.jobs(1, job)
    assert plant.found.resource == "desk"


def test_jobs_that_leave_waste_behind_are_still_work():
    def patient():
        yield from plant.use(doctor, 2)
        yield waste.put(1)

    with Plant() as plant:
        doctor, waste = plant.make("doctor", simpy.Resource), plant.make("waste", simpy.Container)
        plant.jobs(1, patient)
        plant.every(10, lambda: waste.get(1))
    assert plant.found.resource == "doctor"


@pytest.mark.parametrize("is_room", [False, True])
@pytest.mark.parametrize(("amount", "expected"), [(10, "memory"), (100, "cpu")])
def test_borrowed_amount_is_the_bottleneck_unless_its_holders_are_blocked(
    is_room, amount, expected
):
    def job():
        yield (memory.put if is_room else memory.get)(5)
        yield plant.env.timeout(6)
        yield from plant.use(cpu, 1.5)
        yield (memory.get if is_room else memory.put)(5)

    with Plant() as plant:
        memory = plant.make("memory", simpy.Container, amount, 0 if is_room else amount)
        cpu = plant.make("cpu", simpy.Resource)
        plant.jobs(1, job)
    assert plant.found.resource == expected
    assert plant.found.waits_for == ({"memory": "cpu"} if expected == "cpu" else {})
    assert f"the bottleneck is `{expected}`" in "; ".join(finding(plant.runs[0])[0])


def test_store_whose_places_are_borrowed_can_be_the_bottleneck():
    def job():
        yield places.put("taken")
        yield plant.env.timeout(3)
        yield places.get()

    with Plant() as plant:
        places = plant.make("places", simpy.Store, 2, role="stock")
        plant.jobs(1, job)
    assert plant.found.resource == "places"


@pytest.mark.parametrize(("patience", "expected"), [(0.01, "desk"), (0, None)])
def test_requests_that_give_up_count_although_they_hardly_waited(patience, expected):
    def customer():
        with desk.request() as turn:
            if turn in (yield turn | plant.env.timeout(patience)):
                yield plant.env.timeout(1.5)

    with Plant() as plant:
        desk = plant.make("desk", simpy.Resource)
        plant.jobs(1, customer)
    assert plant.found.resource == expected


@pytest.mark.parametrize(("machining", "expected"), [(0.5, "operator"), (30, None)])
def test_waits_of_machines_are_compared_with_all_their_time(machining, expected):
    def machine(pause):
        while True:
            yield steel.get(1)
            yield from plant.use(operator, 1)
            yield plant.env.timeout(machining + pause)

    with Plant() as plant:
        steel = plant.make("steel", simpy.Container, 1000, 1000)
        operator = plant.make("operator", simpy.Resource)
        for pause in (0, -0.4):
            plant.env.process(machine(pause))
    assert plant.found.resource == expected


@pytest.mark.parametrize("is_own_process", [False, True])
@pytest.mark.parametrize(("travel", "expected"), [(2, "desk"), (20, None)])
def test_waits_are_compared_with_the_whole_life_of_a_job(travel, expected, is_own_process):
    def visitor():
        yield plant.env.timeout(travel)
        if is_own_process:
            plant.env.process(plant.use(desk, 1))
        else:
            yield from plant.use(desk, 1)

    with Plant(until=190) as plant:
        plant.make("tank", simpy.Container)
        desk = plant.make("desk", simpy.Resource)
        plant.jobs(50, visitor)
        plant.jobs(50, visitor)
    assert plant.found.resource == expected
    if not expected:
        assert "longest queue is at desk" in analytics.resource_usage(plant.runs[0])._repr_html_()
    elif not is_own_process:
        assert plant.found.share == pytest.approx(1 / (3 + 4))


def test_nested_processes_of_a_job_count_once():
    def step(depth):
        if depth:
            yield plant.env.process(step(depth - 1))
        else:
            yield from plant.use(desk, 1)

    def visitor():
        yield plant.env.process(step(3))

    with Plant(until=190) as plant:
        desk = plant.make("desk", simpy.Resource)
        plant.jobs(50, visitor)
        plant.jobs(50, visitor)
    assert plant.found.share == pytest.approx(1 / (1 + 2))


def test_sleep_of_a_job_before_it_arrives_is_no_time_in_the_system():
    def visitor():
        yield plant.env.timeout(100)
        yield from plant.use(desk, 1)
        yield plant.env.timeout(2)

    with Plant() as plant:
        desk = plant.make("desk", simpy.Resource)
        for _ in range(2):
            plant.env.process(visitor())
    assert plant.found.share == pytest.approx(1 / (3 + 4))


@pytest.mark.parametrize(("delay", "share"), [(2, 1 / 7), (20, None), (100, None)])
def test_waits_are_compared_with_requests_even_if_they_are_unfinished(delay, share):
    def request():
        yield from db.request()
        yield delay

    sim = fl.Simulation()
    db = fl.Backend(sim, "db", service_time=1)
    fl.Workload(sim, "web", fl.timestamps([0, 0]), request)
    sim.run(until=50)
    assert Usage.of(sim.recording).bottleneck.share == pytest.approx(share)


def test_time_in_the_system_includes_that_of_messages():
    def request():
        yield from db.request()
        yield from jobs.publish("job")

    sim = fl.Simulation()
    db, jobs = fl.Backend(sim, "db", service_time=1), fl.Queue(sim, "jobs")
    fl.Consumer(sim, "worker", jobs, lambda _: sim.sleep(2), concurrency=2)
    fl.Workload(sim, "web", fl.timestamps([0, 0]), request)
    sim.run(until=50)
    assert Usage.of(sim.recording).bottleneck.share == pytest.approx(1 / 7)


def limited(use, name="limiter", until=10, service_time=0.1):
    """Return a run in which four requests arrive at once, at a limit of one in a second."""
    sim = fl.Simulation()
    db = fl.Backend(sim, "db", service_time=service_time)
    limiter = fl.RateLimiter(sim, name, lambda: fl.TokenBucket(rate=1, capacity=1))
    fl.Workload(sim, "web", fl.timestamps([0] * 4), lambda: use(limiter, db))
    sim.run(until=until)
    return sim.recording


def waiting(seconds):
    return lambda limiter, db: limiter.call(db.request, max_wait=seconds)


def asking(limiter, db):
    if limiter.allow():
        yield from db.request()


@pytest.mark.parametrize(
    ("use", "until", "figures"),
    [
        (waiting(None), 10, (4, 0.6, 1.5, 0, 0, 0)),
        (waiting(None), 2.5, (4, 2.2, 1, 0, 0, 1)),
        (waiting(2.5), 10, (4, 0.55, 1, 0, 1, 0)),
        (waiting(0), 10, (4, 0, 0, 3, 0, 0)),
        (asking, 10, (4, 0, 0, 3, 0, 0)),
    ],
    ids=["waits", "backlog", "timeout", "rejections", "allow"],
)
def test_rate_limiter_that_is_the_bottleneck_has_a_row_on_request(use, until, figures):
    run = limited(use, until=until)
    by_default = analytics.resource_usage(run)
    assert by_default["resource", "is_bottleneck"].rows() == [("db", False)]
    assert "bottleneck is limiter" in by_default._repr_html_()
    assert [each.resource for each in summarise(run).usage] == ["db"]
    assert len(analytics.resource_usage({"only": run}, rate_limiter=True)) == 2
    usage = analytics.resource_usage(run, rate_limiter=True)
    assert usage["resource", "kind", "is_bottleneck"].rows() == [
        ("db", "backend", False),
        ("limiter", "rate_limiter", True),
    ]
    columns = "requests", "mean_queue", "mean_wait", "rejected", "withdrawn", "still_waiting"
    assert usage[columns].row(1) == pytest.approx(figures)
    assert usage["capacity", "utilisation", "mean_level"].row(1) == (None, None, None)
    assert "`limiter`" in among_services(run)[0]
    assert [row["resource"] for row in Usage.of(run).rows] == ["db"]  # the metrics of sweeps


def test_other_rate_limiter_has_no_row():
    run = limited(waiting(None), service_time=5, until=30)
    usage = analytics.resource_usage(run, rate_limiter=True)
    assert usage["resource", "is_bottleneck"].rows() == [("db", True)]


def test_rate_limiter_gives_way_to_another_resource_of_its_name():
    run = limited(waiting(None), name="db")
    usage = analytics.resource_usage(run, rate_limiter=True)
    assert usage["resource"].to_list() == ["db", "db.rate_limiter"]
    assert "db.rate_limiter" in render(run)


def test_pool_whose_holders_wait_for_permits_is_not_the_bottleneck():
    sim = fl.Simulation()
    pool = fl.ConnectionManager(sim, "pool", size=2, checkout_timeout=None)
    limiter = fl.RateLimiter(sim, "limiter", lambda: fl.TokenBucket(rate=1, capacity=1))
    fl.Workload(sim, "web", fl.timestamps([0] * 20), lambda: pool.call(limiter.acquire))
    sim.run(until=30)
    found = Usage.of(sim.recording).bottleneck
    assert (found.resource, found.waits_for) == ("limiter", {"pool": "limiter"})
