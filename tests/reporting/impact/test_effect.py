"""The figures of the work that was under way during the effect of a fault."""

import polars as pl
import pytest

import foundation_lab as fl
from foundation_lab import lab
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


def test_an_effect_has_a_row_for_each_piece_of_work_in_both_runs():
    def shop(seed):
        sim = fl.Simulation(seed)
        db = fl.Backend(sim, "db", service_time=1)
        fl.Workload(sim, "web", fl.timestamps([0, 3, 5.5]), db.request)
        fl.inject(sim, db, fl.Outage(start=2, duration=2))
        return sim

    (effect,) = lab.impact(lab.run(shop, until=6)).effects
    first, still_open = (0, 1, "ok", 0, 1, 1), (5.5, None, None, 0, 0.5, 1)
    assert effect.main.run.rows() == [first, (3, 3, "error", 1, 0, 1), still_open]
    assert effect.main.twin.rows() == [first, (3, 4, "ok", 0, 1, 1), still_open]
