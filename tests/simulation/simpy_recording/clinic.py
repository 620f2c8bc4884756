"""One clinic that can count in any unit, with everything whose times a recording stores."""

import random

import simpy

from foundation_lab import telemetry

MINUTE = {"milliseconds": 60_000, "seconds": 60, "minutes": 1, "hours": 1 / 60, "days": 1 / 1440}


def clinic(seed=1, unit="minutes", nurses=3, opens=0):  # noqa: C901  (one model with many parts)
    """Patients see a nurse or give up, and wait for a sample. Nurses are slow from 400 to 600."""
    minute, rng = MINUTE[unit], random.Random(seed)
    env = simpy.Environment(initial_time=opens * minute)
    nurse, samples = simpy.Resource(env, nurses), simpy.Store(env)
    beds, forms = simpy.Store(env), simpy.Store(env)
    beds.role, samples.role = "pool", "queue"
    beds.items.extend(range(8))

    def about(minutes):
        return env.timeout(rng.expovariate(1 / minutes) * minute)

    def patient():
        arrived = env.now
        with telemetry.span("visit") as span:
            with nurse.request() as turn:
                if turn not in (yield turn | env.timeout(45 * minute)):
                    span.set(outcome="timeout")
                    return
                is_slow = 400 < env.now / minute - opens < 600
                yield about(20 if is_slow else 6)
            bed = yield beds.get()
            samples.put(result := env.event())
            yield result
            beds.put(bed)
        forms.put(object())
        telemetry.emit("left", duration=env.now - arrived, age=40)

    def technician():
        while True:
            result = yield samples.get()
            yield about(2)
            result.succeed()

    def clerk():
        while True:
            if forms.items:
                yield forms.get()
            yield about(1)

    def arrivals():
        while True:
            yield about(4)
            env.process(patient())

    for process in (technician, clerk, arrivals):
        env.process(process())
    return env
