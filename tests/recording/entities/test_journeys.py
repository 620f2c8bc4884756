"""Which parts make up a journey, and where its time goes."""

import msgspec
import pytest
import simpy
from foundation_lab.recording.entities.items import store_items
from foundation_lab.recording.entities.journeys import has_journeys, journeys
from foundation_lab.recording.work.visits import resource_visits

from foundation_lab import Backend, Simulation, lab
from foundation_lab.experiments.warm_up import with_warm_up
from foundation_lab.recording.entities.processes import entity_kinds, processes
from foundation_lab.recording.entities.steps import steps
from tests.recording.entities.models import Job, arrive, feed, model, path, rows, use, worker

FRAMES = (processes, store_items, resource_visits, journeys)


def line(until=100):
    with model(until) as env:
        cutting, sewing, shop = simpy.Store(env), simpy.Store(env, capacity=1), simpy.Store(env)
        env.process(worker(env, cutting, 1, sewing))
        env.process(worker(env, sewing, 5, shop))
        feed(env, [1, 1.5, 2.5], cutting)
    return env.result


def test_an_item_goes_through_a_line_and_is_blocked_on_its_way():
    found = journeys(recording := line())
    assert rows(found, "client", "response_time") == [
        (1, 7, "cutting", 1),
        (1.5, 12, "cutting", 1.5),
        (2.5, 17, "cutting", 4.5),
    ]
    assert path(recording, found, 2.5) == [
        "wait cutting 2.5-3",
        "cutting 3-4",
        "wait sewing 4-12",
        "sewing 12-17",
    ]
    assert found["sequence"].is_sorted()


def test_a_journey_is_open_while_a_part_is():
    found = journeys(line(until=6))
    assert rows(found, "response_time", "outcome", "sequence") == [
        (1, None, 1, None, None),
        (1.5, None, 1.5, None, None),
        (2.5, None, None, None, None),
    ]


@pytest.mark.parametrize(
    ("make", "wrap", "continues"),
    [
        (Job, lambda job: (1, job), True),
        (Job, lambda job: [job], True),
        (Job, lambda job: simpy.PriorityItem(1, job), True),
        (lambda: (1, Job()), lambda job: job[1], True),
        (lambda: (1, Job()), lambda job: (2, job[1]), True),
        (lambda: "part", lambda job: job, True),
        (Job, lambda _: Job(), False),
        (lambda: (1, Job()), lambda _: (1, Job()), False),
    ],
    ids=["tuple", "list", "priority", "unpacked", "repacked", "token", "new", "same number"],
)
def test_only_the_same_object_continues_a_journey(make, wrap, continues):
    def packer():
        while True:
            job = yield first.get()
            yield env.timeout(1)
            second.put(wrap(job))

    with model() as env:
        first, second = simpy.Store(env), simpy.Store(env)
        env.process(packer())
        env.process(worker(env, second, 2))
        arrive(env, [1, 10], lambda: first.put(make()))
    separate = [(1, 2), (2, 4), (10, 11), (11, 13)]
    assert rows(journeys(env.result)) == ([(1, 4), (10, 13)] if continues else separate)


def test_a_shuttle_loads_its_items_one_by_one_and_keeps_them_apart():
    def load():
        yield env.timeout(1)

    def shuttle():
        while True:
            jobs = []
            for _ in range(2):
                jobs.append((yield dock.get()))
                yield env.process(load())
            for job in jobs:
                depot.put(job)

    with model() as env:
        dock, depot = simpy.Store(env), simpy.Store(env)
        env.process(shuttle())
        env.process(worker(env, depot, 2))
        feed(env, [1, 5], dock)
    assert rows(journeys(env.result)) == [(1, 8), (5, 10)]


def test_both_parts_of_an_assembly_go_on_in_the_process_that_delivers_it():
    def deliver():
        yield env.timeout(3)

    def assembler():
        while True:
            yield frames.get() & wheels.get()
            yield env.timeout(2)
            env.process(deliver())

    with model() as env:
        frames, wheels = simpy.Store(env), simpy.Store(env)
        env.process(assembler())
        feed(env, [1, 20], frames)
        feed(env, [4, 21], wheels)
    found = journeys(env.result)
    assert rows(found, "response_time") == [(1, 9, 5), (4, 9, 2), (20, 26, 3), (21, 26, 2)]
    assert path(env.result, found, 1) == ["wait wheels 1-4", "frames 4-6", "deliver 6-9"]


def test_a_process_carries_an_item_to_the_next_store():
    def cable(packet):
        yield env.timeout(3)
        inbox.put(packet)
        log.put(Job())

    def port():
        while True:
            packet = yield outbox.get()
            yield env.timeout(1)
            env.process(cable(packet))

    with model() as env:
        outbox, inbox, log = simpy.Store(env), simpy.Store(env), simpy.Store(env)
        for each in (port(), worker(env, inbox, 2), worker(env, log, 9)):
            env.process(each)
        feed(env, [1, 2], outbox)
    found = journeys(env.result)
    assert rows(found, service="outbox") == [(1, 7), (2, 9)]
    assert path(env.result, found, 2) == ["outbox 2-3", "cable 3-6", "wait inbox 6-7", "inbox 7-9"]


