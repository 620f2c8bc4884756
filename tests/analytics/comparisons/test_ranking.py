"""The headline names lost work, then the harm to the most work, and only then a gain."""

from collections import Counter

import pytest

from foundation_lab import lab
from foundation_lab.analytics.comparisons.changed_metrics import ChangeRow, ChangeTable, Move
from foundation_lab.analytics.comparisons.skipped_steps import skips_between
from foundation_lab.recording.work.journeys.members import Reach
from foundation_lab.units.values import Formatter
from tests.analytics.comparisons.models import bakery_run, bakery_sweep, gallery, gallery_run, salon


def move(name, items, metric, before, after, *, is_growing=False):
    values = {"started": (items, items), "in_flight": (0, items / 2 * is_growing)}
    row = ChangeRow(name, "job", values | {metric: (before, after)}, overloads=(False, is_growing))
    return Move(row, metric)


@pytest.mark.parametrize(
    ("other", "leader"),
    [
        (move("jobs", 20, "p50", 1, 10), "web"),
        (move("jobs", 600, "p50", 1, 10), "jobs"),
        (move("jobs", 5000, "p99", 1, 10), "web"),
        (move("jobs", 20, "error_rate", 0, 0.1), "jobs"),
        (move("jobs", 20, "stuck", 0, 2), "jobs"),
        (move("jobs", 200, "error_rate", 0, 0.04), "web"),
        (move("jobs", 20, "p50", 1, 1.5, is_growing=True), "jobs"),
        (move("jobs", 9000, "p50", 100, 1), "web"),
    ],
)
def test_what_outranks_a_doubled_latency_of_5000_requests(other, leader):
    found = ChangeTable.of([], [], [move("web", 5000, "p50", 1, 2), other], Formatter())
    assert found.leading[0].row.name == leader
    assert found.plotted[0] == found.moves[0]  # plots keep the order by relative size


@pytest.mark.parametrize(("items", "leader"), [(100, "web"), (300, "jobs")])
def test_losses_are_ranked_by_their_count(items, leader):
    moves = [move("web", 5000, "error_rate", 0, 0.1), move("jobs", items, "error_rate", 0, 1)]
    assert ChangeTable.of([], [], moves, Formatter()).leading[0].row.name == leader


def assert_loss_leads(changes, step):
    (first,) = changes._overview.leading
    assert (first.row.name, first.metric, first.is_harm) == (step, "throughput", True)
    assert changes.frame["stream"][0] == step
    assert step in changes.headline
    assert any(step in caution for caution in changes.cautions)
    assert not changes.regressions


@pytest.mark.parametrize("baked", [0, 0.3])
def test_skipped_work_is_lost_work(baked):
    after = bakery_run(baked=baked)
    changes = lab.compare(bakery_run(), after)
    assert_loss_leads(changes, "trays")
    durations = after.work("journeys").drop_nulls("sequence")["duration"]
    assert changes._overview.skips[0].shares == pytest.approx((1, (durations > 0.1).mean()))


@pytest.mark.parametrize("is_sweep", [False, True])
def test_a_plot_leads_with_the_skipped_work(is_sweep):
    if is_sweep:
        changes = lab.compare(bakery_sweep([{}, {"baked": 0.3}]))
    else:
        changes = lab.compare(bakery_run(baked=1), bakery_run(baked=0.3))
    assert changes._overview.plotted[0].is_lost_work


def test_skipped_work_is_lost_work_in_a_sweep():
    changes = lab.compare(bakery_sweep([{}, {"bake": 0.2}, {"baked": 0.2}]))
    (skip,) = changes._overview.skips
    assert changes._overview.leading[0].row.setting == skip.setting == "baked=0.2"


def test_entities_that_skip_a_resource_are_no_faster():
    runs = (lab.run(salon, until=300, overrides={"washed": share}) for share in (1, 0.3))
    assert_loss_leads(lab.compare(*runs), "basin")


def test_a_skip_leads_even_if_the_throughput_is_within_its_noise():
    changes = lab.compare(bakery_run(), bakery_run(baked=0.75))
    assert changes._overview.leading_skip.step == "trays"
    assert "trays" in changes.headline
    assert "latency" not in changes.headline


@pytest.mark.parametrize(
    ("change", "leader"),
    [
        ({"bake": 0.1}, ("latency", False)),
        ({"express": 0.7}, ("latency", False)),
        ({"rate": 1}, ("throughput", None)),
        ({"errors": 0.6}, ("error_rate", True)),
    ],
)
def test_other_changes_skip_nothing(change, leader):
    found = lab.compare(bakery_run(), bakery_run(**change))._overview
    assert not found.skips
    assert (found.leading[0].topic, found.leading[0].is_harm) == leader


@pytest.mark.parametrize(
    ("succeeded", "reached", "is_skip"),
    [(1000, 300, True), (1000, 470, False), (600, 100, False), (600, 300, False)],
)
def test_a_skip_exceeds_chance_and_is_not_a_failure(succeeded, reached, is_skip):
    step = "messages", "mail"
    before, after = (
        [{"web": Reach(1000, ok, Counter({step: count}))}]
        for ok, count in ((1000, 500), (succeeded, reached))
    )
    assert bool(skips_between(before, after)) is is_skip
    assert not skips_between(after, before)


@pytest.mark.parametrize(
    ("both", "change"),
    [
        ({}, {"sent": 0}),
        ({}, {"sent": 0.4}),
        ({}, {"slots": 1}),
        ({"is_shared": True}, {"sent": 0.4}),
    ],
)
def test_a_dropped_or_rejected_background_call_is_a_skip(both, change):
    changes = lab.compare(gallery_run(**both), gallery_run(**both, **change))
    assert changes._overview.leading_skip.step == "resizer"
    assert "`resizer`" in changes.headline


def test_a_background_call_is_skipped_in_a_sweep():
    results = lab.sweep(gallery, {"sent": [1, 0.3]}, seeds=3, until=20, workers=0)
    assert lab.compare(results)._overview.leading_skip.share == pytest.approx(0.7, abs=0.1)


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ({}, {"resize": 0.1}),
        ({}, {"sizes": 20}),
        ({"sizes": 10_000}, {"sizes": 20}),
        ({}, {"is_awaited": True, "resize": 0.1}),
    ],
)
def test_a_background_call_that_is_faster_cached_or_awaited_is_a_gain(before, after):
    found = lab.compare(gallery_run(**before), gallery_run(**after))._overview
    assert not found.skips
    assert any(move.topic == "latency" and not move.is_harm for move in found.leading)
