"""A headline joins two changes only if both are large."""

from dataclasses import replace

import pytest

from foundation_lab.analytics.comparisons.changed_metrics import ChangeRow, ChangeTable, Move
from foundation_lab.units.values import Formatter


@pytest.mark.parametrize(
    ("slower", "faster", "named"),
    [(2, 2, ["web", "mail"]), (2, 1.1, ["web"]), (1.1, 2, ["mail"]), (1.1, 1.1, ["web"])],
)
def test_each_side_must_exceed_the_tolerance(slower, faster, named):
    rows = (
        ChangeRow("web", "request", {"p50": (1, slower)}),
        ChangeRow("mail", "message", {"p50": (faster, 1)}),
    )
    found = ChangeTable.of(rows, [], [Move(row, "p50") for row in rows], Formatter())
    assert [move.row.name for move in found.leading] == named
    assert [move.row.name for move in found.plotted[:2]] == ["web", "mail"]


def test_a_speed_up_from_failures_stays_out_of_the_headline():
    row = ChangeRow("web", "request", {"error_rate": (0, 0.2), "mean": (2, 1)})
    failures, faster = Move(row, "error_rate"), Move(row, "mean")
    found = ChangeTable.of([row], [], [failures, faster], Formatter())
    assert found.leading == [failures, faster]
    assert replace(found, biased=[faster]).leading == [failures]


def test_a_regression_leads_even_if_the_displayed_metric_changed_little():
    row = ChangeRow("web", "request", {"mean": (1, 1.1), "error_rate": (0.2, 0)})
    moves = [Move(row, "mean"), Move(row, "error_rate")]
    found = ChangeTable.of([row], [], moves, Formatter())
    assert found.leading == moves[1:]
    assert replace(found, has_regression=True).leading == moves
