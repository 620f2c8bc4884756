"""Recorded figures equal those worked out by hand, and recording does not change a model."""

import collections
import copy
import inspect
import math
import random

import numpy as np
import pytest
import simpy

import foundation_lab
from foundation_lab import Simulation, analytics, lab
from foundation_lab.analytics.summaries.waiting import finding
from foundation_lab.reporting import summarise
from foundation_lab.reporting.views.resources import resources_of
from foundation_lab.simulation.simpy_recording.run import NotRecorded


@pytest.fixture(
    params=[(simpy.Environment, simpy), (Simulation, simpy), (Simulation, foundation_lab)],
    ids=["plain", "simpy_on_simulation", "own_classes"],
)
def engine(request):
    """The class of the environment, and the package of the resources."""
    return request.param


def usage(recording, name, **period):
    return analytics.resource_usage(recording, **period).filter(resource=name).row(0, named=True)


def use(env, resource, at, hold, patience=1000, **options):
    yield env.timeout(at)
    with resource.request(**options) as turn:
        try:
            if turn in (yield turn | env.timeout(patience)):
                yield env.timeout(hold)
        except simpy.Interrupt:
            pass


def later(env, at, action):
    yield env.timeout(at)
    action()


def test_resource_has_exact_figures(engine):
    make, package = engine
    with lab.record() as runs:
        env = make()
        desk = package.Resource(env, 1)
        # Busy from 1 to 7 and from 8 on. The second waits 2, the third gives up, the last stays.
        for at, hold, patience in (1, 3, 9), (2, 3, 9), (3, 1, 0.5), (8, 9, 9), (9, 1, 9):
            env.process(use(env, desk, at, hold, patience))
        env.run(until=10)
    assert usage(runs[0], "desk") == pytest.approx(
        {
            "resource": "desk", "kind": "resource", "capacity": 1, "requests": 5,
            "utilisation": 0.8, "mean_level": 0.8, "mean_queue": 0.35, "max_queue": 2,
            "mean_wait": 2 / 3, "p95_wait": 1.8, "max_wait": 2, "mean_put_wait": None,
            "mean_hold": 3, "withdrawn": 1, "preempted": 0, "still_waiting": 1,
            "granted_share": 0.6, "rejected": 0, "waits_for": None, "is_bottleneck": True,
            "role": None, "pool_size": None, "items": None, "mean_item_wait": None,
            "p95_item_wait": None, "items_left": None, "taken_share": None, "slot_seconds": 10,
        }
    )  # fmt: skip
    lives = runs[0].frame("simpy.process").filter(change="ended")
    assert lives.select("name", "duration").rows() == [("use", 3.5), ("use", 4), ("use", 7)]


def test_preemption_is_not_a_release(engine):
    make, package = engine
    with lab.record() as runs:
        env = make()
        crane = package.PreemptiveResource(env, 1)
        env.process(use(env, crane, 0, 9, priority=2))
        env.process(use(env, crane, 1, 3, priority=1))
        env.run(until=8)
    row = usage(runs[0], "crane")
    assert (row["preempted"], row["mean_hold"], row["utilisation"]) == (1, 2, 0.5)


@pytest.mark.parametrize("kind", ["Store", "FilterStore", "PriorityStore"])
def test_store_has_waits_for_items_and_for_room(engine, kind):
    make, package = engine
    with lab.record() as runs:
        env = make()
        shelf = getattr(package, kind)(env, 1)
        for at in (1, 8):  # the first get waits 2
            env.process(later(env, at, shelf.get))
        for at in (3, 4, 5):  # the last put waits 3
            env.process(later(env, at, lambda: shelf.put(7)))
        env.run(until=10)
    row = usage(runs[0], "shelf")
    figures = [row[name] for name in ("requests", "mean_wait", "mean_put_wait", "mean_level")]
    assert figures == pytest.approx([2, 1, 1, 0.6])
    assert (row["kind"], row["utilisation"]) == ("store", None)


def test_assignments_of_the_model_count_from_their_instant(engine):
    make, package = engine
    with lab.record() as runs:
        env = make()
        staff, tank = package.Resource(env, 1), package.Container(env, 50, init=10)
        rack = package.Store(env)
        rack.items = ["a", "b"]
        env.process(use(env, staff, 0, 99))
        env.process(later(env, 5, lambda: setattr(staff, "_capacity", 3)))
        env.process(later(env, 5, lambda: setattr(tank, "_level", 30)))
        env.run(until=10)
    assert usage(runs[0], "staff")["utilisation"] == 0.5
    assert usage(runs[0], "tank")["mean_level"] == 20
    assert usage(runs[0], "rack")["mean_level"] == 2


