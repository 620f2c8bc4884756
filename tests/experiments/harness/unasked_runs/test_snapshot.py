"""After a drain phase, the user's variables are as they were at the end of the run."""

# lab: allow-sleep-in-file the sleeps are virtual
import array
import asyncio
import contextvars
import enum
import functools
import gc
import importlib
import itertools
import pickle
import queue
import random
import sys
import threading
import types
from collections import Counter, OrderedDict, UserList, defaultdict, deque, namedtuple
from copy import deepcopy
from dataclasses import dataclass, field

import cachetools
import numpy as np
import pydantic
import pytest

import foundation_lab as fl
from foundation_lab import alerting, lab
from foundation_lab.agents import AgentRegistry
from tests.experiments.harness.unasked_runs.models import (
    END,
    TICKS,
    obstacle_of,
    obstacle_with,
    with_a_long_job,
)

CALLS = 0
IDS = itertools.count()


@dataclass
class Log:
    times: list = field(default_factory=list)
    total = 0


@dataclass(slots=True)
class Gauge:
    value: int = 0


class Basket(pydantic.BaseModel):
    items: list[float] = []


class Size(enum.Enum):
    LARGE = 2


class Dice(random.Random):
    pass


Pair = namedtuple("Pair", "name rows")  # noqa: PYI024  (as users write it)

DATA = {
    "list": (list, lambda data, now: data.insert(0, now)),
    "nested": (lambda: {"a": {"b": []}}, lambda data, now: data["a"]["b"].append(now)),
    "removal": (lambda: dict.fromkeys(range(0, 300, 10)), lambda data, now: data.pop(now)),
    "set": (set, lambda data, now: data.add(now)),
    "counter": (Counter, lambda data, _: data.update(["ticks"])),
    "defaultdict": (lambda: defaultdict(list), lambda data, now: data[now % 30].append(now)),
    "order": (
        lambda: OrderedDict(a=1, b=2, c=3),
        lambda data, _: data.move_to_end(next(iter(data))),
    ),
    "deque": (lambda: deque(maxlen=3), lambda data, now: data.append(now)),
    "bytearray": (bytearray, lambda data, _: data.append(1)),
    "numbers": (lambda: array.array("d"), lambda data, now: data.append(now)),
    "user list": (UserList, lambda data, now: data.append(now)),
    "tuple": (lambda: Pair("a", []), lambda data, now: data.rows.append(now)),
    "namespace": (types.SimpleNamespace, lambda data, now: setattr(data, f"at{now:g}", now)),
    "dataclass": (Log, lambda data, now: data.times.append(now)),
    "slots": (Gauge, lambda data, now: setattr(data, "value", now)),
    "pydantic": (Basket, lambda data, now: data.items.append(now)),
    "array": (lambda: np.zeros((2, 2)), lambda data, now: data.fill(now)),
    "view": (lambda: np.zeros(4)[::2], lambda data, now: data.fill(now)),
}


@pytest.mark.parametrize(("make", "change"), DATA.values(), ids=DATA)
def test_data_is_put_back(make, change):
    data, expected = make(), make()
    assert obstacle_with(lambda sim: change(data, sim.now)) is None
    for tick in range(1, TICKS + 1):
        change(expected, 10.0 * tick)
    assert repr(sorted(data) if type(data) is set else data) == repr(
        sorted(expected) if type(data) is set else expected
    )


@pytest.mark.parametrize(
    "make", [random.Random, Dice, np.random.default_rng, np.random.RandomState]
)
def test_generator_goes_on_where_the_run_left_it(make):
    draws, expected = make(1), make(1)
    assert obstacle_with(lambda _: draws.random()) is None
    assert draws.random() == [expected.random() for _ in range(TICKS + 1)][-1]


def test_lock_is_put_back():
    lock = threading.Lock()
    assert obstacle_with(lambda sim: sim.now == 110 and lock.acquire()) is None
    assert not lock.locked()


def test_queue_that_any_thread_may_read_is_an_obstacle():
    mails = queue.Queue()
    assert "`mails`" in obstacle_with(lambda _: mails.put(1))
    assert mails.qsize() == TICKS


