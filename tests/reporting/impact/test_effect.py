"""The figures of the work that was under way during the effect of a fault."""

import polars as pl
import pytest

from foundation_lab.recording.work.kinds import REQUESTS
from foundation_lab.reporting.impact.effect import Comparison


@pytest.mark.parametrize(
    ("first", "last", "expected"), [(3, 4, (3, 1, 1, 2)), (4, 4, (4, 1, 1, 1.95))]
)
def test_work_that_begins_at_the_end_counts_only_for_an_instant(first, last, expected):
    rows = pl.DataFrame(
        {
            "start": [0, 0, 1, 2, 4, 5],
            "end": [1, None, 9, 4, 5, 6],
            "outcome": ["ok", None, "error", "ok", "ok", "ok"],
        }
    ).with_columns(wait=pl.col("end") - pl.col("start"), failed=pl.col("outcome") == "error")
    run, twin = Comparison(REQUESTS, rows, rows.clear(), None, first, last).figures
    assert run == pytest.approx(expected)
    assert twin == (0, 0, 0, None)
