"""An event of a real application: recorded by `lab.record`, and emitted while nothing listens.

The recorded event stands beside a `logging.info` call that writes the same fields to a file, and
includes its share of packing the columns. A span emits two events, and stands beside two calls.
The event without a listener stands beside a call that the logger's level rejects.

    python benchmarks/application.py [ROUNDS] [EVENTS]
"""

from __future__ import annotations

import logging
import tempfile
from contextlib import closing
from pathlib import Path

import program
from row import Row
from timing import Candidate, compare_times, same

from foundation_lab import lab, telemetry

FIRST_ID = 1_790_000_000_000_000_001
SPEED_BAR = 1.0
"""How many times as fast as logging the recording of an event must be."""


def emit(events: int) -> int:
    """Emit events with two numbers and a label."""
    for number in range(events):
        telemetry.emit("shop.order.paid", order_id=FIRST_ID + number, amount=9.5, customer="ann")
    return events


def record_events(events: int) -> int:
    """Record events, and return the size of the recording."""
    with lab.record() as runs:
        emit(events)
    return len(runs[0])


def record_spans(events: int) -> int:
    """Record half as many spans, and return the size of the recording."""
    with lab.record() as runs:
        for number in range(events // 2):
            with telemetry.span("shop.checkout", correlation_id=number, customer="ann"):
                pass
    return len(runs[0])


def log(events: int, level: int = logging.INFO) -> int:
    """Log the fields of `emit` to a file."""
    logger = logging.Logger("shop", level)  # noqa: LOG001  (it must not outlive the file)
    with (
        tempfile.TemporaryDirectory() as folder,
        closing(logging.FileHandler(Path(folder, "shop.log"))) as handler,
    ):
        handler.setFormatter(logging.Formatter("%(asctime)s %(threadName)s %(message)s"))
        logger.addHandler(handler)
        for number in range(events):
            logger.info("paid order_id=%d amount=%s customer=%s", FIRST_ID + number, 9.5, "ann")
    return events


def measure(rounds: int, size: int) -> list[Row]:
    """Return the time of an event beside that of a log record."""
    events = max(2, size - size % 2)

    def agree(counts: dict[str, int]) -> None:
        same("number of events", list(counts.values()), [events] * len(counts))

    candidates = {
        "event": Candidate(record_events),
        "span": Candidate(record_spans),
        "log": Candidate(log),
        "no listener": Candidate(emit),
        "no log": Candidate(lambda n: log(n, logging.ERROR)),
    }
    seconds = compare_times(candidates, rounds=rounds, size=events, agree=agree)

    def row(what: str, ours: str, theirs: str, beside: str, bar: float | None = None) -> Row:
        return Row(
            what=what,
            unit="µs",
            ours=seconds[ours] / events * 1e6,
            theirs=seconds[theirs] / events * 1e6,
            spread=seconds.spread(ours, theirs),
            beside=beside,
            at_least=bar,
        )

    return [
        row("record an application event", "event", "log", "logging.info to a file", SPEED_BAR),
        row("record an event of a span", "span", "log", "logging.info to a file"),
        row("emit without a listener", "no listener", "no log", "logging.info, disabled"),
    ]


if __name__ == "__main__":
    program.run(__doc__, measure, rounds=5, size=100_000)
