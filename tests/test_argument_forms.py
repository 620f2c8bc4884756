"""Public arguments take numbers of numpy, and lengths of time as text, like plain numbers."""

from __future__ import annotations

import inspect
import re
from contextlib import suppress
from datetime import timedelta
from typing import Any

import numpy as np
import polars as pl
import pytest

from foundation_lab import agents, distributions, faults, services, simulation, telemetry, workloads
from foundation_lab.agents import protocols
from foundation_lab.scenario.sections.services.limits import ConnectionManagerSpec
from foundation_lab.scenario.sections.services.load_balancer import LoadBalancerSpec
from foundation_lab.simulation import Simulation

NUMBER = re.compile(
    r"(int|float|ResetTimeout|\w*(Seconds|Duration)|Positive\w*|NotNegative|PerSecond|Ratio|Whole\w*|Many\w*|Share\w*|From\w+|AboveOne|Between0And1|Shape|Tokens|ReplicaCount\w*)\b"
)
LENGTH = re.compile(r"ResetTimeout|\w*(Seconds|Duration)\b")
MADE_BY_THE_LIBRARY = {
    "Connection",
    "Decision",
    "Delivery",
    "Departure",
    "Injection",
    "Message",
    "Opening",
    "Poll",
    "QueueMessage",
    "Redrive",
    "ServerCall",
    "Session",
    "Signal",
    "Agent",
}
NO_CONSTRUCTORS = {"crash", "decide", "majority", "from_recording"}
OF_THE_ENGINE = ("AdaptiveLifo", "CoDel", "ControlledDelay", "DeadlineAware", "Lifo", "NodeClock")


def numbers_of(make: Any) -> dict[str, str]:
    """Return the annotations of the arguments that may be a single number."""
    if hasattr(make, "__struct_fields__"):
        texts = {
            k: v for base in make.__mro__[::-1] for k, v in inspect.get_annotations(base).items()
        }
    else:
        texts = getattr(make.__init__ if inspect.isclass(make) else make, "__annotations__", {})
    return {k: v for k, v in texts.items() if k != "return" and NUMBER.match(str(v))}


CONSTRUCTORS = {
    name: make
    for package in (services, faults, workloads, distributions, agents, protocols)
    for name in package.__all__
    if name not in MADE_BY_THE_LIBRARY | NO_CONSTRUCTORS
    if callable(make := getattr(package, name))
    and numbers_of(make)
    and not hasattr(make, "event_name")
} | {name: getattr(simulation, name) for name in OF_THE_ENGINE}


def nothing(*_: object) -> None:
    """Stand for any function."""


def replica_set(sim: Simulation, **options: Any) -> services.ReplicaSet:
    return services.ReplicaSet(
        sim, "web", lambda name: services.Backend(sim, name, service_time=1), **options
    )


def required(sim: Simulation, name: str, annotation: str) -> Any:
    """Return a value for a required argument that is not a number."""
    values = {
        "Simulation": lambda: sim,
        r"Callable\[\[str\], Responder": lambda: (
            lambda name: services.Backend(sim, name, service_time=1)
        ),
        r"ReplicaSet \| Consumer": lambda: services.Consumer(
            sim, "worker", services.Queue(sim, "jobs"), nothing
        ),
        "ReplicaSet": lambda: replica_set(sim),
        "LoadBalancer": lambda: services.LoadBalancer(sim, "lb"),
        "Queue": lambda: services.Queue(sim, "jobs"),
        "Participant": lambda: agents.Network(sim).mailbox("ada"),
        "Arrivals": lambda: workloads.constant_rate(1),
        "ConcurrencyLimit": services.AIMDLimit,
        r"(Iterable|Sequence)\[(str|Any)": lambda: ["a"],
        r"(Sequence|NonEmpty)\[(NotNegative|PerSecond)": lambda: [1, 2],
        "str": lambda: name,
    }
    return next((value() for text, value in values.items() if re.match(text, annotation)), nothing)


FURTHER: dict[str, dict[str, Any]] = {
    "piecewise": {"table": [(0, 1)]},
    "LoadBalancer": {"algorithm": "weighted"},
    "ScalingPolicy": {"unit": "percent"},
    "Supervisor": {"children": []},
    "Sessions": {"steps": [("page", nothing)]},
    "timestamps": {"seconds": [0]},
    "spikes": {"peaks": []},
    "bootstrap_arrivals": {"gaps": [1, 2, 3]},
    "TraceReplay": {"rows": [{"time": 2}, {"time": 3}]},
}


