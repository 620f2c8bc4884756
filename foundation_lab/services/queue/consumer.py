"""The consumer: receives messages from a queue and acknowledges or rejects them."""

from __future__ import annotations

import math
from collections import Counter
from functools import partial
from itertools import count
from types import GeneratorType
from typing import TYPE_CHECKING, Any, ClassVar, Final

from foundation_lab.errors import ServiceDown
from foundation_lab.services.policy import Classifier, classifier
from foundation_lab.services.queue.message import begin_on_behalf, end_on_behalf
from foundation_lab.services.service import Health, Service
from foundation_lab.simulation.arguments import a_function, with_method
from foundation_lab.simulation.calls.invocation import error_name, waiting_for
from foundation_lab.simulation.checks.foreign import warn_if_foreign
from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.simulation.kernel.waiting import Changes
from foundation_lab.simulation.open_work import OpenItem, stating
from foundation_lab.simulation.resources.slots import Slots
from foundation_lab.simulation.resources.usage_log import Span
from foundation_lab.telemetry import events
from foundation_lab.telemetry.resource_facts import BUFFERED, HOLDING
from foundation_lab.units.instants import passed
from foundation_lab.units.quantities import Many, ManyOrZero, Seconds, converts_arguments

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Hashable, Mapping

    from foundation_lab.services.queue.message import Delivery, QueueMessage
    from foundation_lab.services.queue.queue import Queue
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.kernel.process import Process

MAX_REPEATS: Final = 100
"""Number of times that a consumer handles a message at one instant before it starts to back off."""
MAX_LIMITED_DELIVERIES: Final = 1000
"""Largest `max_deliveries` that is left to end such a loop by itself."""
MIN_PAUSE: Final = 0.01
MAX_PAUSE: Final = 1.0


def _message_in_hand(variables: Mapping[str, Any]) -> OpenItem | None:
    consumer = variables["self"]
    if (delivery := consumer._held.get(variables["worker"])) is None:
        return None
    return OpenItem("messages", consumer.queue.name, delivery.message.published_at)


