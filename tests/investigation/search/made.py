"""Series, episodes and tables that are made by hand."""

import math

import numpy as np

from foundation_lab.investigation.search.episodes import Episode
from foundation_lab.investigation.search.signals import LATENCY, SignalSeries
from foundation_lab.investigation.search.windows import SignalTable


def series(means, signal=LATENCY, *, count=100, width=1.0, service="web", name=""):
    """Return windows whose observations lie in their first halves."""
    first, counts = width * np.arange(len(means)), np.full(len(means), float(count))
    return SignalSeries(signal, service, name, first, first + width / 2, counts, counts * means)


def episode(signal=LATENCY, start=6000, length=180, factor=2.25, **fields):
    """Return an episode; as one of latency, it has the size 2 and lasts for three units."""
    usual = {"service": "web", "name": "", "observations": 1000, "level": 0.5, "usual": 0.1}
    known = {"start": start, "end": start + length, "rise": math.log(factor), "score": 10}
    return Episode(signal, **(usual | known | fields))


def table(*all_series, seconds=36_000):
    made = SignalTable(-10, seconds - 10)
    made.series += all_series
    return made
