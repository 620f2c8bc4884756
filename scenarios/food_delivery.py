"""A food delivery platform, in which services and agents work together.

Customers read menus and place orders. Three replicas behind a load balancer serve both. An order is
paid, with retries around a circuit breaker, and then waits in a queue. A dispatcher takes it from
there, and has six couriers bid for it over a network that loses messages.

Two things go wrong: most payments fail for a while, and later a courier's phone is off.

    lab.run("food_delivery", until="6m")
"""

from collections.abc import Generator
from typing import Any, TypeAlias

import foundation_lab as fl
from foundation_lab.agents import AgentRegistry, ContractNet, Network

Steps: TypeAlias = Generator[Any, Any, Any]

COURIERS = ("ana", "bo", "cy", "dee", "eli", "fay")


def food_delivery(
    seed: int = 1,
    *,
    dispatchers: int = 3,
    bid_deadline: float = 1.0,
    breaker: bool = True,
    faults_from: float = 120.0,
    fault_length: float = 40.0,
) -> fl.Simulation:
    """What do failing payments and a silent courier cost a food delivery platform?

    Args:
        seed: The seed of all random numbers.
        dispatchers: How many orders can be out for bids at once.
        bid_deadline: Seconds for which a dispatcher waits for missing bids.
        breaker: Whether a circuit breaker protects the payment provider.
        faults_from: The second at which payments begin to fail.
        fault_length: Seconds for which they fail. After as many again, the phone is off for one
            and a half times as long.
    """
    sim = fl.Simulation(seed=seed, name="food delivery")

    # The services: both kinds of request share the workers of the replicas.
    menu_db = fl.Backend(sim, "menu_db", concurrency=8, service_time=fl.lognormal("15ms", 0.5))
    payments = fl.Backend(sim, "payments", concurrency=10, service_time=fl.lognormal("200ms", 0.5))
    backoff = fl.exponential_backoff(0.2)
    retry = fl.Retry(
        sim, "pay_retry", max_attempts=3, backoff=backoff, jitter="full", attempt_timeout=1
    )
    pay_breaker = fl.CircuitBreaker(sim, "pay_breaker", failure_threshold=5, reset_timeout=10)
    jobs = fl.Queue(sim, "dispatch_jobs", max_deliveries=3, retry_delay=2)

    def pay() -> Steps:
        return pay_breaker.call(payments.request) if breaker else payments.request()

    def order(call: fl.ServerCall) -> Steps:
        yield from call.work("10ms")
        yield from retry.call(pay)
        yield from jobs.publish("order")

    def menu(call: fl.ServerCall) -> Steps:
        yield from call.work("5ms")
        yield from menu_db.request()

    replicas = [fl.Server(sim, f"api-{number}", workers=4) for number in range(3)]
    for replica in replicas:
        replica.endpoint(order)
        replica.endpoint(menu)
    api = fl.LoadBalancer(sim, "api", replicas)

    # The agents: the nearest courier that has answered gets the order.
    distances = sim.stream("distance")
    tenders = ContractNet(
        COURIERS, bid=lambda _courier, _task: distances.uniform(0.5, 5), deadline=bid_deadline
    )
    agents = AgentRegistry(sim, network=Network(sim, latency="30ms", loss=0.03))
    couriers = {name: agents.register(name, behaviour=tenders.handle) for name in COURIERS}
    hub = agents.register("hub", behaviour=tenders.handle)

    # Where they meet: if a tender fails, so does the job, and the queue delivers it again.
    def dispatch(job: Any) -> Steps:
        courier = yield from tenders.announce(hub, f"order-{job.message_id}")
        return courier

    fl.Consumer(sim, "dispatcher", jobs, dispatch, concurrency=dispatchers)

    # The customers, and what goes wrong.
    fl.Workload(sim, "orders", fl.poisson(rate=4), api.endpoint("order"))
    fl.Workload(sim, "menus", fl.poisson(rate=8), api.endpoint("menu"))
    payments_fail = fl.Window(start=faults_from, duration=fault_length)
    phone_is_off = fl.Window(start=faults_from + 2 * fault_length, duration=1.5 * fault_length)
    fl.inject(sim, payments, fl.ErrorRate(rate=0.7), when=payments_fail)
    fl.inject(sim, couriers["cy"], fl.Crash(), when=phone_is_off)
    return sim