def test_resource_of_a_process_counts_from_its_creation(engine):
    make, package = engine

    def opening(env):
        yield env.timeout(4)
        annex = package.Resource(env)
        yield from use(env, annex, 3, 99)

    with lab.record() as runs:
        env = make()
        env.process(opening(env))
        env.run(until=10)
    assert usage(runs[0], "annex")["utilisation"] == 0.5


def test_custom_queue_and_edits_of_the_queue_are_followed():
    class Stack(list):
        def append(self, request):
            self.insert(0, request)

    class LastFirst(simpy.Resource):
        PutQueue = Stack

    with lab.record() as runs:
        env = simpy.Environment()
        tray = LastFirst(env)
        for at in range(4):
            env.process(later(env, at, tray.request))
        env.process(later(env, 5, lambda: tray.release(tray.users[0])))
        env.process(later(env, 4, lambda: copy.copy(tray.queue).clear()))
        env.process(later(env, 6, tray.queue.pop))
        env.process(later(env, 7, tray.queue.clear))
        env.run(until=8)
    row = usage(runs[0], "tray")
    assert (row["requests"], row["max_wait"], row["withdrawn"], row["still_waiting"]) == (
        4,
        2,
        2,
        0,
    )


def test_queue_that_is_replaced_during_the_run_has_no_figures():
    def model():
        with lab.record() as runs:
            env = simpy.Environment()
            desk, door = simpy.Resource(env), simpy.Resource(env)
            for at in range(3):
                env.process(use(env, desk, at, 3))
            env.process(use(env, door, 0, 5))
            env.process(later(env, 1.5, lambda: setattr(desk, "put_queue", list(desk.queue))))
            env.run(until=10)
            assert usage(runs[0], "desk")["mean_wait"] is None
        return runs[0]

    with pytest.warns(NotRecorded, match="figures of desk are unknown: the model replaced"):
        run = model()
    known = {name for name, value in usage(run, "desk", end=5).items() if value is not None}
    assert known == {"resource", "kind", "capacity"}
    assert usage(run, "door")["utilisation"] == 0.5
    assert run.frame("simpy.resource").filter(change="lost").height == 1
    summary = summarise(run)
    assert [each.resource for each in summary.model_resources] == ["door"]
    assert finding(run)[0][0].startswith("figures of desk are unknown")


def test_plain_list_as_the_queue_of_a_new_resource_is_followed(engine):
    make, package = engine
    with lab.record() as runs:
        env = make()
        desk = package.Resource(env)
        desk.queue = desk.put_queue = []
        for at in range(3):
            env.process(use(env, desk, at, 3))
        env.run(until=10)
    assert desk.queue is desk.put_queue
    assert (usage(runs[0], "desk")["mean_wait"], usage(runs[0], "desk")["utilisation"]) == (2, 0.9)


def test_queue_that_the_model_refers_to_stays_its_own():
    line = []

    def model():
        with lab.record():
            desk = simpy.Resource(env := simpy.Environment())
            desk.put_queue = line
            env.run()
        return desk

    with pytest.warns(NotRecorded, match="figures of desk are unknown"):
        assert model().put_queue is line


@pytest.mark.parametrize("kept", [None, list, collections.deque])
def test_edits_of_an_assigned_list_count_from_their_instant(engine, kept):
    make, package = engine
    with lab.record() as runs:
        env = make()
        rack = package.FilterStore(env)
        rack.items = ["a"] if kept is None else kept("a")
        own = kept and rack.items
        env.process(later(env, 2, lambda: (own or rack.items).extend("bc")))
        env.process(later(env, 4, lambda: rack.items.remove("b")))
        env.process(later(env, 5, rack.get))
        env.process(later(env, 6, lambda: rack.items.pop()))  # noqa: PLW0108  (no reference)
        env.run(until=1)
        assert inspect.ismethod(env.step) == (kept is None)
        env.run(until=10)
    assert usage(runs[0], "rack")["mean_level"] == pytest.approx(1.1)
    assert runs[0].frame("simpy.resource").filter(change="adjusted").height == 3
    assert kept is None or rack.items is own
    assert inspect.ismethod(env.step)


def restocked(make):
    """Return a run in which a process fills a new store at 2 and at 6, and edits it in between."""

    def shop(env):
        yield env.timeout(2)
        rack = simpy.Store(env)
        rack.items = ["a"]
        yield env.timeout(2)
        rack.items.append("b")
        yield env.timeout(2)
        rack.items = ["c"]
        rack.items.extend("de")

    with lab.record() as runs:
        env = make()
        env.process(shop(env))
        env.run(until=10)
    return runs[0]


