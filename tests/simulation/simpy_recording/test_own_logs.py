"""The recorded figures of seeded random models equal those of the models' own logs."""

import random
from dataclasses import dataclass, field
from statistics import fmean

import pytest
import simpy

import foundation_lab
from foundation_lab import Simulation, analytics, lab

END, WARM_UP = 150, 20
ENGINES = {
    "plain": (simpy.Environment, simpy),
    "on_simulation": (Simulation, simpy),
    "own_classes": (Simulation, foundation_lab),
}
SEEDS = [1, *(pytest.param(seed, marks=pytest.mark.trials) for seed in range(2, 6))]


@dataclass
class Visit:
    """A line in the log of a model."""

    owner: str
    priority: int
    asked: float
    granted: float | None = None
    left: float | None = None
    preempted: bool = False

    @property
    def wait_ended(self):
        return next((each for each in (self.granted, self.left) if each is not None), END)


@dataclass
class Model:
    """Visitors of two kinds, who wait, give up, or ask again with a higher priority."""

    env: simpy.Environment
    rng: random.Random
    has_ties: bool
    log: list[Visit] = field(default_factory=list)

    def delay(self, mean):
        drawn = self.rng.expovariate(1 / mean)
        return self.env.timeout(round(drawn) + 1 if self.has_ties else drawn)

    def arrive(self, mean, visit):
        def patient():
            yield from visit(self.note("patient"))

        def visitor():
            yield from visit(self.note("visitor"))

        def door():
            while True:
                yield self.delay(mean)
                self.env.process(self.rng.choice([patient, visitor])())

        self.env.process(door())

    def note(self, owner):
        self.log.append(Visit(owner, self.rng.randint(1, 3), self.env.now))
        return self.log[-1]

    def hold(self, visit):
        visit.granted = self.env.now
        try:
            yield self.delay(6)
        except simpy.Interrupt:
            visit.preempted = True
        visit.left = self.env.now


def waits(model, ask, visit):
    with ask(visit.priority) as turn:
        yield turn
        yield from model.hold(visit)


def reneges(model, ask, visit):
    with ask(visit.priority) as turn:
        if turn in (yield turn | model.delay(4)):
            yield from model.hold(visit)
    visit.left = model.env.now


def asks_again(model, ask, visit):
    for raised in range(3):
        with ask(visit.priority - raised) as turn:
            if turn in (yield turn | model.delay(2)):
                yield from model.hold(visit)
                break
    visit.left = model.env.now


def asks_before_it_cancels(model, ask, visit):
    turn = ask(visit.priority)
    yield turn | model.delay(2)
    if not turn.triggered:
        earlier, turn = turn, ask(visit.priority - 1)
        earlier.cancel()
    with turn:
        yield turn
        yield from model.hold(visit)


def is_sent_to_ask_again(model, ask, visit):
    def nurse():
        yield model.delay(2)
        if not turn.triggered:
            turn.cancel()
            patient.interrupt()

    patient, turn = model.env.active_process, ask(visit.priority)
    model.env.process(nurse())
    try:
        yield turn
    except simpy.Interrupt:
        turn = ask(visit.priority - 1)
        yield turn
    with turn:
        yield from model.hold(visit)


def overlap(begin, end):
    return max(0, min(end, END) - max(begin, WARM_UP))


def figures_of(log):
    """Return the figures of waiting that a log gives."""
    counted = [each for each in log if each.asked >= WARM_UP]
    waits = [each.granted - each.asked for each in counted if each.granted is not None]
    unserved = [each for each in log if each.granted is None]
    return {
        "requests": len(counted),
        "mean_queue": sum(overlap(each.asked, each.wait_ended) for each in log) / (END - WARM_UP),
        "mean_wait": fmean(waits) if waits else None,
        "max_wait": max(waits, default=None),
        "withdrawn": sum(each.left is not None and each.asked >= WARM_UP for each in unserved),
        "still_waiting": sum(each.left is None for each in unserved),
        "granted_share": len(waits) / len(counted) if counted else None,
    }


def slot_figures_of(log, capacity):
    """Return the figures of holding that a log gives."""
    served = [each for each in log if each.granted is not None]
    busy = sum(overlap(each.granted, END if each.left is None else each.left) for each in served)
    ended = [each for each in served if each.left is not None and each.asked >= WARM_UP]
    return figures_of(log) | {
        "utilisation": busy / (END - WARM_UP) / capacity,
        "mean_hold": fmean(each.left - each.granted for each in ended) if ended else None,
        "preempted": sum(each.preempted for each in ended),
    }


