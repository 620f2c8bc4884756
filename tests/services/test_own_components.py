"""Budgets, algorithms and queue disciplines of the user, and the sizes of requests."""

import numpy as np
import pytest

from foundation_lab import (
    Algorithm,
    Backend,
    Hedge,
    LoadBalancer,
    ProcessorSharing,
    Ranked,
    Retry,
    RetryBudget,
    Simulation,
    Slots,
    Ticket,
    TimedOut,
    Workload,
    lab,
    poisson,
    request,
)
from foundation_lab.simulation.resources.disciplines import ticket_for


class Answering(RetryBudget):
    def __init__(self, answer):
        self.answer = answer

    def withdraw(self, now, stream, *, timed_out):
        return self.answer


class ShortestFirst(Ranked):
    def rank(self, ticket):
        return ticket.size


@pytest.mark.parametrize("policy", [Retry, Hedge])
@pytest.mark.parametrize(
    ("answer", "attempts"), [(True, 2), (0.0, 2), (False, 1), (np.False_, 1), (None, 1)]
)
def test_budget_needs_only_withdraw_which_may_answer_yes_or_no(policy, answer, attempts):
    sim = Simulation()
    db = Backend(sim, "db", service_time=1, concurrency=2, error_rate=1)
    options = {"delay": 0.5} if policy is Hedge else {}
    service = policy(sim, "db", max_attempts=2, budget=Answering(answer), **options)
    sim.process(request(sim, "web", lambda: service.call(db.request)))
    sim.run()
    assert sim.recording.frame(policy.BudgetExhausted)["budget"].to_list() == (
        ["Answering"] * (2 - attempts)
    )


def test_budget_without_the_other_methods_is_told_its_base_class():
    budget = type("Bare", (), {"withdraw": Answering.withdraw})()
    with pytest.raises(TypeError, match="RetryBudget"):
        Retry(Simulation(), "db", budget=budget)


class StaleBestOf(Algorithm):
    """Picks the least loaded of `k` hosts, by loads that it reads only every 40 s."""

    def __init__(self, k):
        self.k, self.loads, self.epoch = k, {}, None

    def pick(self, hosts, now, key, stream):
        if now // 40 != self.epoch:
            self.epoch, self.loads = now // 40, {host: host.active for host in hosts}
        return min(stream.sample(hosts, self.k), key=self.loads.get)


def test_algorithm_with_state_can_be_swept_and_stale_loads_favour_two_choices():
    def cluster(seed, k):
        sim = Simulation(seed=seed)
        hosts = [Backend(sim, f"host{number}", service_time=8) for number in range(10)]
        balancer = LoadBalancer(sim, "front", hosts, algorithm=StaleBestOf(k))
        Workload(sim, "web", poisson(1), balancer.request)
        return sim

    results = lab.sweep(cluster, {"k": [2, 10]}, seeds=3, until="15m", workers=0)
    best_of_two, best_of_all = results.summary("mean")["estimate"]
    assert best_of_two < best_of_all / 2


@pytest.mark.parametrize(
    ("algorithm", "message"),
    [
        (type("Own", (Algorithm,), {"pick": lambda *_: 0})(), r"Own\.pick returned 0.* return"),
        (type("Own", (Algorithm,), {})(), r"Own must implement pick\(self, hosts"),
        (type("Own", (Algorithm,), {}), r"is a class.* Own\(...\)"),
    ],
)
def test_mistake_in_an_algorithm_is_named(algorithm, message):
    sim = Simulation()
    hosts = [Backend(sim, "a", service_time=1)]
    with pytest.raises((TypeError, NotImplementedError), match=message):
        sim.run(sim.process(LoadBalancer(sim, "front", hosts, algorithm=algorithm).request()))


@pytest.mark.parametrize(
    ("members", "message"),
    [
        ({}, "Own must define a rank"),
        ({"rank": lambda *_: None}, "Own.rank returned None"),
        ({"rank": lambda *_: float("nan")}, "Own.rank returned nan"),
        ({"rank": lambda *_: (1, float("nan"))}, r"Own.rank returned \(1, nan\)"),
        ({"__init__": lambda _: None}, r"must call super\(\).__init__"),
    ],
)
def test_mistake_in_a_discipline_is_named(members, message):
    def queue_up():
        slots = Slots(Simulation(), 1, discipline=type("Own", (Ranked,), members)())
        return slots.claim(), slots.claim()

    with pytest.raises((TypeError, ValueError, NotImplementedError), match=message):
        queue_up()


@pytest.mark.parametrize("abandoned", ["dropped", "served"])
@pytest.mark.parametrize("kind", [Backend, ProcessorSharing])
def test_size_scales_the_service_time_and_reaches_the_discipline(kind, abandoned):
    sim = Simulation()
    options = {"concurrency": 1, "discipline": ShortestFirst(), "abandoned": abandoned}
    balancer = LoadBalancer(sim, "front", [kind(sim, "db", service_time=2, **options)])
    for size in (3, 5, None, 0):
        sim.process(balancer.request(size=size))
    sim.run()
    assert sim.recording.frame(Backend.Served)["time"].to_list() == [6, 6, 8, 18]


@pytest.mark.parametrize("size", [-1, float("nan"), "large"])
@pytest.mark.parametrize("kind", [Backend, ProcessorSharing])
def test_impossible_size_is_refused(kind, size):
    sim = Simulation()
    with pytest.raises(ValueError, match=r"size=.*Expected a finite number >= 0"):
        sim.run(sim.process(kind(sim, "db", service_time=1).request(size=size)))


def test_slots_take_a_ticket_when_acquired():
    sim, order = Simulation(), []
    slots = Slots(sim, 1, discipline=ShortestFirst())

    def job(size):
        yield from slots.acquire(ticket=Ticket(size=size))
        order.append(size)
        yield size
        slots.release()

    sim.run(sim.all_of([sim.process(job(size)) for size in (2, 3, 1)]))
    assert order == [2, 1, 3]


def test_ticket_without_a_size_is_that_of_a_request_of_the_usual_size():
    assert Ticket().size == ticket_for(0, None).size == ticket_for(0, 5).size == 1


class Noting(Answering):
    def withdraw(self, now, stream, *, timed_out):
        self.timed_out = timed_out
        return self.answer

    def succeeded(self, now, paid):
        self.paid = paid


@pytest.mark.parametrize("policy", [Retry, Hedge])
@pytest.mark.parametrize(
    ("error", "answer", "paid"), [(TimedOut("late"), True, 1), (ConnectionError(), 2.5, 2.5)]
)
def test_budget_learns_why_an_attempt_failed_and_what_the_next_one_paid(
    policy, error, answer, paid
):
    sim, budget, errors = Simulation(), Noting(answer), [error]

    def ask():
        yield 1
        if errors:
            raise errors.pop()

    options = {"delay": 5} if policy is Hedge else {}
    sim.run(sim.process(policy(sim, "db", max_attempts=2, budget=budget, **options).call(ask)))
    assert (budget.timed_out, budget.paid) == (isinstance(error, TimedOut), paid)


@pytest.mark.parametrize("policy", [Retry, Hedge])
def test_budget_may_refuse_the_first_attempt(policy):
    sim, budget = Simulation(), Answering(None)
    budget.admit = lambda *_: False
    service = policy(sim, "db", budget=budget, **({"delay": 5} if policy is Hedge else {}))
    assert (
        sim.run(sim.process(request(sim, "web", lambda: service.call(pytest.fail)))) == "rejected"
    )
    (event,) = sim.recording.frame(policy.BudgetExhausted).rows(named=True)
    assert event["attempt" if "attempt" in event else "attempts"] == 0