class Consumer(Service):
    """A queue consumer. Multiple consumers on the same queue compete for its messages.

    The handler runs in one of the consumer's processes. Its events carry the publisher's
    correlation id and have the delivery as their cause. If the handler fails or is interrupted, the
    message is requeued. Any other exception is treated as a bug and propagates.

    A handler that fails immediately would receive the same message endlessly, without time
    advancing. To prevent this, after 100 such failures on one message, the consumer pauses after
    each immediate failure. The pause equals the time since the failures began, but is at least
    10 ms and at most 1 s. Other consumers can take the message meanwhile. There are no pauses if
    the queue has a `retry_delay` above a nanosecond, or if `max_deliveries` is 1000 or less.
    Handlers typically fail immediately during an outage, or behind an open circuit breaker.

    - The visibility timeout also runs for prefetched messages.
    - A graceful stop finishes the messages being handled and requeues the rest. Under a supervisor,
      it must complete within the child's `shutdown` time.
    - While its queue is down, the consumer waits.
    - A handler that takes down its own consumer is interrupted at its next wait.
    - An event handler may crash the consumer just as it fetches a queued message. The message is
      then requeued when its visibility timeout expires. Without such a timeout, it is requeued
      immediately if `connection_bound` is true.

    Args:
        sim: The simulation.
        name: Name of the consumer, which also appears in the queue's events.
        queue: The queue to receive messages from.
        handler: Function called with each `QueueMessage`. Returns a generator, an event or a plain
            value.
        concurrency: Maximum number of messages handled concurrently. With 0, the consumer takes no
            messages until it is scaled up.
        prefetch: Maximum number of unacknowledged messages that the consumer holds, including those
            waiting for the handler. Defaults to `concurrency`. When the consumer is scaled, it
            changes in proportion. With a `concurrency` of 0, give the number for one worker.
        reject_on: Handler errors that cause a message to be dead-lettered instead of redelivered.
            In Python, pass exception types or a predicate that takes the exception.
        connection_bound: Whether a consumer crash requeues its messages immediately, as when a
            RabbitMQ connection closes. Otherwise, they are requeued when the visibility timeout
            expires, as in Amazon SQS.
        grace_period: Seconds that a handler has to finish after its worker is removed by scaling
            down. It is then interrupted, and its message is requeued as after a crash. Unlimited by
            default; Kubernetes allows 30.

    Examples:
        >>> from foundation_lab import Consumer, Queue, Simulation
        >>> sim = Simulation(seed=1)
        >>> jobs = Queue(sim, "jobs")
        >>> worker = Consumer(sim, "worker", jobs, lambda message: sim.sleep(1), concurrency=2)
        >>> messages = [jobs.offer(body) for body in "abc"]
        >>> sim.run(until=10)
        >>> sim.recording.frame(Queue.Acknowledged)["time"].to_list()
        [1.0, 1.0, 2.0]
    """

    kind: ClassVar[str] = "consumer"
    Resized = events.consumer.Resized

    @converts_arguments
    def __init__(
        self,
        sim: Simulation,
        name: str,
        queue: Queue,
        handler: Callable[[QueueMessage], Any],
        *,
        concurrency: ManyOrZero = 1,
        prefetch: Many | None = None,
        reject_on: Classifier = (),
        connection_bound: bool = True,
        grace_period: Seconds | None = None,
    ) -> None:
        warn_if_foreign(sim, queue)
        if prefetch is not None and prefetch < concurrency:
            raise ValueError(f"prefetch={prefetch!r} must be at least concurrency={concurrency!r}.")
        self._prefetch_ratio = (1, 1) if prefetch is None else (prefetch, max(concurrency, 1))
        self.prefetch = self._prefetch_for(concurrency)
        self.queue = with_method("queue", queue, "offer", "Pass the Queue object to consume from.")
        self.handler = a_function("handler", handler, "Pass a function that takes a message.")
        self.connection_bound = connection_bound
        self.grace_period = grace_period
        self._is_final = classifier("reject_on", reject_on)
        self._handler_slots = _new_slots(sim, name, concurrency)
        self._workers: dict[Process, None] = {}
        self._receiving: set[Process] = set()  # the workers that a resize has not retired
        self._held: dict[Process, Delivery] = {}
        self._handled: dict[Process, None] = {}
        self._deadlines: dict[Process, Timer] = {}  # of removed workers in their grace period
        self._changes = Changes(sim)
        self._backoff = _LoopBackoff()
        self._usage = queue._store.usage
        super().__init__(sim, name)
        queue._consumers.append(self)
        self._start_workers()

    @property
    def concurrency(self) -> int:
        """Maximum number of messages handled at the same time."""
        return self._handler_slots.capacity

    @property
    def holding(self) -> int:
        """Number of messages held, including those that wait for the handler."""
        return len(self._held)

    @property
    def handling(self) -> int:
        """Number of messages being handled."""
        return len(self._handled)

    @converts_arguments
    def resize(self, concurrency: ManyOrZero) -> None:
        """Change the concurrency, to 0 or more.

        New slots take messages immediately. After shrinking, running handlers finish and
        acknowledge, and no other starts until fewer than `concurrency` are left. A consumer that is
        down or stopping has the new size when it restarts.

        With a `grace_period`, shrinking removes idle workers first, and then those whose handlers
        started last. These are interrupted when the period ends, even if the consumer has grown
        again, as a terminating pod is.

        `prefetch` keeps its original ratio to the concurrency, rounded up: 8 for 2 slots becomes 20
        for 5 slots, and 0 for none. Shrinking returns all prefetched messages to their places in
        the queue, because behind fewer slots they could outlast their visibility timeout. Those
        deliveries do not count towards `max_deliveries`, but the queue's `ttl` applies again.

        Raises:
            ValueError: `concurrency` is not a whole number from 0 to a million.

        Examples:
            >>> from foundation_lab import Consumer, Queue, Simulation
            >>> jobs = Queue(sim := Simulation(seed=1), "jobs")
            >>> worker = Consumer(sim, "worker", jobs, lambda message: sim.sleep(2), prefetch=3)
            >>> messages = [jobs.offer(body) for body in "abc"]
            >>> sim.run(until=1)
            >>> worker.resize(0)
            >>> sim.run(until=10)
            >>> jobs.acknowledged, jobs.waiting, worker.holding
            (1, 2, 0)
        """
        before = self.concurrency
        if concurrency == before:
            return
        self.prefetch = self._prefetch_for(concurrency)
        prefetched = self._retire_workers() if concurrency < before else []
        self._handler_slots.resize(concurrency)
        self._start_grace_periods()
        self._fill_up()
        self._emit(events.consumer.Resized(self.name, before, concurrency))
        if prefetched:
            self.queue.deliveries.revoke(prefetched)

    def health(self) -> Health:
        """Return unhealthy when the consumer is down, degraded when its queue is down."""
        if not self.up:
            return Health.UNHEALTHY
        return Health.HEALTHY if self.queue.up else Health.DEGRADED

    def metrics(self) -> dict[str, float]:
        """Return the numbers that a health check reports."""
        return {"holding": self.holding, "handling": self.handling}

    def violations(self) -> list[str]:
        """Return a message for each invariant that does not hold."""
        broken = self._handler_slots.violations()
        is_shrinking = bool(self._held) and self._receiving.isdisjoint(self._held)
        if self.handling > self.holding or (self.holding > self.prefetch and not is_shrinking):
            broken.append(f"{self.handling} handled of {self.holding} held, {self.prefetch} may be")
        return broken

    def wind_down(self) -> Generator[Any, Any, object] | None:
        """Receive no more messages, return those not yet handled, and finish the others."""
        idle = [worker for worker in self._workers if worker not in self._handled]
        self._stop_workers(idle, give_back=True)
        what = f"consumer {self.name} to finish its messages"
        finished = self._changes.until(lambda: not self._handled, what)
        return self._stop_after(finished) if self._handled else super().wind_down()

    def on_exit(self, reason: str) -> None:  # noqa: ARG002  (same for all reasons)
        """Stop handling messages.

        They return to the queue at once, or when their visibility timeout expires; see
        `connection_bound`.
        """
        self._log_slots()
        self._stop_workers(list(self._workers), give_back=self.connection_bound)

    def on_restart(self) -> None:
        """Start to receive messages again."""
        self._handler_slots = _new_slots(self.sim, self.name, self.concurrency)
        self._start_workers()

    # -- private -------------------------------------------------------------------------------

    def _prefetch_for(self, concurrency: int) -> int:
        messages, slots = self._prefetch_ratio
        return math.ceil(concurrency * messages / slots)

    def _open_spans(self) -> list[Span]:
        return [span for worker in self._held for span in self._spans_of(worker, math.inf)]

    def _buffered_since(self) -> list[float]:
        """Return when each prefetched message that still waits for the handler became available."""
        buffered = (each for worker, each in self._held.items() if worker not in self._handled)
        return [min(each.message.available_at, each.since) for each in buffered]

    def _spans_of(self, worker: Process, end: float) -> list[Span]:
        """Return the spans of the message that a worker holds, if it holds one."""
        if worker not in self._held:
            return []
        phases = [HOLDING] if worker in self._handled else [HOLDING, BUFFERED]
        return [(phase, self._held[worker].since, end) for phase in phases]

    def _start_workers(self) -> None:
        # Later workers must not inherit the node or the request of whoever resizes the consumer.
        self._context = self.sim.telemetry.running.context
        self._numbers = count(1)
        self._fill_up()

    def _fill_up(self) -> None:
        """Start a worker process for each further message that the consumer may hold."""
        self._log_slots()
        if not self.up or self.stopping:
            return
        for _ in range(self.prefetch - len(self._workers)):
            name = self.name if self.prefetch == 1 else f"{self.name}-{next(self._numbers)}"
            worker = self.sim.process(self._work(), name=name, daemon=True)
            worker.context = self._context
            self._workers[worker] = None
            self._receiving.add(worker)

    def _log_slots(self) -> None:
        """Update the capacity behind the utilisation.

        A removed slot counts until it is free. The slots of a consumer that is down are idle, and
        if no consumer can work, the log takes that for an outage.
        """
        slots = {each: max(each.concurrency, each.handling) for each in self.queue._consumers}
        can_work = any(each.up and number for each, number in slots.items())
        self._usage.resize(sum(slots.values()) if can_work else 0)
        if not self.concurrency:
            self._usage.scale_to_zero()

    def _retire_workers(self) -> list[Delivery]:
        """Let no present worker take another message; return those that wait for a slot.

        Nobody knows which handlers will finish first, so all workers retire, and each is replaced
        if there is room when it leaves. This also keeps checks of the size out of their loop.
        """
        self._receiving.clear()
        prefetched = {
            worker: delivery
            for worker, delivery in self._held.items()
            if worker in self._workers and worker not in self._handled
        }
        idle = [worker for worker in self._workers if worker in self.queue.deliveries.receivers]
        self._stop_workers([*idle, *prefetched], give_back=False)
        return list(prefetched.values())

    def _start_grace_periods(self) -> None:
        """Set a deadline for each handler beyond the concurrency."""
        if self.grace_period is None:
            return
        end = self.sim.now + self.grace_period
        staying = [worker for worker in self._handled if worker not in self._deadlines]
        for worker in staying[self.concurrency :]:
            # Last in its instant, so that a handler that finishes just then succeeds.
            self._deadlines[worker] = Timer(self.sim, end, partial(self._kill, worker), last=True)

    def _kill(self, worker: Process) -> None:
        self._stop_workers([worker], give_back=self.connection_bound)
        self._fill_up()

    def _cancel_deadline(self, worker: Process) -> None:
        if (deadline := self._deadlines.pop(worker, None)) is not None:
            deadline.cancel()

    def _stop_workers(self, workers: list[Process], *, give_back: bool) -> None:
        """End worker processes, each at its next ``yield`` at the latest."""
        for worker in workers:  # all at once, since ending one can run event handlers
            del self._workers[worker]
            self._receiving.discard(worker)
            self._cancel_deadline(worker)
        for worker in workers:
            self.queue.leave(worker)  # first, or it would receive a returned message
            for span in self._spans_of(worker, self.sim.now):
                self._usage.add(*span)
            if worker in self._held and worker not in self._handled:
                self._usage.revoke_grant()
            self._handled.pop(worker, None)
            if worker is self.sim.active_process:  # nothing can be thrown into a running process
                self.sim.call_in(0, partial(_end, worker))
            else:
                _end(worker)
        for worker in workers:
            delivery = self._held.pop(worker, None)
            if delivery is not None and give_back:
                delivery.give_back()

    @stating(_message_in_hand)
    def _work(self) -> Generator[Any, Any, None]:  # noqa: C901, PLR0912  (more generators would be slow)
        sim, slots, workers = self.sim, self._handler_slots, self._workers
        worker, telemetry = sim.running_process("a consumer"), sim.telemetry
        receiving = self._receiving
        try:
            while worker in receiving and self._winding_down is None:
                try:
                    delivery = yield from self.queue.receive(self.name)
                except ServiceDown:
                    yield from self.queue.back()
                    continue
                if worker not in receiving:
                    self._decline(worker, delivery)
                    break
                self._held[worker] = delivery
                if (waiter := slots.claim()) is not None:
                    yield from slots.wait(waiter)
                began, message = sim.now, delivery.message
                if began != delivery.since:
                    self._usage.add(BUFFERED, delivery.since, began, delivery.cause)
                self._handled[worker] = None
                before = begin_on_behalf(telemetry, message, delivery.cause)
                try:
                    steps = self.handler(message)
                    if steps.__class__ is not GeneratorType:
                        steps = waiting_for(steps, self.handler)
                    yield from steps
                except sim.endings as error:
                    if worker in workers:
                        delivery.nack(requeue=not self._is_final(error), reason=error_name(error))
                else:
                    if worker in workers:
                        delivery.queue.deliveries.acknowledge(delivery)
                finally:
                    end_on_behalf(telemetry, before)
                    slots.release()
                    if worker in workers:
                        del self._held[worker], self._handled[worker]
                    self._changes.notify()
                key = None if passed(began, sim.now) else self._loop_key(message)
                if key is None:
                    self._backoff.since = None
                elif pause := self._backoff.pause(key, sim.now):
                    yield sim.at(sim.now + pause)
        except _WorkerStopped:
            return
        if worker in workers and worker not in receiving:  # retired by a resize
            del workers[worker]
            self._cancel_deadline(worker)
            self._fill_up()

    def _decline(self, worker: Process, delivery: Delivery) -> None:
        """Deal with a message that reached a worker just as it was retired or stopped."""
        if worker in self._workers:
            self._usage.revoke_grant()
            self.queue.deliveries.revoke([delivery])
        elif delivery.timer is None and self.connection_bound:
            delivery.give_back()  # no visibility timeout would return it

    def _loop_key(self, message: QueueMessage) -> Hashable | None:
        """Return what identifies a handled message if it can return at once, again and again."""
        is_delayed = message.state == "delayed" and passed(self.sim.now, message.available_at)
        if message.state == "done" or is_delayed:
            return None
        limit = self.queue.max_deliveries
        return message.number if limit is None or limit > MAX_LIMITED_DELIVERIES else None


