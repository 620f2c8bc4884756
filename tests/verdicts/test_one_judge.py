"""Given one run and the same limits, every verb reaches the same verdict.

The systems have no randomness, so each seed of a search repeats that one run.
"""

import random
from functools import partial

import pytest

from foundation_lab import (
    Backend,
    Consumer,
    Outage,
    Pause,
    Queue,
    Simulation,
    SlowDown,
    Workload,
    constant_rate,
    inject,
    lab,
)
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network
from tests.cli.running import command_line
from tests.verdicts.numbers import NUMBERS

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning", "ignore:All seeds gave the same")

UNTIL = 24
TARGETS = ("db", "reports", "mail")
LIMITS = [
    {"web.p99": 0.5},
    {"web.p99": 0.5, "web.error_rate": 0.5},
    {"admin.p95": 0.5, "jobs.p99": 2},
    {"web.error_rate": 0.02, "jobs.mean": 1},
    {"jobs.p99": 2, "jobs.error_rate": 0.5},
    {"p99": 0.5},
    {"error_rate": 0.05},
]


def draw(number):
    """Return the limits of a system, and a fault that may or may not break them."""
    draws = random.Random(number)
    kind = draws.choice([Outage, Outage, partial(SlowDown, factor=draws.choice([2, 40]))])
    target, duration = draws.choice(TARGETS), draws.choice([0.2, 2, 6])
    return LIMITS[number % len(LIMITS)], kind(service=target, start=4, duration=duration)


def shop(seed=1, number=0, *, declares=False, has_fault=True):
    limits, fault = draw(number)
    sim = Simulation(seed)
    services = {name: Backend(sim, name, service_time=0.03, concurrency=4) for name in TARGETS}
    db, reports, mail = services.values()
    jobs = Queue(sim, "jobs", max_deliveries=1)
    Consumer(sim, "sender", jobs, lambda message: mail.request(), concurrency=8)

    def order():
        yield from db.request()
        yield from jobs.publish("receipt")

    Workload(sim, "web", constant_rate(5 + number % 3), order)
    Workload(sim, "admin", constant_rate(1), reports.request)
    if declares:
        sim.add_objectives(at_most=limits)
    if has_fault:
        inject(sim, services[fault.service], fault)
    return sim


@pytest.mark.grid
@pytest.mark.parametrize("number", NUMBERS)
def test_verbs_agree_on_one_run(number, tmp_path):
    limits, fault = draw(number)
    declares = bool(number % 2)
    passed = {} if declares else {"at_most": limits}
    own = {"number": number, "declares": declares}
    options = {"until": UNTIL, "workers": 0, "progress": False}
    gate = lab.gate(shop, seeds=1, overrides=own, **options, **passed)

    declaring = {"number": number, "declares": True}
    run = lab.run(shop, until=UNTIL, overrides=declaring)
    settings = [part for name, value in declaring.items() for part in ("--set", f"{name}={value}")]
    arguments = "run", f"{__file__}:shop", "--until", UNTIL, "--quiet", "--no-report", *settings
    judged = lab.sweep(shop, [own], seeds=1, **options, **passed)
    unjudged = lab.sweep(shop, [own], seeds=1, **options)
    found = lab.find(
        shop, "number", [number], overrides={"declares": declares}, **options, **passed
    )
    verdicts = {
        "run": set(run.objective_table()["verdict"]) == {"met"},
        "command": command_line(*arguments, folder=tmp_path).returncode == 0,
        "sweep": judged.frame["met"].item(),
        "best": bool(unjudged.best("db.slot_seconds", **passed).settings),
        "find": bool(gate) if found.too_close else bool(found),
    }
    assert verdicts == dict.fromkeys(verdicts, bool(gate))
    assert run.objective_table().height == gate.objective_table().height

    # A fault sweep also applies plain limits to each stream, and counts what a gate only warns of.
    healthy = own | {"has_fault": False}
    tolerated = lab.fault_sweep(
        shop, faults=[fault], seeds=1, overrides=healthy, **options, **passed
    )
    is_as_strict = all("." in metric for metric in limits) and not gate.cautions
    if is_as_strict or not gate:
        assert bool(tolerated) == bool(gate)


def test_fault_sweep_tolerates_the_usual_loss_of_sessions():
    def votes(seed=1):
        sim = Simulation(seed)
        registry = AgentRegistry(sim, network=Network(sim, latency=0.05, loss=0.1))
        voters = [registry.register(name).name for name in "abc"]
        vote = MajorityVote("deploy?", ["yes", "no"], ballot=lambda agent: "yes")
        Coordinator(sim, registry).repeat(voters, vote, interval=0.5, timeout=0.3)
        return sim

    options = {"until": 20, "seeds": 1, "workers": 0, "at_most": {"p99": 1}}
    assert lab.fault_sweep(votes, faults=[Pause(service="a", duration=0.1)], **options)
