"""Models whose service levels can be worked out by hand."""

import simpy

from foundation_lab import (
    Backend,
    Consumer,
    Outage,
    Queue,
    Simulation,
    Window,
    Workload,
    constant_rate,
    inject,
    lab,
    telemetry,
)
from foundation_lab.analytics.objectives.verdicts import objectives


def shop(seed=1, outages=(), declared=None, keep="events", mail_time=0.5):
    """One request per second. Of every ten, one fails, two take 300 ms and seven take 100 ms."""
    sim = Simulation(seed=seed, keep=keep)
    db = Backend(sim, "db", service_time=0.1, concurrency=1)
    broken = Backend(sim, "broken", service_time=0.01, error_rate=1)
    mail = Queue(sim, "mail")
    Consumer(sim, "sender", mail, lambda message: sim.sleep(mail_time))

    def order():
        digit = round(sim.now) % 10
        yield from (broken if digit == 9 else db).request()
        if digit in {3, 4}:
            yield 0.2
        yield from mail.publish("receipt")

    Workload(sim, "web", constant_rate(1), order)
    for start, duration in outages:
        inject(sim, db, Outage(), when=Window(start=start, duration=duration))
    if declared:
        sim.add_objectives(**declared)
    return sim


def call_centre(seed=1, declared=None, patience=100, until=12.5):
    """A call arrives at 0, 1, 2, ... and takes the only agent 2, so call n waits for n."""
    with lab.record() as runs:
        env = simpy.Environment()
        agents = simpy.Resource(env)

        def caller(arrival):
            yield env.timeout(arrival)
            with telemetry.span("call"), agents.request() as request:
                if request in (yield request | env.timeout(patience)):
                    yield env.timeout(2)

        for arrival in range(12):
            env.process(caller(arrival))
        env.run(until=until)
    return runs[0].with_objectives(**declared) if declared else runs[0]


def observed(run, name, **period):
    """Return the value of a metric, from an objective that it misses unless it is 0."""
    return objectives(run.with_objectives(at_least={name: 0}, **period))[-1].observed
