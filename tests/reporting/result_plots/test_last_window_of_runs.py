"""Each of several runs has a last window of its own."""

import polars as pl
import pytest
from foundation_lab.reporting.result_plots.last_window import without_doubtful_rate


@pytest.mark.parametrize(("last", "drawn", "notes"), [(2, None, 1), (10, 10, 0)])
def test_a_fall_at_the_end_of_the_shorter_run_is_not_drawn(last, drawn, notes):
    rows = pl.DataFrame(
        {"run": [*"aabbb"], "time": [0, 1, 0, 1, 2], "count": [10, last, 10, 10, 10]}
    )
    shown, said = without_doubtful_rate(rows.with_columns(rate="count", error_ratio=0), None)
    assert (shown["count"].to_list(), len(said)) == ([10, drawn, 10, 10, 10], notes)
