"""Frames of calls with given durations, and the durations of a queue."""

import numpy as np
import polars as pl

ROWS = np.arange(2000)


def calls(durations, failed=0, **columns):
    """Return a call that begins in each second, given the durations in milliseconds."""
    number = np.arange(len(durations))
    outcome = np.where(np.broadcast_to(failed, len(number)), "error", "ok")
    known = {"sequence": number, "start": 1.0 * number, "time": number + durations / 1000}
    return pl.DataFrame({**known, "duration": durations / 1000, "outcome": outcome, **columns})


def sojourns(chance, load, factor=1.0):
    """Return the waits and service times of an M/M/1 queue (Lindley's recursion)."""
    work = factor * chance.exponential(load, len(ROWS))
    steps = np.cumsum(np.append(0, work[:-1] - chance.exponential(1, len(ROWS) - 1)))
    return steps - np.minimum.accumulate(steps) + work
