"""Fair queueing in services: who is charged, who is refused, and names that match nothing."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab import (
    Backend,
    DeadlineAware,
    Fair,
    LoadShedder,
    ProcessorSharing,
    Server,
    Simulation,
    Slots,
    Ticket,
    Workload,
    lab,
    request,
    timestamps,
)

if TYPE_CHECKING:
    from collections.abc import Generator


def of(tenant: str, **options: Any) -> Ticket:
    return Ticket(attributes={"tenant": tenant}, **options)


def grants(slots: Slots, waiters: dict[str, Any], count: int) -> list[str]:
    """Release the one slot again and again, and return the waiters that got it."""
    order: list[str] = []
    for _ in range(count):
        slots.release()
        order += [name for name, w in waiters.items() if w.triggered and w.ok and name not in order]
    return order


def busy(discipline: Any) -> Slots:
    slots = Slots(Simulation(seed=1), 1, discipline=discipline)
    slots.claim()
    return slots


def test_requests_that_leave_are_not_charged() -> None:
    slots = busy(Fair())
    waiters = {f"b{n}": slots.claim(of("b")) for n in range(3)}
    gone: list[Any] = [slots.claim(of("a", size=9)) for _ in range(5)]
    waiters |= {f"a{n}": slots.claim(of("a")) for n in range(2)}
    for waiter in gone:
        slots.leave(waiter)
    assert grants(slots, waiters, 5) == ["b0", "a0", "b1", "a1", "b2"]


def test_requests_that_an_outer_discipline_sheds_are_not_charged() -> None:
    slots = busy(DeadlineAware(order=Fair()))
    waiters = {f"b{n}": slots.claim(of("b")) for n in range(3)}
    waiters |= {f"late{n}": slots.claim(of("a", deadline=0)) for n in range(5)}
    waiters |= {f"a{n}": slots.claim(of("a")) for n in range(2)}
    assert grants(slots, waiters, 5) == ["b0", "a0", "b1", "a1", "b2"]


def test_tenant_that_sends_one_large_request_at_a_time_keeps_its_debt() -> None:
    slots = busy(Fair())
    waiters = {"a0": slots.claim(of("a", size=2.5))}
    waiters |= {f"b{n}": slots.claim(of("b")) for n in range(5)}
    assert grants(slots, waiters, 2) == ["a0", "b0"]
    waiters = {"a1": slots.claim(of("a"))} | {f"b{n}": waiters[f"b{n}"] for n in range(1, 5)}
    assert grants(slots, waiters, 4) == ["b1", "b2", "a1", "b3"]


def test_tenants_share_within_a_priority_and_work_without_one_is_a_tenant() -> None:
    slots = busy(Fair())
    waiters = {f"a{n}": slots.claim(of("a", priority=1)) for n in range(2)}
    waiters |= {f"none{n}": slots.claim(Ticket(priority=1)) for n in range(2)}
    waiters |= {f"urgent{n}": slots.claim(of("a")) for n in range(2)}
    assert grants(slots, waiters, 6) == ["urgent0", "urgent1", "a0", "none0", "a1", "none1"]


def test_short_lived_tenants_are_forgotten() -> None:
    slots = busy(Fair())
    slots.claim(of("first"))
    for number in range(3000):
        slots.claim(of(str(number)))
        slots.release()
    assert len(slots.discipline._lanes) < 1100  # type: ignore[attr-defined]
    assert slots.violations() == []


def shedder(sim: Simulation, **options: Any) -> Any:
    limit = options.pop("queue_limit")
    service = LoadShedder(sim, "s", max_concurrent=1, max_waiting=limit, **options)
    return lambda: service.call(lambda: sim.sleep(1))


def server(sim: Simulation, **options: Any) -> Any:
    service = Server(sim, "s", workers=1, **options)
    return service.endpoint(lambda call: call.work(1), "get")


SERVICES = {
    "backend": lambda sim, **options: Backend(sim, "s", service_time=1, **options).request,
    "processor sharing": lambda sim, **options: (
        ProcessorSharing(sim, "s", service_time=1, concurrency=1, **options).request
    ),
    "server": server,
    "load shedder": shedder,
}


@pytest.mark.parametrize("name", SERVICES)
def test_full_queue_is_divided_by_weight(name: str) -> None:
    sim = Simulation(seed=1)
    call = SERVICES[name](sim, queue_limit=8, discipline=Fair("client", {"gold": 3}))
    Workload(sim, "flood", timestamps([0] * 20), call)
    Workload(sim, "gold", timestamps([0.5] * 20), call)
    sim.run()
    sim.check_invariants()
    ended = sim.recording.frame("request.finished")
    assert sorted(ended.filter(outcome="ok")["client"]) == ["flood"] * (1 + 2) + ["gold"] * 6
    assert len(ended.filter(outcome="rejected")) == 31


def test_full_queue_displaces_the_newest_of_the_least_urgent_and_counts_no_leavers() -> None:
    sim = Simulation(seed=1)
    db = Backend(sim, "db", service_time=1, queue_limit=3, discipline=Fair("client"))

    def send(client: str, at: float, priority: int = 0) -> Generator[Any, Any, str]:
        yield at
        return (yield from request(sim, client, lambda: db.request(priority=priority)))

    plan: list[Any] = [
        ("a", 0),
        ("a", 0),
        ("a", 0),
        ("b", 0, 1),
        ("a", 0.1),
        ("b", 0.2),
        ("c", 0.4),
    ]
    sent = [sim.process(send(*each)) for each in [*plan, ("d", 0.5)]]
    sim.call_at(0.3, sent[1].interrupt)
    sent[1].defused = True
    sim.run()
    assert [each.value for each in sent[2:]] == [
        "ok",
        "rejected",
        "rejected",
        "ok",
        "ok",
        "rejected",
    ]


def two_tenants(seed: int = 1, discipline: Any = None, rate: float = 2) -> Simulation:
    sim = Simulation(seed)
    db = Backend(sim, "db", service_time=1, discipline=discipline)
    for name in ("gold", "free"):
        Workload(
            sim,
            name,
            timestamps([n / rate for n in range(1, 13)]),
            db.request,
            attributes={"tenant": name},
        )
    return sim


@pytest.mark.parametrize("rate", [0.2, 2])
@pytest.mark.parametrize(
    ("discipline", "kinds"),
    [
        (Fair(weights={"gold": 3}), []),
        (Fair("client", {"free": 3}), []),
        (Fair("tennant", {"gold": 3}), ["unknown_attribute"]),
        (DeadlineAware(order=Fair(weights={"glod": 3})), ["unknown_tenant"]),
    ],
    ids=repr,
)
def test_name_that_matches_no_work_gets_a_caution(
    discipline: Any, kinds: list[str], rate: float
) -> None:
    sim = two_tenants(discipline=discipline, rate=rate)
    sim.run(until=10)
    assert [caution.kind for caution in sim.recording.facts.cautions] == kinds


@pytest.mark.parametrize(
    "options", [{"by": ""}, {"by": len}, {"weights": {1: 2}}, {"weights": {"a": 0}}, {"weights": 3}]
)
def test_invalid_arguments_are_refused(options: dict[str, Any]) -> None:
    with pytest.raises((TypeError, ValueError), match=next(iter(options))):
        Fair(**options)


def test_one_object_is_a_setting_for_many_runs() -> None:
    weights = {"gold": 3.0}
    fair = Fair("tenant", weights)
    weights["gold"] = 0.1
    results = lab.sweep(
        two_tenants, vary={"discipline": [Fair(), fair]}, seeds=1, until=30, workers=1
    )
    names = ["Fair(by='tenant')", "Fair(by='tenant', weights={'gold': 3.0})"]
    assert results.frame["discipline"].to_list() == names
    run = lab.run(two_tenants, overrides={"discipline": fair}, until=10)
    assert lab.run(run).digest == run.digest
    assert len(run.frame("request.finished").filter(client="gold")) in {6, 7}
    # The model is self-contained, so its unfinished work was followed to the end.
    assert lab.percentiles(run, stream="gold").frame["p99"].item() > 10