def test_simulation_in_a_global_that_no_code_reads_is_kept(monkeypatch):
    def model():
        global CALLS  # noqa: PLW0603  (as users write it)
        sim = CALLS = with_a_long_job(id)
        return sim

    monkeypatch.setitem(globals(), "CALLS", None)
    assert "`CALLS`" in obstacle_of(model)
    assert CALLS.now == END


def test_variables_are_put_back(monkeypatch):
    monkeypatch.setitem(globals(), "CALLS", 0)
    monkeypatch.setattr(Log, "total", 0)
    calls = 0

    def note(sim, seen=[]):  # noqa: B006  (as users write it)
        global CALLS, LATER  # noqa: PLW0603  (as users write it)
        nonlocal calls
        CALLS, calls, Log.total = CALLS + 1, calls + 1, Log.total + 1
        seen.append(sim.now)
        note.last = sim.now
        if sim.now > END:
            LATER = Log.later = Size.LARGE.later = fl.Workload.later = True

    assert obstacle_with(note) is None
    assert [CALLS, calls, Log.total, len(note.__defaults__[0])] == [TICKS] * 4
    assert note.last == 90
    assert "LATER" not in globals()
    assert not any(hasattr(each, "later") for each in (Log, Size.LARGE, fl.Workload))


def test_attributes_with_computed_names_are_put_back():
    class Totals:
        at10 = 0

    assert obstacle_with(lambda sim: setattr(Totals, f"at{sim.now % 130:g}", sim.now)) is None
    assert (Totals.at10, hasattr(Totals, "at90"), hasattr(Totals, "at100")) == (10, True, False)


def test_counters_go_on_where_the_run_left_them(monkeypatch):
    ids = itertools.count()
    monkeypatch.setitem(globals(), "IDS", ids)

    class Order:
        numbers = itertools.count(100, -2)

    def note(sim):
        assert (next(IDS), next(Order.numbers)) == (sim.now / 10 - 1, 102 - sim.now / 5)

    assert obstacle_with(note) is None
    assert IDS is ids
    assert (next(IDS), next(Order.numbers)) == (TICKS, 100 - 2 * TICKS)


def test_memo_forgets_the_later_calls():
    square = functools.cache(lambda number: number**2)
    assert obstacle_with(lambda sim: square(sim.now)) is None
    assert square.cache_info().currsize == TICKS


ITERATORS = {
    "generator": lambda: (number for number in range(99)),
    "iterator": lambda: iter(range(99)),
    "cycle": lambda: itertools.cycle(range(99)),
    "count of floats": lambda: itertools.count(0.0),
}


@pytest.mark.parametrize("make", ITERATORS.values(), ids=ITERATORS)
def test_iterator_is_an_obstacle_only_if_it_outlives_the_run(make, monkeypatch):
    monkeypatch.setitem(globals(), "IDS", make())
    assert "IDS" in obstacle_with(lambda _: next(IDS))
    assert next(IDS) == TICKS

    def model():
        numbers = make()
        return with_a_long_job(lambda _: next(numbers))

    assert obstacle_of(model) is None


def test_counter_that_a_process_holds_directly_is_an_obstacle(monkeypatch):
    monkeypatch.setitem(globals(), "IDS", itertools.count())

    def model():
        ids = IDS
        return with_a_long_job(lambda _: next(ids))

    assert obstacle_of(model)
    assert next(IDS) == TICKS


@functools.lru_cache(maxsize=4)
def first_seen(*key, **more):
    return next(IDS)


def test_cache_with_a_limit_works_on_and_is_left_alone(monkeypatch):
    def note(sim):
        numbers = first_seen(1), first_seen((1, 2)), first_seen("a", b=2), first_seen(sim.now)
        assert numbers == (0, 1, 2, sim.now / 10 + 2)
        first_seen(1), first_seen((1, 2)), first_seen("a", b=2)  # so that the last one is evicted

    monkeypatch.setitem(globals(), "IDS", itertools.count())
    first_seen.cache_clear()
    assert obstacle_with(note) is None
    assert (first_seen.cache_info().misses, first_seen(90.0)) == (3 + TICKS, 2 + TICKS)


def test_cache_with_a_limit_that_no_global_variable_holds_is_an_obstacle():
    square = functools.lru_cache(lambda number: number**2)
    assert obstacle_with(lambda sim: square(sim.now))
    assert square.cache_info().currsize == TICKS


