"""Systems in plain SimPy whose spans are like those of real ones. They are the truth of forecasts.

Calls have spans of clients, the network has milliseconds of noise, spans of servers begin after
the accept queue, and each host has its own clock.
"""

import json
import math
import random
import tempfile
import zlib
from contextlib import contextmanager, nullcontext
from pathlib import Path

import numpy as np
import simpy

from foundation_lab import formats, lab

SERVER, CLIENT, PRODUCER, CONSUMER = 2, 3, 4, 5


class World:
    """Sends `count` requests at random times to `handle(visit)`; more load sends them faster."""

    def __init__(self, handle, *, rate=20, count=800, load=1, **sizes):
        self.env = simpy.Environment()
        self.spans, self.latencies, self.period = [], [], count / rate
        self.limits = {name: simpy.Resource(self.env, size) for name, size in sizes.items()}
        draw = random.Random(1)
        for number, time in enumerate(sorted(draw.random() * self.period for _ in range(count))):
            self.env.process(self._request(handle, number, time / load))
        self.env.run()

    @property
    def p95(self):
        return np.quantile(self.latencies, 0.95)

    def recording(self):
        groups = {}
        for resource, span in self.spans:
            groups.setdefault(json.dumps(resource), []).append(span)
        resources = [
            {"resource": {"attributes": json.loads(key)}, "scopeSpans": [{"spans": spans}]}
            for key, spans in groups.items()
        ]
        with tempfile.TemporaryDirectory() as folder:
            path = Path(folder, "traces.json")
            path.write_text(json.dumps({"resourceSpans": resources}))
            return formats.read(path)

    def learned(self, **options):
        return lab.learn(self.recording(), **options)

    def forecast(self, model, load, *overrides):
        """Return the p95 of a model for the same requests at a higher load."""
        changes = [f"what_if.load={load}", *overrides]
        run = lab.run(model, overrides=changes, until=self.period / load)
        return run.frame("request.finished")["duration"].quantile(0.95)

    def _request(self, handle, number, time):
        yield self.env.timeout(time)
        yield from handle(Visit(self, number, random.Random(number)))
        self.latencies.append(self.env.now - time)


class Visit:
    """A request within one span."""

    def __init__(self, world, number, draw, span=None, place=None):
        self.world, self.number, self.draw = world, number, draw
        self.env, self.record, self._place = world.env, span or {}, place

    def sleep(self, mean, sigma=0.5):
        return self.env.timeout(self.seconds(mean, sigma))

    def seconds(self, mean, sigma=0.5):
        return self.draw.lognormvariate(math.log(mean) - sigma**2 / 2, sigma)

    def slot(self, name):
        """Return a request for a limit, which is granted at once if the world has no such limit."""
        limit = self.world.limits.get(name)
        return nullcontext(self.env.timeout(0)) if limit is None else limit.request()

    @contextmanager
    def span(self, name, kind, service=None, pod=0, **attributes):
        place = self._place if service is None else (service, f"{service}-{pod}")
        span = {
            "traceId": f"{self.number + 1:032x}",
            "spanId": f"{len(self.world.spans) + 1:016x}",
            "parentSpanId": self.record.get("spanId", ""),
            "name": name,
            "kind": kind,
            "startTimeUnixNano": self._clock(place),
            "attributes": _pairs(attributes),
        }
        resource = {"service.name": place[0], "k8s.pod.name": place[1], "host.name": "node"}
        self.world.spans.append((_pairs(resource), span))
        yield Visit(self.world, self.number, self.draw, span, place)
        span["endTimeUnixNano"] = self._clock(place)

    def serve(self, service, body, *, name="get", pod=0, kind=SERVER):
        """Wait for a worker of the limit ``service`` or ``service_POD``, then run `body`."""
        of_pod = f"{service}_{pod}"
        with self.slot(of_pod if of_pod in self.world.limits else service) as worker:
            yield worker
            yield self.sleep(0.001)  # accepting and parsing
            with self.span(name, kind, service, pod) as inner:
                yield from body(inner)

    def call(self, service, mean, *, pod=0, pool=None):
        """Call a service that works for about `mean` seconds, through a pool of connections."""
        with self.span("GET", CLIENT) as client, self.slot(pool) as connection:
            yield connection
            yield self.sleep(0.002, 1)
            yield from client.serve(service, working(mean), pod=pod)
            yield self.sleep(0.002, 1)

    def statement(self, name, mean, waits_for=None):
        with self.span(name, CLIENT, **{"db.system": "postgresql"}):
            if waits_for is not None:
                yield waits_for
            yield self.sleep(mean)
        yield self.sleep(0.0005, 1)

    def compute(self, mean):
        """Use one of the limit `cores`, in turns of 5 ms."""
        left = self.seconds(mean)
        while left > 0:
            with self.slot("cores") as turn:
                yield turn
                yield self.env.timeout(min(left, 0.005))
            left -= 0.005

    def _clock(self, place):
        offset = zlib.crc32(place[1].encode()) % 1000 * 2000  # up to 2 ms
        return str(1_770_000_000 * 10**9 + offset + round(self.env.now * 1e9))


def working(mean):
    def body(visit):
        yield visit.sleep(mean)

    return body


def entry(body):
    """Return the handler of requests to the service `web`."""
    return lambda visit: visit.serve("web", body)


def _pairs(values):
    return [{"key": key, "value": {"stringValue": value}} for key, value in values.items()]
