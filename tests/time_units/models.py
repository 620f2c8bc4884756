"""Small models whose times are multiples of one unit, so that many events share an instant.

Each model takes a simulation and a function that converts units to seconds.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from inspect import signature
from itertools import count
from typing import Any

import foundation_lab as fl
from foundation_lab import (
    Backend,
    BackendError,
    CircuitBreaker,
    ConnectionManager,
    LoadBalancer,
    Queue,
    RateLimiter,
    Retry,
    Simulation,
    Workload,
    inject,
)
from foundation_lab.agents import AgentRegistry, Network
from foundation_lab.alerting import PatternRule, ThresholdRule, watch
from foundation_lab.faults import Duplication
from tests.plain_arguments import plain_arguments, plain_value

Unit = Callable[[float], float]
Model = Callable[[Simulation, Unit], object]

MODELS: dict[str, Model] = {}


def model(build: Model) -> Model:
    """Register a model under the name of its function."""
    MODELS[build.__name__] = build
    return build


def every(sim: Simulation, units: float, call: Callable[[], object], name: str = "shop") -> None:
    """Send a request every `units` seconds."""
    Workload(sim, name, fl.constant_rate(1 / units), call)


def failing() -> None:
    raise BackendError


def sometimes(sim: Simulation, pattern: str) -> Callable[[], None]:
    """Return a function that raises BackendError at each ``x`` of the repeated pattern."""
    numbers = count()

    def call() -> None:
        if pattern[next(numbers) % len(pattern)] == "x":
            raise BackendError

    return call


def plain_model(service: type[Any]) -> Model:
    """Return a model for a service that takes calls, in which all its times last three units."""

    def build(sim: Simulation, s: Unit) -> None:
        advice = f"write a model for it in {__file__}"
        arguments = plain_arguments(service, after=2, otherwise=advice, seconds=s(3))
        for each in signature(service).parameters.values():
            if re.search("Seconds|Duration|PerSecond", str(each.annotation)) and each.default:
                arguments[each.name] = plain_value(each.annotation, s(3))
        one, times, call = service(sim, "it", **arguments), count(), sometimes(sim, "...x.")

        def work():
            yield s((1, 3, 2, 4, 6, 3, 5)[next(times) % 7])
            call()

        every(sim, s(1), getattr(one, "request", lambda: one.call(work)))

    return build


# -- callers ---------------------------------------------------------------------------------------


@model
def custom_service_that_crashes_as_a_call_ends(sim: Simulation, s: Unit) -> None:
    class Printer(fl.CustomService):
        def request(self):
            yield from self.work(s(3))

    printer = Printer(sim, "printer")
    inject(sim, printer, fl.Crash(), when=fl.Window(start=s(7), duration=s(4)))
    every(sim, s(1), printer.request)


@model
def breaker_of_failures_in_a_row(sim: Simulation, s: Unit) -> None:
    breaker = CircuitBreaker(sim, "b", failure_threshold=3, reset_timeout=s(4))
    every(sim, s(1), lambda: breaker.call(sometimes(sim, "xxx.x..")))


@model
def breaker_that_waits_for_a_call(sim: Simulation, s: Unit) -> None:
    breaker = CircuitBreaker(
        sim, "b", failure_threshold=1, reset_timeout=s(3), automatic_half_open=False
    )
    every(sim, s(1), lambda: breaker.call(sometimes(sim, "x.")))


@model
def breaker_with_a_window_of_time(sim: Simulation, s: Unit) -> None:
    counting = fl.TimeWindow(s(3), minimum_calls=4)
    breaker = CircuitBreaker(sim, "b", counting=counting, reset_timeout=s(2))
    every(sim, s(1), lambda: breaker.call(failing))


@model
def breaker_of_slow_calls(sim: Simulation, s: Unit) -> None:
    counting = fl.CountWindow(6, slow_rate=0.5)
    breaker = CircuitBreaker(
        sim,
        "b",
        counting=counting,
        slow_call_duration=s(3),
        reset_timeout=s(5),
        half_open_max_wait=s(7),
        half_open_calls=3,
        health_interval=s(6),
    )
    times = count()
    every(sim, s(1), lambda: breaker.call(lambda: sim.sleep(s((3, 3, 4, 2)[next(times) % 4]))))


@model
def breaker_with_a_time_limit(sim: Simulation, s: Unit) -> None:
    breaker = CircuitBreaker(sim, "b", call_timeout=s(3), reset_timeout=s(3), failure_threshold=2)
    times = count()

    def call():
        yield s(1)
        yield s((1, 2, 3)[next(times) % 3])

    every(sim, s(2), lambda: breaker.call(call))


@model
def retries_up_to_a_time(sim: Simulation, s: Unit) -> None:
    retry = Retry(sim, "r", max_attempts=9, backoff=fl.fixed_backoff(s(1)), total_timeout=s(3))
    every(sim, s(2), lambda: retry.call(failing))


@model
def retries_with_time_limits(sim: Simulation, s: Unit) -> None:
    db = Backend(sim, "db", service_time=s(2), concurrency=2)
    for name, backoff in {
        "linear": fl.linear_backoff(s(1)),
        "exponential": fl.exponential_backoff(s(1), cap=s(4)),
        "fibonacci": fl.fibonacci_backoff(s(1)),
    }.items():
        retry = Retry(
            sim, name, max_attempts=4, backoff=backoff, attempt_timeout=s(3), total_timeout=s(12)
        )
        every(sim, s(3), lambda retry=retry: retry.call(db.request), name)


@model
def retries_on_budgets(sim: Simulation, s: Unit) -> None:
    budgets = {
        "window": fl.WindowBudget(0.5, min_per_second=1 / s(3), ttl=s(3)),
        "throttle": fl.AdaptiveThrottle(1.5, window=s(6)),
        "tokens": fl.ThrottleTokens(4),
        "quota": fl.RetryQuota(30),
    }
    for name, budget in budgets.items():
        retry = Retry(sim, name, backoff=fl.fixed_backoff(s(1)), budget=budget)
        every(sim, s(1), lambda retry=retry: retry.call(sometimes(sim, "xx.")), name)


@model
def hedges(sim: Simulation, s: Unit) -> None:
    db = Backend(sim, "db", service_time=s(2), concurrency=2)
    hedge = fl.Hedge(sim, "h", delay=s(2), max_attempts=3)
    every(sim, s(2), lambda: hedge.call(db.request))


@model
def time_limits(sim: Simulation, s: Unit) -> None:
    for abandon in ("interrupt", "ghost"):
        limit = fl.Timeout(sim, abandon, s(3), abandon)
        db = Backend(sim, f"db-{abandon}", service_time=s(1))
        work = fl.pipeline(limit, Retry(sim, abandon, backoff=fl.fixed_backoff(s(1))))

        def twice(db=db):
            yield s(1)
            yield from db.request()
            yield s(1)

        every(sim, s(2), lambda work=work, twice=twice: work.call(twice), abandon)


@model
def caches(sim: Simulation, s: Unit) -> None:
    clock = fl.NodeClock(sim, "node", offset=s(5))
    for name, terms in {"true": {}, "node": {"clock": clock}}.items():
        cache = fl.Cache(sim, name, ttl=s(3), negative_ttl=s(2), max_size=2, **terms)
        keys = count()
        every(
            sim,
            s(1),
            lambda cache=cache, keys=keys: cache.call(
                sometimes(sim, "..x"), key="abac"[next(keys) % 4]
            ),
            name,
        )


@model
def fallbacks(sim: Simulation, s: Unit) -> None:
    fallback = fl.Fallback(sim, "f", value=0)
    every(sim, s(1), lambda: fallback.call(sometimes(sim, "x.")))


@model
def bulkheads(sim: Simulation, s: Unit) -> None:
    bulkhead = fl.Bulkhead(sim, "b", max_concurrent=2, max_wait=s(1))
    every(sim, s(1), lambda: bulkhead.call(lambda: sim.sleep(s(3))))


@model
def rate_limits(sim: Simulation, s: Unit) -> None:
    limits = {
        "bucket": lambda: fl.TokenBucket(2 / s(3), 2),
        "leaky": lambda: fl.LeakyBucket(2, s(3)),
        "fixed": lambda: fl.FixedWindow(2, s(3)),
        "sliding": lambda: fl.SlidingWindow(2, s(3)),
        "counter": lambda: fl.SlidingCounter(2, s(3)),
        "cycle": lambda: fl.CycleLimit(2, s(3)),
    }
    for name, limit in limits.items():
        limiter = RateLimiter(sim, name, limit)
        every(sim, s(1), lambda limiter=limiter: limiter.call(lambda: None), name)
        every(sim, s(2), lambda limiter=limiter: limiter.acquire(timeout=s(2)), f"{name}.waiting")


@model
def adaptive_limits(sim: Simulation, s: Unit) -> None:
    db = Backend(sim, "db", service_time=s(1), concurrency=2)
    limits = {
        "aimd": lambda: fl.AIMDLimit(3, least=1, timeout=s(2)),
        "vegas": lambda: fl.VegasLimit(3),
        "gradient": lambda: fl.Gradient2Limit(3, least=1),
        "windowed": lambda: fl.WindowedLimit(
            fl.AIMDLimit(3, least=1, timeout=s(2)), least=s(4), most=s(8), size=2, least_rtt=s(1)
        ),
    }
    for name, limit in limits.items():
        limiter = fl.AdaptiveLimiter(sim, name, limit, max_wait=s(1))
        every(sim, s(1), lambda limiter=limiter: limiter.call(db.request), name)


# -- servers ---------------------------------------------------------------------------------------


@model
def backends(sim: Simulation, s: Unit) -> None:
    disciplines = {
        "plain": {},
        "short": {"queue_limit": 0},
        "codel": {"discipline": fl.CoDel(s(2), s(6))},
        "controlled": {"discipline": fl.ControlledDelay(s(2), s(6))},
        "deadlines": {"discipline": fl.DeadlineAware(needs=s(2))},
        "served": {"abandoned": "served"},
        "warm": {"warm_up": fl.WarmUp(s(6), 3)},
    }
    for name, terms in disciplines.items():
        db = Backend(sim, name, service_time=s(2), concurrency=2, health_interval=s(5), **terms)
        limit = fl.Timeout(sim, name, s(6))

        def ask(db=db, name=name):
            options = {"deadline": sim.now + s(4)} if name == "deadlines" else {}
            return db.request(**options)

        every(sim, s(1), lambda limit=limit, ask=ask: limit.call(ask), name)
        every(sim, s(2), lambda limit=limit, ask=ask: limit.call(ask), f"{name}.more")


@model
def shared_cores(sim: Simulation, s: Unit) -> None:
    db = fl.ProcessorSharing(sim, "db", service_time=s(2), cores=2, concurrency=5)
    every(sim, s(1), db.request)
    every(sim, s(4), db.request, "more")


@model
def event_loops(sim: Simulation, s: Unit) -> None:
    steps = [fl.Cpu(s(1)), fl.Io(s(2)), fl.Cpu(s(1))]
    loop = fl.EventLoop(sim, "loop", steps=steps, lag_threshold=s(2), health_interval=s(5))
    limit = fl.Timeout(sim, "limit", s(8))
    every(sim, s(2), lambda: limit.call(loop.request))
    every(sim, s(5), lambda: limit.call(loop.request), "more")


@model
def load_shedders(sim: Simulation, s: Unit) -> None:
    shedder = fl.LoadShedder(sim, "door", max_concurrent=2, discipline=fl.CoDel(s(1), s(4)))
    every(sim, s(1), lambda: shedder.call(lambda: sim.sleep(s(3))))


@model
def network_links(sim: Simulation, s: Unit) -> None:
    link = fl.NetworkLink(sim, "wire", latency=s(1), loss=0.2, detect_after=s(3))
    every(sim, s(1), lambda: link.call(lambda: sim.sleep(s(1))))


@model
def balancers(sim: Simulation, s: Unit) -> None:
    for algorithm in ("round_robin", "weighted", "least_loaded", "power_of_two"):
        hosts = [Backend(sim, f"{algorithm}-{n}", service_time=s(n + 1)) for n in range(3)]
        balancer = LoadBalancer(
            sim, algorithm, hosts, algorithm=algorithm, health_check_interval=s(2)
        )
        every(sim, s(1), balancer.request, algorithm)
        sim.call_at(s(9), hosts[0].kill)
        sim.call_at(s(21), hosts[0].restart)


@model
def outliers(sim: Simulation, s: Unit) -> None:
    detector = fl.OutlierDetector(
        sim,
        "detector",
        consecutive_failures=3,
        interval=s(2),
        base_ejection_time=s(4),
        max_ejection_time=s(12),
        max_ejected=0.5,
        minimum_hosts=2,
        request_volume=3,
    )
    hosts = {
        name: (lambda name=name: failing() if name == "bad" else None) for name in ("a", "b", "bad")
    }
    balancer = LoadBalancer(sim, "web", hosts, outliers=detector)
    every(sim, s(1), balancer.request)
    every(sim, s(2), balancer.request, "more")


@model
def replicas(sim: Simulation, s: Unit) -> None:
    def make(name: str) -> Backend:
        return Backend(sim, name, service_time=s(3))

    group = fl.ReplicaSet(sim, "web", make, replicas=2, start_time=s(2), grace_period=s(4))
    rules = fl.ScalingRules((fl.ScalingPolicy(1, "replicas", s(6)),), stabilisation=s(6))
    fl.Autoscaler(
        sim,
        "hpa",
        group,
        target=0.6,
        maximum=6,
        sync_period=s(3),
        samples=3,
        scale_up=rules,
        scale_down=rules,
    )
    every(sim, s(1), group.request)
    sim.call_at(s(30), sim.components["workload", "shop"].stop)


@model
def pools(sim: Simulation, s: Unit) -> None:
    terms = {
        "bypass": {"validation": True, "alive_bypass": s(2), "validation_time": s(1)},
        "recycled": {"recycle": s(6), "connect_time": s(1)},
        "aged": {
            "max_lifetime": s(7),
            "idle_timeout": s(4),
            "housekeeping_period": s(3),
            "min_idle": 1,
        },
    }
    for name, more in terms.items():
        pool = ConnectionManager(
            sim, name, size=2, checkout_timeout=s(2), validation_timeout=s(5), **more
        )
        every(sim, s(3), lambda pool=pool: pool.call(lambda: sim.sleep(s(1))), name)
        every(sim, s(4), lambda pool=pool: pool.call(lambda: sim.sleep(s(3))), f"{name}.more")


@model
def resource_managers(sim: Simulation, s: Unit) -> None:
    manager = fl.ResourceManager(sim, "lab", {"gpu": 2})
    every(sim, s(1), lambda: manager.call("gpu", lambda: sim.sleep(s(2))))


@model
def queues(sim: Simulation, s: Unit) -> None:
    dead = Queue(sim, "dead")
    queue = Queue(
        sim,
        "jobs",
        capacity=5,
        visibility_timeout=s(3),
        max_deliveries=3,
        retry_delay=s(1),
        ttl=s(12),
        dead_letters=dead,
    )
    times = count()
    fl.Consumer(sim, "worker", queue, lambda _: sim.sleep(s((1, 3, 4)[next(times) % 3])))
    every(sim, s(2), lambda: queue.publish("job"))
    fl.Broker(sim, "broker")


@model
def supervisors(sim: Simulation, s: Unit) -> None:
    db = Backend(sim, "db", service_time=s(1))
    fl.Supervisor(sim, "root", [db], restart_delay=s(1), stable_time=s(3), intensity=3, period=s(9))
    for number in range(1, 20):
        fl.crash(sim, db, at=s(3 * number))
    every(sim, s(1), db.request, "people")


@model
def health_monitors(sim: Simulation, s: Unit) -> None:
    db = Backend(sim, "db", service_time=s(1))
    monitor = fl.HealthMonitor(sim, "monitor")
    monitor.watch(db, fl.HealthCheck(db.check_health, interval=s(2), success_threshold=2))

    def look():
        yield s(3)
        return True

    slow = fl.HealthCheck(look, interval=s(2), timeout=s(3))
    monitor.watch("slow", slow, depends_on=["db"])
    sim.call_at(s(4), db.kill)
    sim.call_at(s(8), db.restart)


# -- traffic ---------------------------------------------------------------------------------------


@model
def other_workloads(sim: Simulation, s: Unit) -> None:
    db = Backend(sim, "db", service_time=s(1), concurrency=3, queue_limit=2)
    fl.ClosedLoop(
        sim, "loop", users=2, call=db.request, think_time=s(2), stages=[(s(6), 5), (s(6), 1)]
    )
    fl.PacedUsers(sim, "paced", 2, fl.constant_rate(1 / s(2)), db.request)
    fl.Sessions(
        sim,
        "sessions",
        fl.constant_rate(1 / s(5)),
        [("home", db.request), ("cart", db.request)],
        think_time=s(1),
    )
    rows = [{"time": s(time)} for time in (0, 1, 1, 3, 6)]
    fl.TraceReplay(sim, "trace", rows, lambda _: db.request(), repeat=None, period=s(7))


@model
def random_arrivals(sim: Simulation, s: Unit) -> None:
    db = Backend(sim, "db", service_time=fl.exponential(s(1)), concurrency=2)
    breaker = CircuitBreaker(sim, "b", reset_timeout=s(3), failure_threshold=1, call_timeout=s(2))
    retry = Retry(sim, "r", backoff=fl.fixed_backoff(s(1)), total_timeout=s(3))
    for name, arrivals in {
        "poisson": fl.poisson(1 / s(1)),
        "steps": fl.piecewise([(0, 1 / s(2)), (s(20), 2 / s(1))], end=s(50)),
        "counts": fl.counts_per_interval([3, 0, 5], s(4)),
        "bursts": fl.on_off(2 / s(1), on=s(3), off=s(4)),
    }.items():
        work = fl.pipeline(retry, breaker)
        Workload(sim, name, arrivals, lambda work=work: work.call(db.request))


@model
def changes_of_load(sim: Simulation, s: Unit) -> None:
    db = Backend(sim, "db", service_time=s(1))
    load = Workload(sim, "shop", fl.constant_rate(1 / s(2)), db.request)
    inject(sim, load, fl.LoadStep(factor=2), when=fl.Periodic(every=s(10), duration=s(5)))


# -- faults ----------------------------------------------------------------------------------------


@model
def faults_on_requests(sim: Simulation, s: Unit) -> None:
    kinds = [
        fl.Latency(delay=s(1)),
        fl.ErrorRate(rate=1),
        fl.Hang(),
        fl.Reset(after=s(1)),
        fl.LostRequest(detect_after=s(2)),
        fl.LostResponse(detect_after=s(2)),
        fl.Partition(detect_after=s(2)),
        fl.Outage(),
        fl.Pause(),
        fl.SlowDown(factor=2),
        fl.SlowNode(factor=2),
        fl.CpuStress(share=0.5),
        fl.CapacityLoss(places=1),
    ]
    for fault in kinds:
        db = Backend(sim, fault.kind, service_time=s(1), concurrency=2)
        inject(sim, db, fault, when=fl.Periodic(every=s(5), duration=s(2)))
        every(sim, s(1), db.request, fault.kind)


@model
def faults_on_services(sim: Simulation, s: Unit) -> None:
    db = Backend(sim, "db", service_time=s(1))
    inject(sim, db, fl.Crash(down_for=s(2)), when=fl.Periodic(every=s(6), until=s(42)))
    inject(
        sim, db, fl.Outage(), when=fl.OnEvent(event="request.finished", delay=s(3), duration=s(1))
    )
    pair = [Backend(sim, name, service_time=s(1)) for name in ("a", "b")]
    inject(sim, pair, fl.RollingDeploy(down_for=s(2)), when=fl.Once(at=s(5)))
    cache = fl.Cache(sim, "cache", ttl=s(4))
    inject(sim, cache, fl.CacheFlush(), when=fl.Periodic(every=s(3)))
    clock = fl.NodeClock(sim, "node")
    inject(sim, clock, fl.ClockSkew(offset=s(2)), when=fl.Window(start=s(7), duration=s(4)))
    limiter = RateLimiter(sim, "limit", lambda: fl.SlidingWindow(1, s(2)), clock=clock)
    jobs, _ = Queue(sim, "jobs"), Queue(sim, "spare")
    inject(sim, jobs, fl.QueueRedrive(rate=1 / s(1), to="spare"), when=fl.Once(at=s(9)))
    every(sim, s(1), db.request, "db")
    every(sim, s(1), pair[0].request, "a")
    every(sim, s(1), lambda: cache.call(db.request, key="k"), "cache")
    every(sim, s(1), lambda: limiter.call(lambda: None), "limit")
    every(sim, s(3), lambda: jobs.publish("job"), "jobs")


@model
def faults_on_links(sim: Simulation, s: Unit) -> None:
    network = Network(sim, latency=s(1))
    registry = AgentRegistry(sim, network=network)
    for name in ("ada", "bela"):
        registry.register(name, behaviour=lambda _agent, _message: None)
    link = network.link("ada", "bela")
    inject(sim, link, Duplication(), when=fl.Periodic(every=s(5), duration=s(2)))
    inject(sim, link, fl.Partition(), when=fl.Periodic(every=s(7), duration=s(1)))
    for second in range(50):
        sim.call_at(s(second), lambda: network.send("ada", "bela", "word"))


# -- alert rules -----------------------------------------------------------------------------------


@model
def alerts(sim: Simulation, s: Unit) -> None:
    event, rules = "request.finished", []
    for compare in (">", ">=", "<", "<="):
        common = {"event": event, "window": s(3), "compare": compare}
        rules += [
            ThresholdRule(name=f"count {compare}", threshold=3, **common),
            ThresholdRule(name=f"rate {compare}", threshold=1 / s(1), metric="rate", **common),
            ThresholdRule(
                name=f"late {compare}",
                threshold=s(2),
                metric="max",
                measurement="duration",
                for_=s(2),
                keep_firing_for=s(1),
                **common,
            ),
        ]
    rules += [
        PatternRule(name="quiet", event=event, quiet_period=s(2)),
        PatternRule(name="three", event=event, count=3, window=s(2), quiet_period=s(1)),
    ]
    watch(sim, rules)
    times = count()
    every(sim, s(1), lambda: sim.sleep(s((2, 1, 2, 3, 1, 5)[next(times) % 6])))
