"""The services that the conformance tests try, by role. Each is built with the name ``subject``.

A wrapper, gate or server without an entry is built with plain arguments.
"""

import inspect
import sys
from functools import partial
from itertools import count
from types import ModuleType

import foundation_lab as fl
from foundation_lab.services import async_operation
from tests import plain_arguments as plain
from tests.manual.blocks import blocks_of

WORK = 2
"""The seconds for which a server works on a request."""


def _defined_by(name, *texts):
    module = sys.modules[name] = ModuleType(name)  # events look up their annotations there
    for text in texts:
        exec(compile(text, name, "exec", dont_inherit=True), vars(module))
    return vars(module)


def _proxy(role):
    """Return the recipe's class with a role, and with names that no other test uses."""
    (text,) = (
        block.text for block in blocks_of("extending") if "class Proxy(Service)" in block.text
    )
    text = text.replace('role="server"', f'role="{role}"')
    text = text.replace("shop.", f"{role}.").replace('"proxy"', f'"{role}_proxy"')
    return _defined_by(f"{role}_recipe", text)


_PROGRAM = (block.text for block in blocks_of("guide/custom") if block.language == "python")
GUIDE = _defined_by("custom_guide", *_PROGRAM)
WrappingProxy, ServingProxy = (_proxy(role)["Proxy"] for role in ("wrapper", "server"))


def calling(cls, *arguments, **options):
    """Return a function that builds a service, and returns it with its ``call(fn)``."""

    def build(sim):
        service = cls(sim, "subject", **options)
        return service, partial(service.call, *arguments)

    return build


def _balancer(sim):
    balancer = fl.LoadBalancer(sim, "subject", {"host": fl.invoke})
    return balancer, lambda fn: balancer.request(fn=fn)


def _cache(sim):
    cache, keys = fl.Cache(sim, "subject", ttl=9), count()
    return cache, lambda fn: cache.call(fn, key=next(keys))


WRAPPERS = {
    "bulkhead": calling(fl.Bulkhead, max_concurrent=9),
    "cache": _cache,
    "hedge": calling(fl.Hedge, delay=99),
    "link": calling(fl.NetworkLink, latency=0.125),
    "rate limiter": calling(fl.RateLimiter, limit=lambda: fl.TokenBucket(rate=9, capacity=9)),
    "retry": calling(fl.Retry, max_attempts=1),
    "shedder": calling(fl.LoadShedder, max_concurrent=9),
    "timeout": calling(fl.Timeout, seconds=99),
    "manual: proxy": calling(WrappingProxy, delay=0.25),
    "manual: proxy as a server": calling(ServingProxy, delay=0.25),
    "manual: gateway": calling(GUIDE["Gateway"]),
}
"""The last two have the role of a server, but their `call` wraps that of their caller."""

GATES = {
    "balancer": _balancer,
    "fallback": calling(fl.Fallback, value=0, on=fl.CircuitOpen),
    "pool": calling(fl.ConnectionManager, size=9),
    "resource manager": calling(fl.ResourceManager, "gpu", limits={"gpu": 9}),
}


def requesting(cls, *arguments, **options):
    """Return a function that builds a server, and returns it with its ``request()``."""

    def build(sim):
        service = cls(sim, "subject", **options)
        return service, partial(service.request, *arguments)

    return build


def _server(sim):
    server = fl.Server(sim, "subject")
    return server, server.endpoint(lambda call: call.work(WORK), "get")


SERVERS = {
    "event loop": requesting(fl.EventLoop, steps=[fl.Cpu(WORK)]),
    "server": _server,
    "manual: encoder": requesting(GUIDE["Encoder"], WORK),
    "manual: gpu": requesting(GUIDE["Gpu"]),
    "manual: shortest remaining": requesting(GUIDE["ShortestRemaining"], WORK),
}

CAPACITIES = {"manual: encoder": (3, WORK), "manual: gpu": (4, 0.2)}
"""How many requests some servers work on at once, and for how long. The others take one."""


def _queue(sim, handler):
    queue = fl.Queue(sim, "subject", max_deliveries=1)
    return queue, fl.Consumer(sim, "worker", queue, handler)


QUEUES = {"queue": _queue}
"""Each is built with a consumer, since neither role does anything without the other."""

CLIENTS = {
    "workload": lambda sim, call: fl.Workload(sim, "subject", fl.timestamps([0]), call),
    "closed loop": lambda sim, call: fl.ClosedLoop(
        sim, "subject", users=1, call=call, think_time=1e9
    ),
}

TASKS = {"operation": lambda sim, fn: async_operation.start(sim, "subject", fn)}

WITHOUT_CALLS = {
    fl.OutlierDetector: "it only counts the results of its hosts",
    fl.ReplicaSet: "its balancer and its replicas record the calls",
}
"""The services with a method `call` or `request` that need no role, and the reason."""


def call_kinds_of(cls):
    """Return the kinds of a class's calls, without that of the delays which faults cause."""
    parts = (getattr(value, "call_part", None) for _, value in inspect.getmembers(cls))
    return {part.kind for part in parts if part and part.kind.name != "transit"}


def roles_of(cls):
    return {kind.role for kind in call_kinds_of(cls)}


def _enrol_the_others(table, role, classes, builder, seconds):
    for cls in plain.unlisted(classes, table.values()):
        if role in roles_of(cls):
            options = plain.service_arguments(cls, __file__, seconds=seconds, concurrency=1)
            table[cls.__name__] = builder(cls, **options)


_enrol_the_others(WRAPPERS, "wrapper", plain.WRAPPERS, calling, 0.125)
_enrol_the_others(GATES, "gate", plain.WRAPPERS, calling, 0.125)
_enrol_the_others(SERVERS, "server", plain.SERVERS, requesting, WORK)