def assert_equal(recording, log, expected, *groupings):
    for by in groupings:
        rows = analytics.resource_usage(recording, by=by).to_dicts()
        assert len(rows) == len({tuple(getattr(each, key) for key in by) for each in log})
        for row in rows:
            own = expected([each for each in log if all(getattr(each, k) == row[k] for k in by)])
            assert {name: row[name] for name in own} == pytest.approx(own), by


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize(
    ("kind", "behaviour"),
    [
        *(("Resource", each) for each in (waits, reneges, asks_again)),
        *(("PriorityResource", each) for each in (reneges, asks_again, asks_before_it_cancels)),
        *(("PreemptiveResource", each) for each in (waits, reneges, asks_again)),
        ("PreemptiveResource", asks_before_it_cancels),
        ("PriorityResource", is_sent_to_ask_again),
    ],
)
@pytest.mark.parametrize("engine", ENGINES)
def test_figures_of_a_resource_equal_the_log(engine, kind, behaviour, seed):
    make, package = ENGINES[engine]
    # If slots are lost in the instant of their grant, the model cannot log that it had them.
    has_ties = seed % 2 == 1 and kind != "PreemptiveResource"
    with lab.record(warm_up=WARM_UP) as runs:
        model = Model(make(), random.Random(seed), has_ties)
        capacity = model.rng.randint(2, 3)
        beds = getattr(package, kind)(model.env, capacity)
        ask = (lambda _: beds.request()) if kind == "Resource" else beds.request
        model.arrive(1.5, lambda visit: behaviour(model, ask, visit))
        model.env.run(until=END)
    by = ["owner"] if kind == "Resource" else ["owner", "priority"]
    assert_equal(runs[0], model.log, lambda log: slot_figures_of(log, capacity), [], by)


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("attempts", [1, 3])
@pytest.mark.parametrize("kind", ["Store", "FilterStore", "Container"])
def test_figures_of_gets_equal_the_log(kind, attempts, seed):
    levels = [(0, 0)]

    def changed(amount):
        levels.append((env.now, levels[-1][1] + amount))

    def take(visit):
        amount = visit.priority if kind == "Container" else 1
        for _ in range(attempts):
            with stock.get(*[amount] * (kind == "Container")) as got:
                yield got | model.delay(3)
                if got.triggered:
                    visit.granted = env.now
                    changed(-amount)
                    break
        visit.left = env.now

    def supply():
        while True:
            yield model.delay(2)
            yield stock.put(2 if kind == "Container" else "item")
            changed(2 if kind == "Container" else 1)

    with lab.record(warm_up=WARM_UP) as runs:
        model = Model(env := simpy.Environment(), random.Random(seed), has_ties=False)
        stock = getattr(simpy, kind)(env, capacity=4)
        env.process(supply())
        model.arrive(1.5, take)
        env.run(until=END)
    ends = [time for time, _ in levels[1:]] + [END]
    area = sum(level * overlap(time, end) for (time, level), end in zip(levels, ends, strict=True))
    (row,) = analytics.resource_usage(runs[0]).to_dicts()
    own = figures_of(model.log) | {"mean_level": area / (END - WARM_UP)}
    del own["mean_queue"], own["still_waiting"]  # they include the supplier's puts
    assert {name: row[name] for name in own} == pytest.approx(own)
    by_owner = (
        analytics.resource_usage(runs[0], by="owner").filter(owner="patient").row(0, named=True)
    )
    own = figures_of([each for each in model.log if each.owner == "patient"])
    assert {name: by_owner[name] for name in own} == pytest.approx(own)


def test_request_for_another_process_does_not_continue_the_wait_of_one_who_left():
    def customer(turn):
        with turn:
            yield turn | env.timeout(1)

    def door():
        desk.request()
        while True:
            env.process(customer(desk.request()))
            yield env.timeout(1)
            yield env.timeout(0)
            yield env.timeout(0)

    with lab.record() as runs:
        desk = simpy.Resource(env := simpy.Environment())
        env.process(door())
        env.run(until=3.5)
    usage = analytics.resource_usage(runs[0])
    assert usage.select("requests", "withdrawn").row(0) == (5, 3)


def test_two_requests_that_a_process_renews_keep_their_own_waits():
    def crew():
        first = desk.request()
        yield env.timeout(1)
        second = desk.request()
        yield env.timeout(1)
        first.cancel()
        second.cancel()
        yield desk.request() & desk.request()

    def others(turns):
        yield env.timeout(5)
        for turn in turns:
            desk.release(turn)

    with lab.record() as runs:
        desk = simpy.Resource(env := simpy.Environment(), 2)
        env.process(others([desk.request(), desk.request()]))
        env.process(crew())
        env.run()
    usage = analytics.resource_usage(runs[0], by="owner").filter(owner="crew")
    assert usage.select("requests", "withdrawn", "mean_wait", "max_wait").row(0) == (2, 0, 4.5, 5)


def test_unknown_group_and_missing_priorities_are_refused():
    with lab.record() as runs:
        simpy.Resource(simpy.Environment()).request()
    with pytest.raises(ValueError, match="Expected 'owner'"):
        analytics.resource_usage(runs[0], by="client")
    with pytest.raises(ValueError, match="numeric priorities"):
        analytics.resource_usage(runs[0], by="priority")
