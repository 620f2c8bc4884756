"""A gap in the requests is a freeze if they arrive all at once after it."""

import polars as pl
import pytest

from foundation_lab.investigation.search.incidents import find_changes
from foundation_lab.investigation.search.windows import SignalTable


def test_a_burst_has_the_missing_requests_and_makes_its_gap_more_certain():
    def gap(held):
        times = sorted([each / 10 for each in (*range(500), *range(550, 1000))] + [55.01] * held)
        columns = {"service": "web", "route": "/", "outcome": "ok", "duration": 0.001}
        requests = pl.DataFrame({"time": times, **columns})
        table = SignalTable(0, 100)
        table.add_requests(requests.lazy(), requests)
        return find_changes(table)[0].lead

    idle, frozen = gap(0), gap(50)
    assert (idle.burst, frozen.burst) == pytest.approx((0, 50), abs=2)
    assert frozen.score > idle.score
