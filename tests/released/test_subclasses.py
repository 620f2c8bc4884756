"""The attributes that a user's subclass could have in 0.9.0 still belong to it."""

from typing import ClassVar

import foundation_lab as fl
from foundation_lab import lab

NAMES = (
    "_apply _before_run _context _decline _fill_up _forget _members _next_id _numbers _poll "
    "_receiving _scaled _sharing"
).split()


def shop(seed=1, *, has_own_attributes=False):
    sim = fl.Simulation(seed)
    replicas = fl.ReplicaSet(sim, "db", lambda name: fl.Backend(sim, name, service_time=0.5))
    jobs = fl.Queue(sim, "jobs")
    parts = [
        sim,
        fl.Autoscaler(sim, "scaler", replicas, target=0.5),
        fl.Consumer(sim, "mailer", jobs, lambda _: replicas.request(), concurrency=2),
        fl.Workload(sim, "web", fl.poisson(1), lambda: jobs.publish("letter")),
        fl.ClosedLoop(sim, "staff", call=replicas.request, users=2, think_time=1),
    ]
    for part in parts if has_own_attributes else ():
        vars(part).update({name: "mine" for name in NAMES if (part, name) != (sim, "_context")})
    return sim


def test_private_attributes_change_nothing():
    options = {"until": 40, "inject": [fl.Crash(service="mailer", start=5, duration=2)]}
    own = lab.run(shop, overrides={"has_own_attributes": True}, **options)
    assert own.digest == lab.run(shop, **options).digest


def test_an_autoscaler_follows_its_attribute():
    sim = fl.Simulation(1)
    blue, green = (
        fl.ReplicaSet(sim, colour, lambda name: fl.Backend(sim, name, service_time=0.75))
        for colour in ("blue", "green")
    )
    scaler = fl.Autoscaler(sim, "scaler", blue, target=0.5)
    scaler.replicas = green
    fl.Workload(sim, "web", fl.constant_rate(2), green.request)
    sim.run(until=120)
    assert (blue.desired, green.desired) == (1, 4)


def test_fields_of_a_fault_are_not_its_wording():
    class Collection(fl.Pause, frozen=True, kw_only=True):
        kind: ClassVar[str] = "heap_collection"
        noun: str = "young"
        preposition: str = "before"

    def model(seed=1):
        sim = fl.Simulation(seed)
        db = fl.Backend(sim, "db", service_time=0.05)
        fl.Workload(sim, "web", fl.poisson(5), db.request)
        fl.inject(sim, db, Collection(start=10, duration=5))
        return sim

    assert lab.impact(lab.run(model, until=30)).table["fault"].to_list() == ["db heap collection"]
