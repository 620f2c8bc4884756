"""A comparison opens with the objectives, and a changed verdict is its headline."""

import pytest
from polars.testing import assert_frame_equal

import foundation_lab as fl
from foundation_lab import lab
from tests.analytics.comparisons.models import bakery_run, bakery_sweep

LIMITS = ("journeys.orders.p50", "300ms"), ("orders.p50", "52ms")


def flips(changes):
    return [(each.after.target.metric, each.after.verdict) for each in changes._objectives.flips]


def compared(**change):
    return lab.compare(bakery_run(limits=LIMITS), bakery_run(limits=LIMITS, **change))


def test_a_new_miss_leads_and_is_a_regression():
    changes = compared(till=0.054, bake=0.1)
    assert flips(changes) == [("orders.p50", "missed"), ("journeys.orders.p50", "met")]
    assert "52 ms" in changes.headline
    (miss,) = changes.regressions
    assert miss.measure == "objective"
    assert miss.before < 0.052 < miss.after
    assert miss in changes.findings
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
        assert text.index("marks a miss") < text.index("before → after")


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
    assert ("orders.p50", "undecided") in flips(compared(errors=1))


def test_a_lost_verdict_is_undecided_and_no_miss():
    changes = compared(errors=1)
    assert "objective" in {each.measure for each in changes.undecided}
    assert not any("p50" in each.slice for each in changes.regressions)


def test_no_threshold_excuses_a_new_miss():
    runs = bakery_run(limits=LIMITS), bakery_run(limits=LIMITS, till=0.054)
    changes = lab.compare(*runs, min_change="500%", measures="errors")
    assert [each.measure for each in changes.regressions] == ["objective"]
    assert not lab.compare(*reversed(runs)).regressions


@pytest.mark.parametrize(("till", "is_new"), [(0.05, True), (0.053, False)])
def test_a_tighter_limit_is_also_applied_to_the_baseline(till, is_new):
    before = bakery_run(limits=(("orders.p50", "60ms"),), till=till)
    after = bakery_run(limits=(("orders.p50", "52ms"),), till=0.054)
    assert bool(lab.compare(before, after).regressions) is is_new


def test_a_missed_objective_that_the_baseline_lacks_is_new():
    before, after = bakery_run(), bakery_run(limits=LIMITS[1:], till=0.054)
    assert [each.measure for each in lab.compare(before, after).regressions] == ["objective"]
    assert not lab.compare(before, bakery_run(limits=LIMITS[1:])).findings


def sweep_with_misses(misses, seeds):
    def model(seed):
        return {"wait": [1.0] * 20, "worst": 6 if seed < misses else 4}

    return lab.sweep(model, seeds=range(seeds), at_most={"worst": 5}, workers=0, progress=False)


@pytest.mark.parametrize(
    ("before", "after", "regressions", "undecided"),
    [
        ((0, 10), (1, 10), 1, 0),
        ((1, 10), (6, 10), 0, 0),
        ((1, 10), (7, 10), 1, 0),
        ((7, 10), (1, 10), 0, 0),
        ((0, 3), (1, 12), 0, 1),
        ((0, 3), (4, 12), 1, 0),
    ],
)
def test_misses_in_sweeps_count_unless_chance_explains_them(before, after, regressions, undecided):
    changes = lab.compare(sweep_with_misses(*before), sweep_with_misses(*after))
    assert (len(changes.regressions), len(changes.undecided)) == (regressions, undecided)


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
    assert len(changes.regressions) == len(changed)
    assert changes.plot().data
    page = changes.report(tmp_path / "changes.md").read_text("utf-8")
    for text in (repr(changes), changes._repr_html_(), page):
        assert text.index("≤") < text.index("count after")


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


@pytest.mark.parametrize(("metric", "clauses"), [("error_rate", 0), ("throughput", 1)])
def test_the_line_below_a_changed_verdict_does_not_repeat_it(metric, clauses):
    def run(error_rate):
        sim = fl.Simulation(1)
        db = fl.Backend(sim, "db", service_time=0.001, error_rate=error_rate)
        fl.Workload(sim, "web", fl.constant_rate(50), db.request)
        limits = {"error_rate": ("at_most", 0.01), "throughput": ("at_least", 45)}
        side, limit = limits[metric]
        return lab.run(sim, until=5).with_objectives(**{side: {f"web.{metric}": limit}})

    assert str(lab.compare(run(0), run(0.5))).count("error rate rose") == clauses