def test_list_that_a_process_assigns_is_followed():
    assert usage(restocked(simpy.Environment), "rack")["mean_level"] == (2 + 4 + 12) / 8


def test_list_that_is_assigned_in_a_running_simulation_has_no_level():
    with pytest.warns(NotRecorded, match=r"rack are unknown: .* store\.items\[:\] = "):
        run = restocked(Simulation)
    assert (usage(run, "rack")["mean_level"], usage(run, "rack")["requests"]) == (None, 0)
    assert not any(level > 0 for level in resources_of(run).marks[0].y)


def test_monitor_of_the_model_sees_each_step_beside_an_assigned_list():
    times, stock = [], ["a"]
    with lab.record() as runs:
        env = simpy.Environment()
        rack, shelf = simpy.Store(env), simpy.Store(env)
        rack.items, shelf.items = stock, ["b"]
        step = env.step
        env.step = monitor = lambda: (step(), times.append(env.now))
        env.process(later(env, 2, stock.clear))
        env.run(until=10)
    assert (times, env.step) == ([0, 2, 2], monitor)
    assert [usage(runs[0], name)["mean_level"] for name in ("rack", "shelf")] == [0.2, 1]


def test_edits_of_the_items_of_a_store_count_from_their_instant(engine):
    make, package = engine
    with lab.record() as runs:
        env = make()
        rack = package.FilterStore(env)
        rack.items.append("a")
        env.process(later(env, 2, lambda: rack.items.extend("bc")))
        env.process(later(env, 4, lambda: rack.items.remove("b")))
        env.process(later(env, 5, rack.get))
        env.process(later(env, 6, rack.items.pop))
        env.run(until=10)
    assert usage(runs[0], "rack")["mean_level"] == pytest.approx(1.1)
    assert runs[0].frame("simpy.resource").filter(change="adjusted").height == 3
    assert type(copy.deepcopy(rack.items)) is list
    assert type(rack.items)("xy").pop() == "y"  # as `dataclasses.asdict` copies a list


def test_request_that_moves_within_the_queue_keeps_its_wait(engine):
    make, package = engine

    def swap():
        desk.queue[0], desk.queue[1] = desk.queue[1], desk.queue[0]

    with lab.record() as runs:
        env = make()
        desk = package.Resource(env)
        for at in range(3):
            env.process(use(env, desk, at, 5))
        env.process(later(env, 3, lambda: desk.queue.append(desk.queue.pop(0))))
        env.process(later(env, 4, swap))
        env.run(until=20)
    row = usage(runs[0], "desk")
    assert (row["requests"], row["withdrawn"], row["mean_wait"], row["max_wait"]) == (3, 0, 4, 8)


def test_capacity_of_a_subclass_decides_the_utilisation():
    class Ward(simpy.Resource):
        capacity = property(lambda _: 2)

    with lab.record() as runs:
        env = simpy.Environment()
        ward = Ward(env, 10)
        env.process(use(env, ward, 0, 99))
        env.run(until=10)
    assert usage(runs[0], "ward")["utilisation"] == 0.5


def test_queue_that_a_constructor_assigns_is_followed():
    class Stack(list):
        def append(self, request):
            self.insert(0, request)

    class LastFirst(simpy.Resource):
        def __init__(self, env):
            super().__init__(env)
            self.queue = self.put_queue = Stack()

    with lab.record() as runs:
        env = simpy.Environment()
        tray = LastFirst(env)
        for at in range(3):
            env.process(use(env, tray, at, 3))
        env.run(until=10)
    assert usage(runs[0], "tray")["max_wait"] == 5


@pytest.mark.parametrize("queue", [list, collections.deque])
def test_grants_that_bypass_the_watch_give_a_warning(queue):
    class Eager(simpy.Resource):
        PutQueue = queue

        def _trigger_put(self, _event):
            while self.put_queue and not self.users:
                request = self.put_queue[0]
                del self.put_queue[0]
                self._do_put(request)

    def model():
        with lab.record():
            env = simpy.Environment()
            desk = Eager(env)
            env.run(env.process(use(env, desk, 0, 3)))

    with pytest.warns(NotRecorded, match="figures of desk are unknown"):
        model()


def test_copy_of_a_queue_keeps_its_order_of_priorities():
    with lab.record():
        desk = simpy.PriorityResource(simpy.Environment())
        twin = copy.deepcopy(desk.queue)
        for priority in (2, 1):
            twin.append(desk.request(priority))
    assert [each.priority for each in twin] == [1, 2]


