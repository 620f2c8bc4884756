"""Requests written by hand. All times are given in milliseconds."""

from heapq import heapreplace

import numpy as np
import polars as pl
from msgspec.structs import asdict, astuple

from foundation_lab.learning.plans import build_plans
from foundation_lab.learning.policies import infer_policies
from foundation_lab.recording.traces.requests import Request

MS = 10**6


def request(start, end, target="api.get", *calls, outcome="ok", **more):
    """Return a request; `more` has other fields, by default as if it had no network or wait."""
    service, endpoint = target.split(".")
    times = {"start": start, "end": end}
    for name, default in {"sent": start, "received": end, "begin": start}.items():
        times[name] = more.pop(name, default)
    fields = {"instance": None, "answer": outcome, **more}
    fields |= {name: round(time * MS) for name, time in times.items()}
    for call in calls:
        call.is_root = False
    return Request(service, endpoint, outcome=outcome, calls=list(calls), **fields)


def traces(*roots):
    """Return the requests of some traces, numbered, in order of their start."""
    found = []
    for number, root in enumerate(roots):
        waiting = [root]
        while waiting:
            each = waiting.pop()
            each.trace = number
            found.append(each)
            waiting += each.calls
    return sorted(found, key=lambda each: each.start)


def rows(requests):
    """Return requests as the rows of a `Table`."""
    numbers = {each: number for number, each in enumerate(requests)}
    callers = {call: numbers[each] for each in requests for call in each.calls}
    places = {call: place for each in requests for place, call in enumerate(each.calls)}
    records = [
        asdict(each)
        | {"sequence": numbers[each], "caller": callers.get(each), "place": places.get(each, 0)}
        | {"calls": None}
        for each in requests
    ]
    types = {"caller": pl.Int64, "instance": pl.String, "process": pl.String}
    return pl.DataFrame(records, schema_overrides=types).drop("calls", "begin", "holds")


def snapshot(requests):
    return [astuple(each) for each in requests]


def first_come_first_served(arrivals, works, workers):
    """Return the arrival, begin and end of each request."""
    free, rows = [0.0] * workers, []
    for arrival, work in zip(arrivals, works, strict=True):
        begin = max(arrival, free[0])
        heapreplace(free, begin + work)
        rows.append((arrival, begin, begin + work))
    return rows


def random_queue(workers, utilisation, count, *, shape=4, seed=1):
    """The same for Poisson arrivals, and work with a gamma distribution and a mean of 100 ms."""
    random = np.random.default_rng(seed)
    arrivals = random.exponential(100 / workers / utilisation, count).cumsum()
    return first_come_first_served(arrivals, random.gamma(shape, 100 / shape, count), workers)


def sequence(*steps, **more):
    """Return a request from time 0 with own work (numbers) and calls of 10 ms (service names)."""
    now, calls = 0, []
    for step in steps:
        if isinstance(step, str):
            calls.append(request(now, now + 10, f"{step}.get"))
        now += 10 if isinstance(step, str) else step
    return request(0, now, "api.get", *calls, **more)


def plans(*requests):
    """Return the plans of requests to one endpoint, each of which is a trace."""
    traces(*requests)
    return build_plans(list(requests), infer_policies(list(requests)))
