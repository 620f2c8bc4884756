"""A comparison opens with the objectives, and a changed verdict is its headline."""

import pytest
from polars.testing import assert_frame_equal

from foundation_lab import lab
from tests.analytics.changes.models import bakery_run, bakery_sweep

LIMITS = ("journeys.orders.p50", "300ms"), ("orders.p50", "52ms")


def flips(changes):
    return [(each.after.target.metric, each.after.verdict) for each in changes._objectives.flips]


def compared(**change):
    return lab.compare(bakery_run(limits=LIMITS), bakery_run(limits=LIMITS, **change))


def test_a_new_miss_leads_but_is_no_regression():
    changes = compared(till=0.054, bake=0.1)
    assert flips(changes) == [("orders.p50", "missed"), ("journeys.orders.p50", "met")]
    assert "52 ms" in changes.headline
    assert not changes.regressions
    assert changes._report()[0].tone == "bad"


def test_the_table_has_the_rows_of_both_runs():
    runs = {"before": bakery_run(limits=LIMITS), "after": bakery_run(limits=LIMITS, till=0.054)}
    table = lab.compare(runs).objective_table()
    for side, run in runs.items():
        assert_frame_equal(table.filter(run=side).drop("run"), run.objective_table())
    empty = lab.compare(bakery_run(), bakery_run()).objective_table()
    assert (empty.columns, len(empty)) == (table.columns, 0)


def test_the_objectives_come_before_the_metrics_everywhere(tmp_path):
    changes = compared(till=0.054)
    pages = (changes.report(tmp_path / name) for name in ("changes.md", "changes.html"))
    for text in (repr(changes), changes._repr_html_(), *(one.read_text("utf-8") for one in pages)):
        assert text.index("marks a miss") < text.index("significant change")


def test_unchanged_verdicts_leave_the_headline_to_the_metrics():
    changes = compared(bake=0.8)
    assert not flips(changes)
    assert changes.headline == lab.compare(bakery_run(), bakery_run(bake=0.8)).headline


def test_an_objective_that_is_met_by_skipping_work_names_that_work():
    changes = compared(baked=0.3)
    assert flips(changes) == [("journeys.orders.p50", "met")]
    assert "trays" in changes.headline
    assert "trays" not in compared(bake=0.1).headline


def test_a_lost_verdict_is_a_change():
    assert ("orders.p50", "no verdict") in flips(compared(errors=1))


def test_sweeps_lead_with_the_setting_that_misses():
    results = bakery_sweep([{}, {"bake": 0.1}, {"till": 0.054}], overrides={"limits": LIMITS})
    changes = lab.compare(results)
    steps = [(each.step.after.place, each.after.verdict) for each in changes._objectives.flips]
    assert steps == [(2, "missed"), (1, "met")]
    assert_frame_equal(changes.objective_table(), results.objective_table())


def test_two_sweeps_compare_their_limits():
    sweeps = (
        bakery_sweep([{"till": till}], at_most={"orders.p50": "52ms"}) for till in (0.05, 0.054)
    )
    changes = lab.compare(*sweeps)
    assert flips(changes) == [("orders.p50", "missed")]
    verdicts = changes.objective_table().select("run", "verdict").rows()
    assert verdicts == [("before", "met"), ("after", "missed")]


@pytest.mark.parametrize(("seconds", "changed"), [(0.11, [("p50", "missed")]), (0.1, [])])
def test_imported_requests_have_verdicts_too(tmp_path, seconds, changed):
    sides = []
    for name, duration in (("before", 0.1), ("after", seconds)):
        lines = (f"2026-03-01T10:00:{second:02}Z,{duration},200" for second in range(60))
        path = tmp_path / f"{name}.csv"
        path.write_text("\n".join(["timestamp,duration_s,status", *lines]), encoding="utf-8")
        sides.append(lab.read(path).with_objectives(at_most={"p50": "105ms"}))
    changes = lab.compare(*sides)
    assert flips(changes) == changed
    page = changes.report(tmp_path / "changes.md").read_text("utf-8")
    for text in (repr(changes), changes._repr_html_(), page):
        assert text.index("≤") < text.index("60 requests")


@pytest.mark.parametrize("vary", [None, {"ovens": [4, 8]}])
def test_two_sweeps_are_named_by_the_values_that_differ(vary):
    before, after = (
        bakery_sweep(vary, overrides={"till": till}, at_most={"orders.p99": 0.1})
        for till in (0.05, 0.2)
    )
    changes = lab.compare(before, after)
    assert "`till=0.2`" in changes.headline
    assert "`till=0.2`" in changes._card.headline
    assert "till=0.05" in str(changes)
    assert set(changes.objective_table()["run"]) == {"before", "after"}
