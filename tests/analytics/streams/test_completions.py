"""Throughput in comparisons follows completions, whenever the work started."""

import pytest

from foundation_lab import lab
from tests.analytics.fault_effects.models import archive_run


def test_the_curve_of_an_overloaded_queue_stays_at_its_capacity():
    runs = [archive_run(clients=("sync",), stage_time=0.5, scale=scale) for scale in (1, 3)]
    panels = lab.compare(*runs)._overview.panels
    (panel,) = (each for each in panels if each.metric == "throughput" and "step0" in each.text)
    assert panel.course["after"].min() > 5
    assert panel.course["after"].mean() == pytest.approx(
        runs[1].work("messages")["sequence"].count() / 120
    )


def test_a_fault_table_counts_the_successes_that_ended_in_a_row():
    run = archive_run(faults=(("pause", "index", 40, 30), ("stop", "upload", 40, 30)))
    row = lab.impact(run).table.filter(stream="read").row(0, named=True)
    ends = run.requests.filter(service="read", outcome="ok")["time"]
    completed = ends.is_between(row["start"], row["end"], closed="left").sum()
    assert row["throughput"] == pytest.approx(completed / (row["end"] - row["start"]))
