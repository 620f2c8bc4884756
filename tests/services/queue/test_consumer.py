"""Message consumers: handling, acknowledgement, crashes and stops."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Any

import polars as pl
import pytest
import simpy
from hypothesis import given, strategies as st

from foundation_lab.errors import BackendError, QueueFull, ServiceDown, ServiceError, TimedOut
from foundation_lab.services import (
    Backend,
    Broker,
    Child,
    Consumer,
    Health,
    Queue,
    Supervisor,
    Timeout,
    exponential_backoff,
)
from foundation_lab.simulation.engine import Simulation
from foundation_lab.workloads.workload import request
from tests.sizes import examples

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Sequence

    from foundation_lab.services import QueueMessage


def work(seconds: float) -> Callable[[QueueMessage], float]:
    """Return a handler that takes `seconds`."""

    def handle(_message: QueueMessage) -> Generator[Any, Any, None]:
        yield seconds

    return handle  # type: ignore[return-value]


def offer(queue: Queue, *bodies: Any, **options: Any) -> None:
    for body in bodies:
        queue.offer(body, **options)


def times(sim: Simulation, event: Any, *columns: str) -> list[tuple[Any, ...]]:
    return sim.recording.frame(event).select("time", *columns).rows()


# -- handling ----------------------------------------------------------------------------------


def test_handled_messages_are_acknowledged() -> None:
    sim = Simulation(seed=1)
    queue = Queue(sim, "jobs")
    Consumer(sim, "worker", queue, work(2))
    offer(queue, "a", "b")
    sim.run_to_completion()
    assert times(sim, Queue.Acknowledged, "message_id", "consumer") == [
        (2.0, "jobs-1", "worker"),
        (4.0, "jobs-2", "worker"),
    ]
    sim.check_invariants()


def test_competing_consumers_handle_messages_up_to_their_concurrency() -> None:
    sim = Simulation(seed=2)
    queue = Queue(sim, "jobs")
    Consumer(sim, "one", queue, work(2), concurrency=2)
    Consumer(sim, "two", queue, work(3))
    offer(queue, *range(5))
    sim.run()
    done = times(sim, Queue.Acknowledged, "consumer")
    assert done == [(2.0, "one"), (2.0, "one"), (3.0, "two"), (4.0, "one"), (4.0, "one")]


def test_handler_can_return_none_or_an_event() -> None:
    sim = Simulation(seed=3)
    queue = Queue(sim, "jobs")
    Consumer(sim, "worker", queue, lambda m: sim.timeout(3) if m.body else None)
    offer(queue, 0, 1)
    sim.run()
    assert [time for time, *_ in times(sim, Queue.Acknowledged)] == [0.0, 3.0]


def test_prefetched_messages_are_unavailable_to_other_consumers() -> None:
    sim = Simulation(seed=4)
    queue = Queue(sim, "jobs")
    slow = Consumer(sim, "slow", queue, work(10), prefetch=3)
    Consumer(sim, "fast", queue, work(1))
    offer(queue, *range(4))
    sim.run(until=5)
    assert (slow.holding, slow.handling) == (3, 1)
    assert slow.metrics() == {"holding": 3, "handling": 1}
    sim.run()
    done = [
        time for time, consumer in times(sim, Queue.Acknowledged, "consumer") if consumer == "slow"
    ]
    assert done == [10.0, 20.0, 30.0]
    sim.check_invariants()


def test_visibility_timeout_includes_the_time_in_the_prefetch_buffer() -> None:
    sim = Simulation(seed=5)
    queue = Queue(sim, "jobs", visibility_timeout=15)
    Consumer(sim, "slow", queue, work(10), prefetch=2)
    offer(queue, "a", "b")
    sim.run(until=100)
    assert len(times(sim, Queue.Late)) == 1
    assert queue.acknowledged == 2


def test_failed_message_is_redelivered_unless_reject_on_matches_the_error() -> None:
    sim = Simulation(seed=6)
    bin_ = Queue(sim, "bin")
    queue = Queue(sim, "jobs", dead_letters=bin_, max_deliveries=3)

    def handle(message: QueueMessage) -> None:
        if message.body == "broken":
            raise BackendError
        if message.body == "slow":
            raise TimedOut

    Consumer(sim, "worker", queue, handle, reject_on=BackendError)
    offer(queue, "broken", "slow", "fine")
    sim.run()
    rejected = times(sim, Queue.Rejected, "message_id", "reason", "requeue")
    assert [row[1:] for row in rejected] == [
        ("jobs-1", "BackendError", False),
        ("jobs-2", "TimedOut", True),
        ("jobs-2", "TimedOut", True),
        ("jobs-2", "TimedOut", True),
    ]
    letters = times(sim, Queue.DeadLettered, "message_id", "reason")
    assert [row[1:] for row in letters] == [("jobs-1", "rejected"), ("jobs-2", "delivery_limit")]
    assert queue.acknowledged == 1


def test_interrupted_handler_returns_its_message() -> None:
    sim = Simulation(seed=7)
    queue = Queue(sim, "jobs")
    handlers: list[Any] = []

    def handle(_message: QueueMessage) -> Generator[Any, Any, None]:
        handlers.append(sim.active_process)
        yield 5

    Consumer(sim, "worker", queue, handle, reject_on=Exception)
    offer(queue, "a")
    sim.call_at(2, lambda: [each.interrupt() for each in handlers])
    sim.run()
    assert times(sim, Queue.Rejected, "reason", "requeue") == [(2.0, "Interrupt", True)]
    assert times(sim, Queue.Acknowledged) == [(7.0,)]


def test_bug_in_a_handler_propagates() -> None:
    sim = Simulation(seed=8)
    queue = Queue(sim, "jobs")
    Consumer(sim, "worker", queue, lambda _: 1 / 0)
    offer(queue, "a")
    with pytest.raises(ZeroDivisionError):
        sim.run()


def test_handler_events_have_the_correlation_id_of_the_publisher() -> None:
    sim = Simulation(seed=9)
    queue = Queue(sim, "jobs")
    db = Backend(sim, "db", service_time=1)
    Consumer(sim, "worker", queue, lambda _: db.request(), concurrency=2)
    for name in ("one", "two", "three"):
        with sim.telemetry.context(correlation_id=name):
            sim.process(request(sim, name, lambda: queue.publish("a")))
    offer(queue, "without")
    sim.run()
    events = sim.recording.events
    served = events.filter(pl.col("event") == "foundation.backend.served")
    delivered = events.filter(pl.col("event") == "foundation.queue.delivered")
    assert set(served["correlation_id"]) == {"one", "two", "three", None}
    causes = dict(zip(served["correlation_id"], served["cause"], strict=True))
    sequences = dict(zip(delivered["correlation_id"], delivered["sequence"], strict=True))
    assert causes == sequences
    acknowledged = events.filter(pl.col("event") == "foundation.queue.acknowledged")
    assert acknowledged["cause"].to_list() == served["sequence"].to_list()


# -- crashes and stops -------------------------------------------------------------------------


@pytest.mark.parametrize(("bound", "again"), [(True, 2.0), (False, 10.0)])
def test_crash_returns_messages_at_once_or_after_the_visibility_timeout(
    *, bound: bool, again: float
) -> None:
    sim = Simulation(seed=10)
    queue = Queue(sim, "jobs", visibility_timeout=10)
    first = Consumer(sim, "first", queue, work(5), prefetch=2, connection_bound=bound)
    offer(queue, "a", "b")
    sim.call_at(1, lambda: Consumer(sim, "second", queue, work(1)))
    sim.call_at(2, first.kill)
    sim.run()
    assert times(sim, Queue.Redelivered, "message_id") == [(again, "jobs-1"), (again, "jobs-2")]
    assert [row[0] for row in times(sim, Queue.Acknowledged)] == [again + 1, again + 2]
    assert (first.holding, first.handling) == (0, 0)
    sim.check_invariants()


def test_messages_of_a_crashed_consumer_are_not_redelivered_to_it() -> None:
    sim = Simulation(seed=11)
    queue = Queue(sim, "jobs")
    consumer = Consumer(sim, "worker", queue, work(5), concurrency=3)
    offer(queue, "a")

    def crash() -> Generator[Any, Any, None]:
        yield 1
        consumer.kill()  # called from a process, so the workers end slightly later

    sim.process(crash())
    sim.run()
    assert (queue.waiting, queue.in_flight) == (1, 0)
    assert len(times(sim, Queue.Delivered)) == 1


def test_supervised_consumer_continues_after_its_restart() -> None:
    sim = Simulation(seed=12)
    queue = Queue(sim, "jobs")
    consumer = Consumer(sim, "worker", queue, work(3))
    Supervisor(sim, "root", [consumer], restart_delay=1)
    offer(queue, "a", "b")
    sim.call_at(2, consumer.kill)
    sim.run()
    assert [row[0] for row in times(sim, Queue.Acknowledged)] == [6.0, 9.0]
    assert consumer.up


def test_handler_that_restarts_its_consumer_does_not_reject_its_message() -> None:
    sim = Simulation(seed=13)
    queue = Queue(sim, "jobs")

    def handle(message: QueueMessage) -> Generator[Any, Any, None]:
        if message.deliveries == 1:
            consumer.kill()
            consumer.restart()
            yield 1
            raise BackendError
        yield 2

    consumer = Consumer(sim, "worker", queue, handle)
    offer(queue, "a")
    sim.run()
    assert times(sim, Queue.Delivered, "delivery") == [(0.0, 1), (0.0, 2)]
    assert times(sim, Queue.Acknowledged) == [(2.0,)]
    assert times(sim, Queue.Rejected) == []
    sim.check_invariants()


def test_stopping_consumer_completes_running_handlers_and_returns_prefetched_messages() -> None:
    sim = Simulation(seed=14)
    queue = Queue(sim, "jobs")
    consumer = Consumer(sim, "worker", queue, work(4), prefetch=3)
    root = Supervisor(sim, "root", [Child(consumer, shutdown=10)])
    offer(queue, "a", "b", "c", "d")
    sim.call_at(1, root.stop)
    sim.run()
    assert times(sim, Queue.Acknowledged) == [(4.0,)]
    assert times(sim, Consumer.Stopped, "service") == [(4.0, "worker"), (4.0, "root")]
    assert queue.waiting == 3
    sim.check_invariants()


def test_stopping_consumer_takes_no_further_messages() -> None:
    sim = Simulation(seed=21)
    queue = Queue(sim, "jobs")
    consumer = Consumer(sim, "worker", queue, lambda m: sim.sleep(m.body), concurrency=2)
    offer(queue, 2, 5, 1)
    sim.call_at(1, consumer.stop)
    sim.run()
    assert [time for time, *_ in times(sim, Queue.Acknowledged)] == [2.0, 5.0]
    assert queue.waiting == 1


def test_supervisor_kills_a_consumer_that_exceeds_its_shutdown_time() -> None:
    sim = Simulation(seed=15)
    queue = Queue(sim, "jobs")
    consumer = Consumer(sim, "worker", queue, work(40))
    root = Supervisor(sim, "root", [Child(consumer, shutdown=10)])
    offer(queue, "a")
    sim.call_at(1, root.stop)
    sim.run()
    assert times(sim, Supervisor.ChildTerminated, "forced", "duration") == [(11.0, True, 10.0)]
    assert (queue.waiting, queue.in_flight, sim.now) == (1, 0, 11)


def test_idle_consumer_stops_at_once() -> None:
    sim = Simulation(seed=16)
    queue = Queue(sim, "jobs")
    consumer = Consumer(sim, "worker", queue, work(1), concurrency=2)
    sim.run()
    consumer.stop()
    assert not consumer.up
    offer(queue, "a")
    sim.run()
    assert queue.waiting == 1
    consumer.restart()
    sim.run()
    assert queue.acknowledged == 1


def test_consumer_waits_for_a_stopped_queue() -> None:
    sim = Simulation(seed=17)
    queue = Queue(sim, "jobs")
    consumer = Consumer(sim, "worker", queue, work(3), concurrency=2)
    offer(queue, "a")
    sim.call_at(1, queue.kill)
    sim.call_at(2, lambda: seen.append(consumer.health()))
    sim.call_at(9, queue.restart)
    seen: list[Health] = []
    sim.run()
    assert seen == [Health.DEGRADED]
    assert len(times(sim, Queue.Late)) == 1
    assert times(sim, Queue.Acknowledged) == [(12.0,)]
    sim.check_invariants()


def test_prefetch_below_the_concurrency_is_rejected() -> None:
    sim = Simulation(seed=18)
    queue = Queue(sim, "jobs")
    with pytest.raises(ValueError, match=r"prefetch=1.* concurrency=2"):
        Consumer(sim, "worker", queue, work(1), concurrency=2, prefetch=1)


def test_timeout_of_a_handler_returns_the_message() -> None:
    sim = Simulation(seed=19)
    queue = Queue(sim, "jobs", max_deliveries=2, retry_delay=1)
    limit = Timeout(sim, "limit", 2)
    Consumer(sim, "worker", queue, lambda m: limit.call(lambda: work(5)(m)))
    offer(queue, "a")
    sim.run()
    assert times(sim, Queue.Rejected, "reason") == [(2.0, "TimedOut"), (5.0, "TimedOut")]
    assert queue.dropped == 1


def test_stop_time_is_added_after_the_remaining_work() -> None:
    sim = Simulation(seed=22)
    broker = Broker(sim, "broker")
    queue = broker.queue("jobs")
    consumer = Consumer(sim, "worker", queue, work(3))
    broker.stop_time, queue.stop_time, consumer.stop_time = 1, 2, 4
    offer(queue, "a")
    sim.call_at(1, broker.stop)
    sim.call_at(1, consumer.stop)
    sim.run()
    ends = times(sim, Queue.Stopped, "service")
    assert ends == [(5.0, "jobs"), (6.0, "broker"), (7.0, "worker")]
    assert [s.health() for s in (queue, broker, consumer)] == [Health.UNHEALTHY] * 3


def test_crash_during_a_stop_counts_as_a_kill() -> None:
    sim = Simulation(seed=23)
    queue = Queue(sim, "jobs")
    consumer = Consumer(sim, "worker", queue, work(9))
    offer(queue, "a")
    sim.call_at(1, consumer.stop)
    sim.call_at(2, consumer.kill)
    sim.call_at(3, consumer.restart)
    sim.run()
    assert times(sim, Queue.Stopped, "reason") == [(2.0, "killed")]
    assert times(sim, Queue.Acknowledged) == [(12.0,)]
    assert not consumer.stopping


def test_invariants_detect_wrong_message_counts() -> None:
    sim = Simulation(seed=24)
    queue = Queue(sim, "jobs")
    consumer = Consumer(sim, "worker", queue, work(9))
    sim.run()
    queue.deliveries.acknowledged += 1
    assert queue.violations() == ["0 published, 1 ended, 0 kept"]
    assert queue.metrics() == {"waiting": 0, "delayed": 0, "in_flight": 0}
    consumer.prefetch = -1
    assert consumer.violations() == ["0 handled of 0 held, -1 may be"]


# -- random actions ----------------------------------------------------------------------------

ACTIONS = st.tuples(
    st.integers(0, 40),
    st.sampled_from(
        ["publish"] * 6
        + ["kill queue", "restart queue", "stop queue"]
        + ["kill one", "restart one", "stop two", "restart two"]
        + ["pause", "resume", "interrupt", "redrive"]
    ),
    st.sampled_from([None, "a", "b"]),
    st.integers(0, 2),
)


def run(  # noqa: C901  (an operator who does all kinds of things)
    actions: Sequence[tuple[int, str, str | None, int]], options: dict[str, Any], *, bound: bool
) -> Simulation:
    """Run two consumers and their publishers under the given actions."""
    sim = Simulation(seed=20)
    bin_ = Queue(sim, "bin", capacity=3)
    queue = Queue(sim, "jobs", dead_letters=bin_, **options)
    luck = sim.stream("test.luck")
    handled: dict[str, int] = {}

    def handle(message: QueueMessage) -> Generator[Any, Any, None]:
        if message.key is not None:
            handled[message.key] = handled.get(message.key, 0) + 1
        yield luck.randrange(5)
        if luck.random() < 0.3:
            raise BackendError

    consumers = {
        "one": Consumer(sim, "one", queue, handle, prefetch=3, connection_bound=bound),
        "two": Consumer(
            sim, "two", queue, handle, concurrency=2, reject_on=lambda _: luck.random() < 0.3
        ),
    }
    services: dict[str, Any] = {"queue": queue, **consumers}
    publishers = []

    def publisher(key: str | None, number: int) -> Generator[Any, Any, None]:
        try:
            yield from queue.publish(number, key=key, importance=number, delay=number)
        except (QueueFull, ServiceDown, simpy.Interrupt):
            return

    def act(action: str, key: str | None, number: int) -> None:
        verb, _, name = action.partition(" ")
        if verb == "publish":
            publishers.append(sim.process(publisher(key, number)))
        elif verb == "interrupt":
            living = [p for p in publishers if p.is_alive]
            if living:
                living[0].interrupt()
        elif verb == "redrive":
            with suppress(ValueError):  # one redrive is running already
                bin_.redrive(rate=number or None)
        elif verb in {"pause", "resume"}:
            getattr(queue, verb)()
        elif verb != "restart" or not services[name].up:
            getattr(services[name], verb)()

    for time, *what in actions:
        sim.call_at(time, lambda what=what: act(*what))  # type: ignore[misc]
    for time in range(60):
        sim.call_at(time, sim.check_invariants)
    sim.run(until=60)
    for service in services.values():
        if not service.up:
            service.restart()
    queue.resume()
    sim.run(until=2000)
    sim.check_invariants()
    return sim


@examples(120)
@given(
    actions=st.lists(ACTIONS, max_size=40),
    options=st.fixed_dictionaries(
        {
            "capacity": st.sampled_from([None, 1, 3]),
            "overflow": st.sampled_from(["reject", "block", "drop_oldest"]),
            "visibility_timeout": st.sampled_from([2, 3, 30]),
            "max_deliveries": st.sampled_from([1, 3, 8]),
            "retry_delay": st.sampled_from([0, 2, exponential_backoff(1, cap=5)]),
            "ttl": st.sampled_from([None, 4]),
            "durable": st.booleans(),
        }
    ),
    bound=st.booleans(),
)
def test_every_message_ends_exactly_once(
    actions: list[tuple[int, str, str | None, int]], options: dict[str, Any], *, bound: bool
) -> None:
    sim = run(actions, options, bound=bound)
    queue: Any = sim.components["queue", "jobs"]
    assert queue.depth == 0
    published = sim.recording.frame(Queue.Published).filter(pl.col("service_id") == "jobs")
    ends = [
        message_id
        for cls in (Queue.Acknowledged, Queue.DeadLettered, Queue.Dropped)
        for service_id, message_id in sim.recording.frame(cls)
        .select("service_id", "message_id")
        .rows()
        if service_id == "jobs"
    ]
    assert sorted(ends) == sorted(published["message_id"])
    delivered = sim.recording.frame(Queue.Delivered)
    assert delivered["delivery"].max() in range(1, options["max_deliveries"] + 1) or not len(
        delivered
    )


def test_same_seed_gives_the_same_recording() -> None:
    actions = [(t, "publish", "ab"[t % 2], t % 3) for t in range(30)] + [
        (7, "kill queue", None, 0),
        (9, "restart queue", None, 0),
        (12, "kill one", None, 0),
    ]
    options = {"visibility_timeout": 3, "max_deliveries": 4}
    first, second = (run(actions, options, bound=True).recording.digest for _ in range(2))
    assert first == second


def failing_until(sim: Simulation, end: float, done: list[Any]) -> Callable[[QueueMessage], None]:
    def handle(message: QueueMessage) -> None:
        if sim.now < end:
            raise ServiceDown("down")
        done.append(message.body)

    return handle


@pytest.mark.parametrize("max_deliveries", [None, 10**9])
@pytest.mark.parametrize("concurrency", [1, 3])
def test_handler_that_fails_at_once_lets_time_pass(
    sim: Simulation, concurrency: int, max_deliveries: int | None
) -> None:
    jobs, done = Queue(sim, "jobs", max_deliveries=max_deliveries), []
    Consumer(sim, "worker", jobs, failing_until(sim, 60, done), concurrency=concurrency)
    for body in range(50):
        jobs.offer(body)
    sim.run(until=61.5)
    assert sorted(done) == list(range(50))
    assert sim.recording.counts["foundation.queue.delivered"] < 50 + 170 * concurrency


def test_limited_deliveries_are_used_up_without_a_pause(sim: Simulation) -> None:
    jobs = Queue(sim, "jobs", max_deliveries=150)
    Consumer(sim, "worker", jobs, failing_until(sim, 60, []))
    jobs.offer("a")
    sim.run(until=1)
    assert sim.recording.frame(Queue.Dropped).select("time", "deliveries").rows() == [(0, 150)]


@pytest.mark.parametrize(
    ("killed_by", "visibility_timeout", "end"),
    [("handler", 30, 11), ("event", 30, 31), ("event", None, 11)],
)
def test_consumer_that_is_killed_in_its_own_process_does_not_finish_the_work(
    sim: Simulation, killed_by: str, visibility_timeout: float | None, end: float
) -> None:
    jobs, done = Queue(sim, "jobs", visibility_timeout=visibility_timeout), []

    def handle(_message: QueueMessage) -> Generator[Any, Any, None]:
        first.kill()
        yield 1
        done.append(sim.now)

    first = Consumer(sim, "first", jobs, handle)
    if killed_by == "event":
        sim.telemetry.attach("fault", Queue.Delivered, lambda _: first.kill())
    jobs.offer("a")
    sim.call_at(10, lambda: Consumer(sim, "second", jobs, handle))
    sim.run(until=60)
    assert done == [end]


def test_message_of_an_abandoned_publisher_keeps_its_room(sim: Simulation) -> None:
    jobs = Queue(sim, "jobs", capacity=1, overflow="block")
    limit = Timeout(sim, "limit", seconds=1, unfinished_work="ghost")
    Consumer(sim, "worker", jobs, work(5))

    def publish() -> Generator[Any, Any, None]:
        with suppress(TimedOut):
            yield from limit.call(lambda: jobs.publish("a"))

    for _ in range(4):
        sim.process(publish())
    sim.run(until=6)
    assert (jobs.published, jobs.waiting) == (3, 1)


def test_consumer_backs_off_if_the_retry_delay_is_too_short_for_time_to_pass():
    sim = Simulation(seed=1)
    jobs = Queue(sim, "jobs", retry_delay=1e-13, max_deliveries=2000)

    def fail(_message):
        raise ServiceError

    Consumer(sim, "worker", jobs, fail)
    jobs.offer("a")
    sim.run(until=5)
    assert 100 < sim.recording.counts["foundation.queue.delivered"] < 200
