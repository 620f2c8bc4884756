"""Reversed objectives, and throughputs that include failures."""

import warnings

import pytest

from foundation_lab import lab
from foundation_lab.analytics.verdicts.run_verdicts import verdict_table
from foundation_lab.recording.objectives.directions import on_reversed_limits
from tests.analytics.objectives.models import shop

QUIET = {"seeds": 1, "until": 20.9, "workers": 0, "progress": False}


@pytest.mark.parametrize(
    ("at_most", "at_least", "reversed_limits"),
    [
        ([], ["web.p99", "error_rate", "db.p95_wait"], 3),
        (["success", "web.success_within_1s", "db.started_within_1s"], [], 3),
        (["web.p99", "error_rate"], ["success", "db.started_within_1s"], 0),
        (["web.p99", "db.max_wait"], ["web.p50", "db.mean_wait"], 0),
        (["web.p99"], ["app.p99"], 1),
        (["goodput", "db.utilisation"], ["db.rejected", "api.utilisation"], 0),
    ],
)
def test_a_limit_is_reversed_if_only_a_better_system_misses_it(at_most, at_least, reversed_limits):
    assert len(on_reversed_limits(at_most, at_least)) == reversed_limits


@pytest.mark.parametrize(("at_most", "cautions"), [({}, 1), ({"web.p99": 1}, 0)])
def test_a_run_and_a_gate_caution_on_a_reversed_objective(at_most, cautions):
    declared = {"at_least": {"web.p50": 0.05, "success": 0.5, "mail.success": 0.5}}
    run = lab.run(shop, until=20.9, overrides={"declared": declared | {"at_most": at_most}})
    assert len(verdict_table(run).card.cautions) == cautions
    with warnings.catch_warnings(record=True) as seen:
        warnings.simplefilter("always")
        gate = lab.gate(shop, overrides={"declared": declared}, at_most=at_most, **QUIET)
    assert gate
    for texts in (gate.cautions, [str(each.message) for each in seen]):
        assert sum("at_most" in text for text in texts) == cautions


@pytest.mark.parametrize("metric", ["throughput", "goodput"])
def test_failures_do_not_meet_a_throughput(metric):
    limits = {f"web.{metric}": 0.9}  # 20 requests end within 20.9 s, but only 18 succeed
    row = lab.run(shop, until=20.9).with_objectives(at_least=limits).frame("objectives")
    assert row["verdict"].item() == "missed"
    assert not lab.gate(shop, at_least=limits, **QUIET | {"until": 20.9})
