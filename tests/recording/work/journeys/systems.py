"""Random systems of services, queues and agents that time each journey with their own stopwatch."""

import random
from dataclasses import dataclass

import foundation_lab as fl
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network

END = 40
MOST_DELIVERIES = 2
STEPS = (
    "call",
    "sleep",
    "retry",
    "timeout",
    "hedge",
    "vote",
    "unawaited_vote",
    "background",
    "tell",
)


@dataclass(eq=False)
class Stopwatch:
    """One journey, which has ended when none of its parts is open."""

    client: str
    start: float
    end: float = 0.0
    open_parts: int = 1
    has_failed: bool = False


class System:
    """Two clients, and up to three queues. A handler publishes only to later queues."""

    def __init__(self, seed):
        self.sim = sim = fl.Simulation(seed=seed)
        self.watches = []
        self._draw = draw = random.Random(seed)
        self._db = fl.Backend(sim, "db", service_time=fl.exponential(0.05), concurrency=3)
        flaky = fl.Backend(sim, "flaky", service_time=0.02, error_rate=0.3, concurrency=20)
        slow = fl.Backend(sim, "slow", service_time=fl.exponential(0.3), concurrency=50)
        retry = fl.Retry(sim, "again", max_attempts=2, backoff=fl.exponential_backoff(0.1))
        limit = fl.Timeout(sim, "limit", 0.2, unfinished_work="ghost")
        hedge = fl.Hedge(sim, "hedge", delay=0.1)
        self._plain_steps = {
            "call": self._db.request,
            "retry": lambda: retry.call(flaky.request),
            "timeout": lambda: self._tolerant(limit.call(slow.request)),
            "hedge": lambda: hedge.call(slow.request),
        }
        agents = AgentRegistry(sim, network=Network(sim, latency=0.01))
        self._panel = [agents.register(f"judge-{n}", think_time=0.02).name for n in range(3)]
        self._chair = Coordinator(sim, agents, wait_for_agents=True)
        self._desk = agents.register("desk")
        agents.register("clerk", behaviour=self._file)

        letters = draw.choice([None, fl.Queue(sim, "letters")])
        self._queues = [
            fl.Queue(
                sim,
                f"queue_{number}",
                max_deliveries=MOST_DELIVERIES,
                retry_delay=draw.choice([0, 0.5]),
                dead_letters=letters,
                visibility_timeout=None,
            )
            for number in range(draw.randint(1, 3))
        ]
        for number, queue in enumerate(self._queues):
            workers = draw.randint(1, 3)
            handler = self._handler(self._plan(number + 1))
            fl.Consumer(
                sim,
                f"worker_{number}",
                queue,
                handler,
                concurrency=workers,
                prefetch=workers + draw.randint(0, 2),
            )
        fl.Workload(sim, "web", fl.poisson(1.5), self._request("web", self._plan(0)))
        fl.ClosedLoop(sim, "app", call=self._request("app", self._plan(0)), users=2, think_time=1)
        sim.run(until=END)

    def _plan(self, first_queue):
        steps = self._draw.choices(STEPS, k=self._draw.randint(1, 3))
        steps += [queue for queue in self._queues[first_queue:] if self._draw.random() < 0.7]
        self._draw.shuffle(steps)
        return steps

    def _request(self, client, plan):
        def request():
            watch = Stopwatch(client, self.sim.now)
            self.watches.append(watch)
            try:
                yield from self._follow(plan, watch)
            except fl.ServiceError:
                self._close(watch, has_failed=True)
                raise
            self._close(watch)

        return request

    def _handler(self, plan):
        def handle(message):
            try:
                yield from self._follow(plan, message.body)
            except fl.ServiceError:
                if message.deliveries == MOST_DELIVERIES:
                    self._close(message.body, has_failed=True)
                raise
            self._close(message.body)

        return handle

    def _follow(self, plan, watch):
        for step in plan:
            if isinstance(step, fl.Queue):
                watch.open_parts += 1
                yield from step.publish(watch, delay=self._draw.choice([0, 0, 0.3]))
            elif step == "sleep":
                yield self.sim.timeout(self._draw.uniform(0, 0.2))
            elif step == "vote":
                yield from self._vote()
            elif step == "tell":
                watch.open_parts += 1
                self._desk.send("clerk", "note", self.watches.index(watch))
            elif step in {"unawaited_vote", "background"}:
                watch.open_parts += 1
                self.sim.process(self._in_background(step, watch))
            else:
                yield from self._plain_steps[step]()

    def _in_background(self, step, watch):
        yield self.sim.timeout(self._draw.uniform(0, 1))
        yield from self._db.request() if step == "background" else self._vote()
        self._close(watch)

    def _vote(self):
        vote = MajorityVote("Go?", ["yes", "no"], ballot=lambda agent: "yes")
        return self._chair.coordinate(self._panel, vote, timeout=100)

    def _file(self, agent, message):
        yield self.sim.timeout(self._draw.uniform(0, 0.1))
        self._close(self.watches[message.body])

    @staticmethod
    def _tolerant(call):
        try:
            yield from call
        except fl.ServiceError:
            return

    def _close(self, watch, *, has_failed=False):
        watch.open_parts -= 1
        watch.end = self.sim.now
        watch.has_failed |= has_failed
