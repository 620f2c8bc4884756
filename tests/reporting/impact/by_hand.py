"""Work and faults that are written by hand, so that nothing has to run."""

import polars as pl

from foundation_lab.reporting.impact.faults import InjectedFault

SCHEMA = dict.fromkeys(("start", "end", "failed", "wait", "count"), pl.Float64) | {
    "outcome": pl.String
}


def rows(waits, *, failed=(), unfinished=()):
    """Return work that begins at 0.5 s, 1.5 s and so on; the keywords have places in `waits`."""
    every = [
        {
            "start": place + 0.5,
            "end": None if place in unfinished else place + 0.5 + wait,
            "failed": float(place in failed),
            "wait": float(wait),
            "count": 1.0,
            "outcome": None if place in unfinished else "error" if place in failed else "ok",
        }
        for place, wait in enumerate(waits)
    ]
    return pl.DataFrame(every, schema=SCHEMA)


def fault(*spans, kind="outage", targets=("db",), is_open=False):
    return InjectedFault(("f1",), kind, tuple(targets), spans or ((10, 20),), is_open)
