"""Whether an unusual period is only the end of a steady rise; the findings are written by hand."""

from types import SimpleNamespace

import polars as pl
import pytest

from foundation_lab.analytics.analyses.trends.latency_drift import Drift
from foundation_lab.investigation.searched_import import SearchedImport
from tests.reporting.worlds import play

RISE = Drift(pl.DataFrame({"time": [0, 1999]}), 1, 2, has_trend=True, is_steady=True)


def is_incident(median=2.0, tail=1.0, failures=0, rise=RISE):
    """Return whether the second half stays a period, if requests took 1 s in the first."""
    durations = [*[1.0] * 1000, *[median] * 900, *[median * tail] * 100]
    outcomes = [*["ok"] * 1000, *["error"] * failures, *["ok"] * (1000 - failures)]
    requests = pl.DataFrame({"time": range(2000), "duration": durations, "outcome": outcomes})
    search = SearchedImport(play([], until=2000), requests, is_sampled=False)
    search.found = SimpleNamespace(periods=pl.DataFrame({"start": [1000], "end": [1999]}))
    search.drift = rise
    return bool(search.spans)


def test_rise_explains_a_median_of_up_to_one_and_a_half_times_its_line():
    assert [is_incident(median) for median in (1.0, 1.1, 3.0, 3.1)] == [True, False, False, True]


def test_rise_explains_neither_failures_nor_a_longer_tail():
    assert [is_incident(failures=count) for count in (10, 11)] == [False, True]
    assert [is_incident(tail=factor) for factor in (1.5, 1.6)] == [False, True]


@pytest.mark.parametrize("rise", [None, RISE._replace(is_steady=False), RISE._replace(first=3)])
def test_only_a_steady_rise_explains_a_period(rise):
    assert is_incident(rise=rise)
