"""A builder of small SimPy models."""

import simpy

from foundation_lab import lab
from foundation_lab.analytics.utilisation.reading import Usage


class Plant:
    """The parts of a model without chance; as a context, it records and runs the model."""

    def __init__(self, until=200):
        self.until, self.block = until, lab.record()

    def __enter__(self):
        self.runs = self.block.__enter__()
        self.env = simpy.Environment()
        return self

    def __exit__(self, *error):
        self.env.run(until=self.until)
        self.block.__exit__(*error)
        self.found = Usage.of(self.runs[0]).bottleneck

    def make(self, name, kind=simpy.Store, *arguments, role="queue"):
        part = kind(self.env, *arguments)
        part.name, part.role = name, role
        return part

    def every(self, gap, action):
        def source():
            while True:
                yield self.env.timeout(gap)
                yield action()

        self.env.process(source())

    def fill(self, store, gap):
        self.every(gap, lambda: store.put(object()))

    def jobs(self, gap, job):
        self.every(gap, lambda: self.env.process(job()) and self.env.timeout(0))

    def worker(self, inputs, time, output=None):
        def work():
            while True:
                for store in inputs:
                    yield store.get()
                yield self.env.timeout(time)
                if output is not None:
                    yield output.put(object())

        self.env.process(work())

    def use(self, resource, time):
        with resource.request() as turn:
            yield turn
            yield self.env.timeout(time)