def test_a_worker_may_wait_for_a_vehicle_before_it_hands_an_item_over():
    def drive(seat):
        yield env.timeout(5)
        van.release(seat)

    def packer():
        while True:
            yield orders.get()
            yield env.timeout(1)
            yield (seat := van.request())
            env.process(drive(seat))

    with model() as env:
        orders, van = simpy.Store(env), simpy.Resource(env)
        env.process(packer())
        feed(env, [1, 2], orders)
    assert path(env.result, journeys(env.result), 2) == ["orders 2-3", "wait van 3-7", "van 7-12"]


def test_a_delivery_to_a_stock_of_other_customers_is_part_of_the_journey():
    def ship():
        yield env.timeout(5)
        yield silo.put(1)

    def harvest():
        yield env.timeout(1)
        env.process(ship())

    with model() as env:
        silo = simpy.Container(env)
        arrive(env, [1, 2], harvest)
        arrive(env, [20], lambda: (yield silo.get(1)))
    assert rows(journeys(env.result)) == [(1, 7), (2, 8)]


def test_a_queue_without_workers_has_open_journeys():
    with model() as env:
        jobs = simpy.Store(env, capacity=1)
        jobs.role = "queue"
        feed(env, [1, 2], jobs)
    assert rows(journeys(env.result)) == [(1, None), (2, None)]


def test_timers_monitors_and_refills_are_background_work():
    def timer():
        yield env.timeout(30)

    def monitor():
        while True:
            yield from use(env, gauge, 1)

    def refill():
        yield env.timeout(20)
        yield tank.put(1)

    def customer():
        env.process(timer())
        env.process(monitor())
        yield tank.get(1)
        yield env.timeout(2)
        env.process(refill())

    with model() as env:
        gauge, tank = simpy.Resource(env), simpy.Container(env, init=5)
        arrive(env, [1, 2], customer)
    assert rows(journeys(env.result), "client") == [(1, 3, "customer"), (2, 4, "customer")]


def test_a_branch_that_uses_a_resource_outlasts_its_parent():
    def patient():
        yield env.timeout(1)
        env.process(use(env, laboratory, 5))
        yield env.timeout(1)

    with model() as env:
        laboratory = simpy.Resource(env)
        arrive(env, [1, 2], patient)
    found = journeys(env.result)
    assert rows(found, "response_time") == [(1, 7, 2), (2, 12, 2)]
    assert path(env.result, found, 2) == ["patient 2-3", "wait laboratory 3-7", "laboratory 7-12"]


def test_a_customer_that_starts_the_next_one_begins_a_new_journey():
    def later():
        yield env.timeout(1)
        env.process(customer(is_direct=True))

    def customer(*, is_direct):
        if env.now < 3:
            env.process(later())
        yield from use(env, desk, 2)
        if is_direct and env.now < 5:
            env.process(customer(is_direct=False))

    with model() as env:
        desk = simpy.Resource(env)
        env.process(customer(is_direct=False))
    assert rows(journeys(env.result)) == [(0, 2), (1, 4), (2, 6), (3, 8), (4, 10)]


@pytest.mark.parametrize("overflows", [False, True])
def test_a_renege_is_final_unless_the_entity_is_served_elsewhere(overflows):
    def leave():
        yield from use(env, backup, 1) if overflows else [env.timeout(1)]

    def caller():
        with agent.request() as request:
            yield request | env.timeout(2)
        env.process(leave())

    with model() as env:
        agent, backup = simpy.Resource(env), simpy.Resource(env)
        env.process(use(env, agent, 50))
        arrive(env, [1, 5], caller)
    error = None if overflows else "withdrawn"
    assert rows(journeys(env.result), "error") == [(1, 4, error), (5, 8, error)]


def test_a_side_branch_that_gives_up_early_does_not_fail_the_journey():
    def coffee():
        with kiosk.request() as request:
            yield request | env.timeout(1)

    def traveller():
        env.process(coffee())
        yield env.timeout(3)

    with model() as env:
        kiosk = simpy.Resource(env)
        env.process(use(env, kiosk, 50))
        arrive(env, [1, 5], traveller)
    assert rows(journeys(env.result), "outcome") == [(1, 4, "ok"), (5, 8, "ok")]


def test_each_lap_of_a_closed_loop_is_a_journey():
    with model(until=14) as env:
        loading, unloading = simpy.Store(env), simpy.Store(env)
        loading.role = unloading.role = "queue"
        loading.items.append(Job())
        env.process(worker(env, loading, 1, unloading))
        env.process(worker(env, unloading, 3, loading))
    assert rows(journeys(env.result)) == [(0, 4), (4, 8), (8, 12), (12, None)]