def test_data_that_only_the_set_up_names_is_put_back():
    kept = {}

    def model():
        rows = kept["rows"] = []
        return with_a_long_job(lambda sim: rows.append(sim.now))

    assert obstacle_of(model) is None
    assert len(kept["rows"]) == TICKS


def test_data_that_the_set_up_takes_from_a_library_is_put_back():
    registry = cachetools.LRUCache(1)
    registry["rows"] = []

    def model():
        rows = registry["rows"]
        return with_a_long_job(lambda sim: rows.append(sim.now))

    assert obstacle_of(model) is None
    assert len(registry["rows"]) == TICKS


@pytest.mark.parametrize(
    "part",
    [lambda sim: sim, lambda sim: fl.Backend(sim, "db", service_time=1)],
    ids=["simulation", "backend"],
)
def test_simulation_that_the_user_keeps_stays_at_the_end_of_its_run(part):
    kept = {}

    def model():
        sim = with_a_long_job(id)
        kept["part"] = part(sim)
        return sim

    assert "kept" in obstacle_of(model)
    assert getattr(kept["part"], "sim", kept["part"]).now == END


def test_module_of_the_user_is_put_back(monkeypatch, tmp_path):
    def note(sim):
        import shop_hours

        shop_hours.times.append(sim.now)
        shop_hours.last = sim.now

    (tmp_path / "shop_hours.py").write_bytes(b"times = []\ndef save(): open('times', 'w')")
    monkeypatch.syspath_prepend(tmp_path)
    importlib.invalidate_caches()
    assert obstacle_with(note) is None
    module = sys.modules.pop("shop_hours")
    assert (len(module.times), module.last) == (TICKS, 90)


def test_context_variable_keeps_its_value():
    kept = []

    def model():
        tenant = contextvars.ContextVar("tenant")
        sim = with_a_long_job(lambda sim: tenant.set(sim.now))
        sim.call_at(1, lambda: kept.append(tenant.name))
        return sim

    context = contextvars.Context()
    assert context.run(obstacle_of, model) is None
    assert [value for each, value in context.items() if each.name == "tenant"] == [90]


def test_cleanup_code_of_later_work_leaves_no_trace():
    starts = []

    def model():
        def process():
            began = sim.now
            try:
                yield 1000
            finally:
                starts.append(began)

        async def ticks():
            try:
                yield 1
            finally:
                starts.append(sim.now)

        async def task():
            began = sim.now
            try:
                async for _ in ticks():
                    await asyncio.sleep(1000)
            finally:
                starts.append(began)

        sim = with_a_long_job(lambda sim: (sim.process(process()), sim.task(task())))
        return sim

    assert obstacle_of(model) is None
    gc.collect()
    assert starts == []


def test_notifier_hears_nothing_of_later_alerts():
    pager = alerting.InMemoryNotifier("pager")

    def model():
        sim = with_a_long_job(lambda sim: sim.now > END and sim.telemetry.emit("shop.fire"))
        rule = alerting.ThresholdRule(name="fire", event="shop.fire", window=60, threshold=1)
        alerting.watch(sim, [rule], notifiers=[pager])
        return sim

    assert obstacle_of(model) is None
    assert not pager.notifications
    lab.run(model, until=2 * END)
    assert pager.notifications


def test_measure_sees_only_the_run_on_any_worker():
    ticks = []

    def model(seed):
        ticks.clear()
        return with_a_long_job(lambda _: ticks.append(1), seed)

    options = {"seeds": 2, "until": END, "measure": lambda _: {"ticks": len(ticks)}}
    here, there = (lab.sweep(model, workers=workers, **options) for workers in (0, 1))
    assert there.frame.select("ticks", "max").rows() == [(TICKS, 90)] * 2
    assert here.digest == there.digest


def test_drained_run_can_be_pickled_and_has_the_events_of_a_plain_run():
    def model(**options):
        sim = with_a_long_job(lambda sim: agents.register(f"agent{sim.now:g}"), **options)
        agents = AgentRegistry(sim)
        return sim

    run, plain = lab.run(model, until=END), model()
    plain.run(until=END)
    spilled = lab.run(functools.partial(model, row_limit=2), until=END)
    assert run.facts.is_drained
    assert spilled.facts.is_drained
    copies = pickle.loads(pickle.dumps(run)), deepcopy(run), spilled
    assert {each.digest for each in copies} == {plain.recording.digest}