class _LoopBackoff:
    """Detects a message that keeps returning at one instant, and sets the pauses from then on.

    Attributes:
        since: Time of the first pause since the consumer last made progress.
    """

    def __init__(self) -> None:
        self.since: float | None = None
        self._detected = False
        self._instant = 0.0
        self._repeats: Counter[Hashable] = Counter()

    def pause(self, key: Hashable, now: float) -> float:
        """Return the seconds to pause after a message was handled in no time and may return."""
        if not self._detected:
            if passed(self._instant, now):
                self._instant = now
                self._repeats.clear()
            self._repeats[key] += 1
            if self._repeats[key] < MAX_REPEATS:
                return 0.0
            self._detected = True
        if self.since is None:
            self.since = now
        return min(max(now - self.since, MIN_PAUSE), MAX_PAUSE)


def _new_slots(sim: Simulation, name: str, concurrency: int) -> Slots:
    slots = Slots(sim, 1, f"a handler slot of consumer {name!r}")
    slots.resize(concurrency)  # unlike the constructor, this accepts 0
    return slots


def _end(worker: Process) -> None:
    if worker.is_alive:
        worker.defused = True
        worker.throw(_WorkerStopped())


class _WorkerStopped(BaseException):
    """Ends a worker process; a `BaseException`, so that handlers do not catch it as a failure."""