def built(name: str, argument: str, value: object) -> Any:
    """Return the state of an object that was constructed with this value."""
    sim, make = Simulation(seed=1), CONSTRUCTORS[name]
    if hasattr(make, "__struct_fields__"):
        needed = {}
        while True:
            try:
                return state(make(**needed | FURTHER.get(name, {}) | {argument: value}))
            except TypeError as error:
                (key,) = re.findall(r"Missing required argument '(\w+)'", str(error))
                needed[key] = 2 if key in numbers_of(make) else nothing
    needed = {
        key: 2 if key in numbers_of(make) else required(sim, key, each.annotation)
        for key, each in inspect.signature(make).parameters.items()
        if each.default is each.empty and each.kind not in (each.VAR_KEYWORD, each.VAR_POSITIONAL)
    }
    return state(make(**needed | FURTHER.get(name, {}) | {argument: value}))


def state(thing: Any, depth: int = 4) -> Any:
    """Return the plain numbers and texts in an object, and the types of everything else."""
    if type(thing) in (int, float, str):
        return thing
    if not depth or isinstance(thing, Simulation | type):
        return type(thing)
    if isinstance(thing, list | tuple):
        parts = list(thing)
    elif isinstance(thing, dict):
        parts = [*thing, *thing.values()]
    elif inspect.isfunction(thing):
        parts = [cell.cell_contents for cell in thing.__closure__ or ()]
    else:
        slots = [name for base in type(thing).__mro__ for name in vars(base).get("__slots__", ())]
        names = [*slots, *getattr(thing, "__dict__", ())]
        # A discipline keeps its arguments as they were given, only to copy itself.
        parts = [getattr(thing, name, None) for name in names if name != "_given"]
    return type(thing), [state(part, depth - 1) for part in parts]


@pytest.mark.parametrize("name", CONSTRUCTORS)
def test_every_form_of_a_number_constructs_the_same_object(name: str) -> None:
    for argument, annotation in numbers_of(CONSTRUCTORS[name]).items():
        expected = {}
        for value in (0.5, 1, 2, 200):
            with suppress(ValueError):
                expected[value] = built(name, argument, value)
        assert expected, built(name, argument, 2)
        value = min(expected)
        forms = [np.array(value), (np.float32 if value == 0.5 else np.uint8)(value)]
        if LENGTH.match(annotation):
            forms += [f"{value * 1000}ms", timedelta(seconds=value)]
        for form in forms:
            assert built(name, argument, form) == expected[value], (argument, form)


def test_arguments_that_are_described_as_seconds_are_annotated_as_such() -> None:
    unmarked = [
        (name, argument)
        for name, make in CONSTRUCTORS.items()
        for argument, annotation in numbers_of(make).items()
        if re.search(
            rf" {argument}: (Seconds|.* in seconds)(?!.* (per|a) second)", make.__doc__ or ""
        )
        and not LENGTH.match(annotation)
    ]
    assert unmarked == []


@pytest.mark.parametrize(
    ("make", "given", "plain"),
    [
        (workloads.piecewise, [("0s", np.uint8(1)), ("1m", 2)], [(0, 1), (60, 2)]),
        (workloads.piecewise, np.array([[0, 1], [60, 2]]), [(0, 1), (60, 2)]),
        (workloads.timestamps, np.array([1, 2], "timedelta64[m]"), [60, 120]),
        (distributions.empirical, pl.Series([timedelta(seconds=2)]), [2]),
        (distributions.mixture, ((np.float32(1), "5ms"),), [(1, 0.005)]),
    ],
    ids=["text", "array", "timedeltas", "series", "tuples"],
)
def test_entries_of_collections_are_converted(make: Any, given: Any, plain: Any) -> None:
    assert state(make(given)) == state(make(plain))


