"""Messages: what agents cost beside SimPy by hand, in time and memory, and in large numbers.

Six models are written twice: with this package (`agent_models.py`), and in plain SimPy with stores
and a log (`agents_by_hand.py`). The time for a message includes its share of the setup, of the
dataframes and of postponed garbage collection. With a constant latency, both sides must send the
same messages at the same times. On a lossy network they draw different random numbers, so only
their numbers of messages must agree.

Memory is the growth of the peak of a fresh process. With the default size, gossip also runs among
100, 1,000 and 10,000 agents.

    python benchmarks/messages.py [ROUNDS] [MESSAGES]
"""

from __future__ import annotations

import gc
import math
from dataclasses import replace
from functools import partial
from itertools import pairwise
from typing import TYPE_CHECKING, Any

import agent_models as ours
import agents_by_hand as theirs
import program
from footprint import in_a_fresh_process, peak
from row import Row
from timing import Candidate, Times, compare_times, same

if TYPE_CHECKING:
    from collections.abc import Callable

    import polars as pl

    Model = Callable[..., pl.DataFrame]

MODELS = {
    "ping-pong": (ours.ping_pong, theirs.ping_pong),
    "votes": (ours.votes, theirs.votes),
    "heartbeats": (ours.heartbeats, theirs.heartbeats),
    "election": (ours.election, theirs.election),
    "own protocol": (ours.probes, theirs.probes),
    "gossip, lossy network": (ours.gossip, theirs.gossip),
}

GROWTH_REASON = (
    "A message takes the same number of function calls among 1,000 and 10,000 agents, but each "
    "agent needs about 14 kB, including its links, random streams and events. Gossip picks agents "
    "at random, so a large model misses the CPU cache more often: ten groups of 1,000 agents take "
    "about 30 % longer if they gossip concurrently instead of in turn. That is two thirds of the "
    "increase. Garbage collection accounts for a fifth, and page faults for a tenth."
)


def measure(rounds: int, size: int) -> list[Row]:
    """Return the rows of the models, of a fault, of memory, and of the numbers of agents."""
    times = {what: _per_message(*models, rounds, size) for what, models in MODELS.items()}
    with_fault = partial(ours.ping_pong, has_slow_bystander=True)
    faulty = _per_message(with_fault, ours.ping_pong, rounds, size)
    return [
        *(_row(what, each) for what, each in times.items()),
        _row("a message, geometric mean of six models", _mean([*times.values()]), at_least=1 / 1.5),
        _row("a message while another agent has a fault", faulty, "no fault", at_least=0.85),
        _memory(size * 12 // 5),
        *_growth(rounds, size),
    ]


def peak_per_message(model: Model, size: int) -> tuple[float, int]:
    """Return the bytes by which each message raises the peak of this process, and their number."""
    model(size // 30, is_lossy=True)
    before = peak()
    count = len(model(size, is_lossy=True))
    return (peak() - before) / count, count


def _per_message(own: Model, other: Model, rounds: int, size: int) -> Times:
    """Return the microseconds for a message of two versions of a model."""
    counts: dict[str, int] = {}

    def agree(sent: dict[str, Any]) -> None:
        counts.update({side: len(messages) for side, messages in sent.items()})
        if own is ours.gossip:
            _about_as_many(counts["ours"], counts["theirs"])
        else:
            same("message", sent["ours"], sent["theirs"])

    candidates = {"ours": _candidate(own), "theirs": _candidate(other)}
    seconds = compare_times(candidates, rounds=rounds, size=size, agree=agree).rounds
    return Times({side: [1e6 * each / counts[side] for each in seconds[side]] for side in seconds})


def _candidate(model: Model) -> Candidate:
    def run(size: int) -> pl.DataFrame:
        sent = model(size)
        gc.collect(1)
        return sent

    return Candidate(run, lambda sent: sorted(sent.select("time", "from", "to").rows()))


def _about_as_many(own: int, other: int) -> None:
    """Leave the program if two counts differ by more than 3 %, and more than three agents send."""
    if not math.isclose(own, other, rel_tol=0.03, abs_tol=3 * theirs.ROUNDS):
        raise SystemExit(f"the models part: {own} messages here and {other} there")


def _mean(models: list[Times]) -> Times:
    """Return the geometric mean of the models in each round."""
    means = {}
    for side in ("ours", "theirs"):
        rounds = zip(*(times.rounds[side] for times in models), strict=True)
        means[side] = [math.prod(each) ** (1 / len(each)) for each in rounds]
    return Times(means)


def _memory(size: int) -> Row:
    own, count = in_a_fresh_process(peak_per_message, ours.probes, size)
    other, other_count = in_a_fresh_process(peak_per_message, theirs.probes, size)
    _about_as_many(count, other_count)
    return Row(
        what="peak memory per message, lossy network",
        unit="bytes",
        ours=own,
        theirs=other,
        beside="SimPy",
        at_least=0.6,
        note=f"{count:,} messages",
    )


def _growth(rounds: int, size: int) -> list[Row]:
    times = {
        f"{each // theirs.ROUNDS:,} agents": _per_message(ours.gossip, theirs.gossip, rounds, each)
        for each in (size // 10, size, 10 * size)
    }
    rows = [_row(f"gossip among {agents}", each) for agents, each in times.items()]
    for few, many in pairwise(times):
        both = Times({"ours": times[many].rounds["ours"], "theirs": times[few].rounds["ours"]})
        row = _row(f"a message among {many}", both, few, at_least=0.75)
        rows.append(replace(row, reason=GROWTH_REASON))
    return rows


def _row(what: str, times: Times, beside: str = "SimPy", at_least: float | None = None) -> Row:
    return Row(
        what=what,
        unit="µs",
        ours=times["ours"],
        theirs=times["theirs"],
        beside=beside,
        spread=times.spread("ours", "theirs"),
        at_least=at_least,
    )


if __name__ == "__main__":
    program.run(__doc__, measure, rounds=5, size=5_000)
