"""The models of `agent_models` in plain SimPy, with a log that becomes a dataframe."""

# ruff: noqa: S311  (both versions of a model draw from generators with fixed seeds)

from __future__ import annotations

import random
from typing import TYPE_CHECKING, Any

import polars as pl
import simpy

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Iterable

    Steps = Generator[Any, Any, None]
    Handler = Callable[[str, str, str, Any], object]


def names_of(count: int) -> list[str]:
    return [f"a{number}" for number in range(count)]


def periods(size: int, messages_in_each: int) -> int:
    """Return how many periods give about `size` messages."""
    return max(1, size // messages_in_each)


HOP = 1 / 128
"""The constant latency. Its sums are exact, so both versions of a model agree on every time."""

MEAN_LATENCY, LOSS = 0.01, 0.01
ROUNDS = 5
VOTERS, WATCHERS = names_of(9), names_of(12)
PATIENCE = {name: 0.25 + place / 16 for place, name in enumerate(names_of(7))}


class Team:
    """Agents with a store and a process each, and a log with three rows for each message.

    `handle` gets the receiver, the sender, the type and the body of a message.
    """

    def __init__(self, names: Iterable[str], handle: Handler, *, is_lossy: bool = False) -> None:
        self.env = simpy.Environment()
        self.log: list[tuple[Any, ...]] = []
        self.count = 0
        self.luck = random.Random(5) if is_lossy else None
        self.mailboxes = {name: simpy.Store(self.env) for name in names}
        for name in self.mailboxes:
            self.env.process(self._live(name, handle))

    def note(self, event: str, *fields: str) -> None:
        self.log.append((self.env.now, event, 0, *fields))

    def send(self, sender: str, to: str, kind: str, body: Any = None) -> None:
        self.count += 1
        head = (self.count, sender, to, kind)
        self.log.append((self.env.now, "sent", *head))
        if self.luck and self.luck.random() < LOSS:
            self.log.append((self.env.now, "dropped", *head))
            return
        latency = self.luck.expovariate(1 / MEAN_LATENCY) if self.luck else HOP
        self.env.timeout(latency, (head, body)).callbacks.append(self._arrive)

    def after(self, delay: float, call: Callable[[Any], object]) -> simpy.Event:
        """Set a timer; clearing its callbacks cancels it."""
        timer = self.env.timeout(delay)
        timer.callbacks.append(call)
        return timer

    def sent(self, until: float) -> pl.DataFrame:
        self.env.run(until)
        schema = {"time": float, "event": str, "id": int, "from": str, "to": str, "type": str}
        return pl.DataFrame(self.log, schema=schema, orient="row").filter(event="sent")

    def _arrive(self, event: Any) -> None:
        head, _ = message = event.value
        self.log.append((self.env.now, "received", *head))
        self.mailboxes[head[2]].put(message)

    def _live(self, name: str, handle: Handler) -> Steps:
        mailbox = self.mailboxes[name]
        while True:
            head, body = yield mailbox.get()
            handle(name, head[1], head[3], body)
            self.log.append((self.env.now, "handled", *head))


def ping_pong(size: int) -> pl.DataFrame:
    team: Team = Team("abc", lambda me, sender, kind, body: team.send(me, sender, kind, body + 1))
    team.send("a", "b", "ball", 0)
    return team.sent(size * HOP)


def votes(size: int) -> pl.DataFrame:
    times = periods(size, 2 * len(VOTERS))
    polls: dict[int, tuple[dict[str, int], Any]] = {}

    def handle(me: str, sender: str, kind: str, body: Any) -> None:
        if kind == "vote_request":
            team.send(me, sender, "vote", (body, "yes"))
            return
        number, choice = body
        if number in polls:
            tally, decided = polls[number]
            tally[choice] += 1
            team.note("vote", sender, me, choice)
            if tally[choice] > len(VOTERS) // 2:
                del polls[number]
                decided.succeed(choice)

    def coordinate() -> Steps:
        for number in range(times):
            decided: Any = team.env.event()
            polls[number] = {"yes": 0, "no": 0}, decided
            team.note("started", "coordinator", "", "")
            for name in VOTERS:
                team.send("coordinator", name, "vote_request", number)
            yield decided | team.env.timeout(0.5)
            team.note("ended", "coordinator", "", decided.value)
            yield team.env.timeout(number + 1 - team.env.now)

    team = Team([*VOTERS, "coordinator"], handle)
    team.env.process(coordinate())
    return team.sent(times)


def heartbeats(size: int) -> pl.DataFrame:
    timers: dict[tuple[str, str], simpy.Event] = {}

    def expect(me: str, peer: str) -> None:
        team.note("started", me, peer, "wait")
        timers[me, peer] = team.after(3, lambda _: team.note("suspected", me, peer, "wait"))

    def hear(me: str, peer: str, _kind: str, _body: None) -> None:
        timers[me, peer].callbacks.clear()
        team.note("ended", me, peer, "alive")
        expect(me, peer)

    def beat(me: str) -> Steps:
        peers = [name for name in WATCHERS if name != me]
        for peer in peers:
            expect(me, peer)
        while True:
            for peer in peers:
                team.send(me, peer, "heartbeat")
            yield team.env.timeout(1)

    team = Team(WATCHERS, hear)
    for name in WATCHERS:
        team.env.process(beat(name))
    return team.sent(periods(size, len(WATCHERS) ** 2))


def election(size: int) -> pl.DataFrame:
    return _Election().team.sent(periods(size, 16 * (len(PATIENCE) - 1)))


class _Election:
    def __init__(self) -> None:
        self.terms = dict.fromkeys(PATIENCE, 0)
        self.voted_for: dict[str, str | None] = {}
        self.voters: dict[str, set[str]] = {}
        self.timers: dict[str, simpy.Event] = {}
        self.team = Team(PATIENCE, self.handle)
        for name, patience in PATIENCE.items():
            self.set_timer(name, patience, self.stand)

    def set_timer(self, me: str, delay: float, call: Callable[[str], None]) -> None:
        if me in self.timers and self.timers[me].callbacks:
            self.timers[me].callbacks.clear()
        self.timers[me] = self.team.after(delay, lambda _: call(me))

    def tell_others(self, me: str, kind: str) -> None:
        for other in PATIENCE:
            if other != me:
                self.team.send(me, other, kind, self.terms[me])

    def stand(self, me: str) -> None:
        self.terms[me] += 1
        self.voted_for[me], self.voters[me] = me, {me}
        self.set_timer(me, PATIENCE[me], self.stand)
        self.tell_others(me, "vote?")

    def lead(self, me: str) -> None:
        self.tell_others(me, "heartbeat")
        self.set_timer(me, 1 / 16, self.lead)

    def handle(self, me: str, sender: str, kind: str, term: int) -> None:
        if term > self.terms[me]:
            self.terms[me], self.voted_for[me], self.voters[me] = term, None, set()
        if term < self.terms[me]:
            self.team.send(me, sender, "newer_term", self.terms[me])
        elif kind == "vote?" and self.voted_for[me] in (None, sender):
            self.voted_for[me] = sender
            self.set_timer(me, PATIENCE[me], self.stand)
            self.team.send(me, sender, "vote", term)
        elif kind == "heartbeat":
            self.set_timer(me, PATIENCE[me], self.stand)
        elif kind == "vote" and self.voters[me]:
            self.voters[me].add(sender)
            if len(self.voters[me]) > len(PATIENCE) // 2:
                self.voters[me].clear()
                self.lead(me)


def probes(size: int, agents: int = 100, *, is_lossy: bool = False) -> pl.DataFrame:
    names = names_of(agents)

    def probe(place: int, me: str) -> Steps:
        luck = random.Random(me)
        while True:
            yield team.env.timeout(1)
            other, answered = luck.randrange(agents - 1), team.env.event()
            team.note("started", me, "", "probe")
            team.send(me, names[other + (other >= place)], "request", answered)
            yield answered | team.env.timeout(0.25)
            team.note("ended", me, "", "done" if answered.triggered else "no_answer")

    def handle(me: str, sender: str, kind: str, answered: simpy.Event) -> None:
        if kind == "request":
            team.send(me, sender, "reply", answered)
        else:
            answered.succeed()

    team = Team(names, handle, is_lossy=is_lossy)
    for place, name in enumerate(names):
        team.env.process(probe(place, name))
    return team.sent(periods(size, 2 * agents) + 0.9)


def gossip(size: int) -> pl.DataFrame:
    names, luck = names_of(max(2, size // ROUNDS)), random.Random(1)
    informed: set[str] = set()

    def spread(me: str, hops: int) -> Steps:
        for _ in range(ROUNDS):
            yield team.env.timeout(1)
            other = luck.choice(names)
            while other == me:
                other = luck.choice(names)
            team.send(me, other, "rumour", ("news", hops + 1))

    def hear(me: str, sender: str, _kind: str, body: tuple[str, int]) -> None:
        if me not in informed:
            informed.add(me)
            team.note("informed", me, sender, body[0])
            team.env.process(spread(me, body[1]))

    team = Team(names, hear, is_lossy=True)
    hear(names[0], "", "rumour", ("news", 0))
    return team.sent(100)