def digest(number: Any, time: Any) -> str:
    """Return the digest of a run that passes numbers and lengths of time to methods."""
    sim = Simulation(seed=1)
    db = services.Backend(sim, "db", service_time=0.1, discipline=simulation.Lifo())
    jobs, web = services.Queue(sim, "jobs"), replica_set(sim)
    limiter = services.RateLimiter(sim, "api", lambda: services.TokenBucket(0.3, 2))
    tokens = services.ResourceManager(sim, "tokens", {"gpu": number(1)})
    breaker, timeout = services.CircuitBreaker(sim, "cb"), services.Timeout(sim, "limit", 9)
    shedder = services.LoadShedder(sim, "door", max_concurrent=2)
    faults.inject(
        sim,
        db,
        faults.Latency(delay=time(1)),
        when=faults.Periodic(every=time(3), duration=time(2), times=number(2)),
    )
    faults.crash(sim, db, at=time(90))

    def client() -> Any:
        yield from db.request(priority=number(1), deadline=time(60))
        yield from shedder.call(db.request, priority=number(1), deadline=time(60))
        yield from breaker.call(db.request, timeout=time(5))
        yield from timeout.call(db.request, seconds=time(5))
        yield from tokens.call("gpu", db.request, timeout=time(5))
        for _ in range(2):
            yield from limiter.acquire(amount=number(2), timeout=time(20))
        for priority in (0, 1):
            yield from jobs.publish("job", importance=number(priority), ttl=time(30))
        jobs.offer("later", delay=time(2))
        delivery = yield from jobs.receive("worker")
        delivery.extend(time(3))
        delivery.nack(delay=time(1))
        with sim.deadline(time(9)):
            yield from sim.sleep(time(1))
        yield sim.at(time(50))
        sim.call_in(time(1), db.check_health)
        sim.call_at(time(55), db.check_health)
        telemetry.emit("shop.order", items=number(3))
        db.resize(number(2))
        web.scale(number(2))
        yield web.rolling_deploy(max_surge=number(2))

    done = sim.process(client())
    sim.run(until=time(100))
    assert done.ok
    return sim.recording.digest


@pytest.mark.parametrize(
    "time", [np.float32, np.uint8, "{}s".format], ids=["float32", "uint8", "text"]
)
def test_arguments_of_methods_give_the_same_run(time: Any) -> None:
    assert digest(np.uint8, time) == digest(int, int if time is np.uint8 else float)


def test_text_that_is_no_length_of_time_is_refused_before_the_run() -> None:
    sim = Simulation(seed=1)
    with pytest.raises(ValueError, match="ttl='1h30' is not a valid duration"):
        services.Cache(sim, "cache", ttl="1h30")
    db = services.Backend(sim, "db", service_time=1)
    with pytest.raises(ValueError, match=r"delay='long'.*'200ms'"):
        faults.inject(sim, db, faults.Latency(delay="long"))
    with pytest.raises(ValueError, match=r"duration='long'.*'200ms'"):
        faults.inject(sim, db, faults.Outage(), when=faults.Once(at=1, duration="long"))
    with pytest.raises(ValueError, match="rate='5m'"):
        services.TokenBucket("5m", 1)


@pytest.mark.parametrize(
    ("name", "argument"),
    [
        ("ConnectionManager", "size"),
        ("ReplicaSet", "replicas"),
        ("Autoscaler", "samples"),
        ("Autoscaler", "minimum"),
        ("Consumer", "concurrency"),
        ("Consumer", "prefetch"),
        ("ClosedLoop", "users"),
        ("PacedUsers", "connections"),
        ("ConsistentHash", "hashes"),
        ("Maglev", "table_size"),
        ("erlang", "stages"),
    ],
)
def test_size_that_cannot_be_created_is_refused_with_the_limit(name: str, argument: str) -> None:
    with pytest.raises(ValueError, match=rf"{argument}=100000000.* Use at most 10+"):
        built(name, argument, 10**8)


def test_size_is_limited_only_where_its_objects_are_created() -> None:
    sim = Simulation(seed=1)
    assert services.ConnectionManager(sim, "lazy", size=10**8, min_idle=0).size == 10**8
    with pytest.raises(ValueError, match="Use at most"):
        services.ConnectionManager(sim, "pool", size=1).resize(10**8)
    with pytest.raises(ValueError, match="Scale all weights"):
        services.LoadBalancer(sim, "lb", algorithm="consistent_hash").add("a", nothing, weight=1e8)


def test_scenario_sections_refuse_the_same_sizes() -> None:
    pool = {"kind": "connection_manager", "size": 10**8}
    assert ConnectionManagerSpec(**pool, min_idle=0).size == 10**8
    with pytest.raises(ValueError, match="Use at most 1000000"):
        ConnectionManagerSpec(**pool)
    with pytest.raises(ValueError, match="Scale all weights"):
        LoadBalancerSpec(
            kind="load_balancer", hosts=["a"], algorithm="consistent_hash", weights={"a": 1e8}
        )