def test_resource_without_an_environment_is_left_alone():
    with lab.record() as runs:
        simpy.Resource(None)
    assert not runs


def test_methods_of_the_same_name_are_different_processes(engine):
    class Car:
        def run(self, env):
            yield env.timeout(1)

    class Truck:
        def run(self, env):
            yield env.timeout(2)

    with lab.record() as runs:
        env = engine[0]()
        for vehicle in Car(), Truck(), Car():
            env.process(vehicle.run(env))
        env.run()
    started = runs[0].frame("simpy.process").filter(change="started")
    assert started["name"].to_list() == ["run", "Truck.run", "run"]


def test_model_created_before_the_block_gives_a_warning(engine):
    make, package = engine
    env = make()
    desk = package.Resource(env)
    env.process(use(env, desk, 0, 1))
    with pytest.warns(NotRecorded, match="created before"), lab.record():
        env.run()


def test_times_may_be_numbers_of_numpy():
    with lab.record() as runs:
        env = simpy.Environment(initial_time=np.int64(100))
        desk = simpy.Resource(env, np.int64(2))
        env.process(use(env, desk, np.int64(1), np.float32(4), patience=math.inf))
        env.run(until=110)
    assert runs[0].horizon == (100, 110)
    assert usage(runs[0], "desk")["utilisation"] == 0.2


def test_infinite_timeout_does_not_make_the_run_infinite():
    with lab.record() as runs:
        env = simpy.Environment()
        desk = simpy.Resource(env)
        env.process(use(env, desk, 1, 3, patience=math.inf))
        env.process(later(env, math.inf, desk.request))
        env.run()
    assert usage(runs[0], "desk")["utilisation"] == 0.75


def test_clock_of_a_simulation_keeps_its_type():
    def clock():
        sim = Simulation()
        sim.run(until=2)
        sim.Resource().request()
        return repr(sim.now)

    plain = clock()
    with lab.record():
        assert clock() == plain


def busy_shop(make, package):
    """Return the log and the waits of a random model with priorities and impatience."""
    env, draw, log, waits = make(), random.Random(3), [], []
    tills = package.PriorityResource(env, 2)

    def customer(number):
        yield env.timeout(arrival := draw.randrange(60))
        with tills.request(priority=draw.randrange(3)) as turn:
            yield turn | env.timeout(draw.randrange(9))
            log.append((number, env.now, turn.triggered, len(tills.queue)))
            if turn.triggered:
                waits.append(env.now - arrival)
                yield env.timeout(draw.randrange(5))

    for number in range(100):
        env.process(customer(number))
    env.run()
    return log, waits


def test_model_behaves_as_without_recording_and_has_its_own_waits(engine):
    plain = busy_shop(*engine)
    with lab.record() as runs:
        assert busy_shop(*engine) == plain
    row, waits = usage(runs[0], "tills"), plain[1]
    assert row["mean_wait"] == pytest.approx(np.mean(waits))
    assert row["withdrawn"] == 100 - len(waits) > 0


def test_classes_are_restored_and_nothing_is_recorded_after_the_block():
    classes = (simpy.Resource, simpy.Store, simpy.Container, simpy.Process, simpy.Environment)
    before = [dict(vars(each)) for each in (*classes, Simulation)]
    with lab.record() as runs:
        sim = Simulation()
        desk = sim.Resource()
        sim.process(use(sim, desk, 2, 1))
        sim.run(until=1)
    sim.run()
    assert [dict(vars(each)) for each in (*classes, Simulation)] == before
    assert len(sim.recording) == len(runs[0]) == 2


def test_scenario_has_the_same_digest_in_the_block():
    with lab.record():
        inside = lab.run("first_run", until=1)
    assert inside.digest == lab.run("first_run", until=1).digest


def test_outer_block_has_the_recordings_of_inner_ones():
    with lab.record() as outer:
        with lab.record() as inner:
            busy_shop(simpy.Environment, simpy)
        busy_shop(simpy.Environment, simpy)
        assert len(outer[1]) == len(inner[0])  # readable within the block
    assert [each.digest for each in outer] == [inner[0].digest] * 2


def test_exception_leaves_a_partial_recording():
    env = simpy.Environment()
    with pytest.raises(ZeroDivisionError), lab.record() as runs:  # noqa: PT012  (the block is the subject)
        env.process(later(env, 3, lambda: 1 / 0))
        env.run()
    assert (runs[0].facts.status, runs[0].facts.until) == ("failed", 3)
    assert runs[0].frame("simpy.process")["change"].to_list() == ["started", "failed"]