def test_service_is_at_the_innermost_resource_or_else_in_the_process():
    def treat():
        yield env.timeout(1)
        yield from use(env, doctor, 2)

    def admit():
        return (yield beds.get())

    def patient():
        yield env.timeout(1)
        bed = yield env.process(admit())
        yield oxygen.get(1)
        yield env.process(treat())
        yield env.timeout(1)
        beds.put(bed)
        yield env.timeout(1)

    with model() as env:
        beds, doctor, oxygen = simpy.Store(env), simpy.Resource(env), simpy.Container(env, init=9)
        beds.put(Job())
        arrive(env, [0, 1], patient)
    assert path(env.result, journeys(env.result), 1) == [
        "patient 1-2", "wait beds 2-5", "beds 5-6", "doctor 6-8", "beds 8-9", "patient 9-10",
    ]  # fmt: skip


def test_the_slower_of_two_replicas_is_not_on_the_critical_path():
    def read():
        yield env.process(use(env, near, 1)) | env.process(use(env, far, 9))
        yield env.timeout(2)

    with model() as env:
        near, far = simpy.Resource(env), simpy.Resource(env)
        arrive(env, [1, 20], read)
    assert path(env.result, processes(env.result), 1, "read") == ["near 1-2", "read 2-4"]


def test_a_warm_up_that_is_added_later_counts():
    recording = line()
    assert len(journeys(recording)) == 3
    warmed = with_warm_up(recording, 1.5)
    assert rows(journeys(warmed)) == [(1.5, 12), (2.5, 17)]
    assert len(store_items(warmed)) == 5


def test_a_saved_recording_has_the_same_journeys(tmp_path):
    line().save(tmp_path / "run")
    assert journeys(lab.read(tmp_path / "run")).equals(journeys(line()))


@pytest.mark.parametrize("find", FRAMES)
def test_runs_without_entities_have_no_rows_but_the_same_columns(find):
    with model() as env:
        simpy.Store(env)
    for recording in (env.result, lab.run("food_delivery", until=1)):
        assert find(recording).is_empty()
        assert find(recording).schema == find(line()).schema


def test_services_and_resources_can_share_a_simulation():
    def batch():
        yield from use(sim, lock, 0.25)
        yield from database.request()

    with model(until=10, make=Simulation) as sim:
        lock, jobs = sim.Resource(1), sim.Store()
        database = Backend(sim, "database", service_time=0.5, concurrency=1)
        sim.process(database.request())
        sim.process(worker(sim, jobs, 1))
        feed(sim, [1, 2], jobs)
        arrive(sim, [1, 1.25], batch)
    assert rows(journeys(sim.result), service="jobs") == [(1, 2), (2, 3)]
    assert rows(journeys(sim.result), service="batch") == [(1, 1.75), (1.25, 2.25)]


def as_of_version_6(recording):
    stores = tuple(msgspec.structs.replace(each, added=b"") for each in recording.facts.stores)
    recording.facts = msgspec.structs.replace(recording.facts, entities=None, stores=stores)
    return recording


def test_an_old_recording_has_processes_and_items_but_no_journeys():
    old, new = as_of_version_6(line()), line()
    assert (has_journeys(old), has_journeys(new), entity_kinds(old)) == (False, True, [])
    assert rows(processes(old), "outcome") == rows(processes(new), "outcome")
    assert rows(store_items(old), "wait") == rows(store_items(new), "wait")
    with pytest.raises(ValueError, match=r"[Rr]ecord the model again"):
        journeys(old)
    with pytest.raises(ValueError, match=r"[Rr]ecord the model again"):
        steps(old, store_items(old))


@pytest.mark.parametrize("find", [processes, store_items])
def test_an_old_recording_does_not_guess_what_other_processes_did(find):
    def handle():
        yield env.process(use(env, desk, 1))

    def dispatcher():
        while True:
            yield jobs.get()
            env.process(handle())

    with model() as env:
        jobs, desk = simpy.Store(env), simpy.Resource(env)
        env.process(dispatcher())
        feed(env, [1, 2], jobs)
    with pytest.raises(ValueError, match=r"[Rr]ecord the model again"):
        find(as_of_version_6(env.result))


def test_an_old_recording_knows_the_items_that_a_process_removed():
    with model() as env:
        jobs = simpy.Store(env)
        env.process(worker(env, jobs, 5))
        feed(env, [1, 2], jobs)
        arrive(env, [3], lambda: jobs.items.pop() and use(env, simpy.Resource(env), 1))
    old = as_of_version_6(env.result)
    assert rows(store_items(old), "error") == [(1, 6, None), (2, 3, "removed")]
