"""Gates pass healthy models and fail broken ones, whatever is in flight at the end of the run."""

from functools import partial

import pytest

from foundation_lab import lab
from tests.released.ordinary import gated_models as models

NOT_SELF_CONTAINED = (
    models.reindexing_with_csv_log,
    models.reindexing_round_robin,
    models.reindexing_kept_for_debugging,
)


def gate(model, **options):
    until = (models.HEALTHY | models.BROKEN)[model]
    model = lab.repeatable(partial(model)) if model in NOT_SELF_CONTAINED else model
    return lab.gate(model, seeds=3, until=until, workers=0, **options)


@pytest.mark.parametrize("model", models.HEALTHY)
def test_healthy_model_passes_unless_its_requests_outlast_the_run(model, tmp_path):
    has_log = model is models.reindexing_with_csv_log
    overrides = {"path": str(tmp_path / "pages.csv")} if has_log else {}
    result = gate(model, overrides=overrides, at_least={"success": 0.99})
    assert not result.errors
    assert result.results.frame["success"].min() >= 0.99
    assert result or model is models.rentals_with_sampler


@pytest.mark.parametrize("model", models.BROKEN)
def test_broken_model_fails(model):
    success = "jobs.success" if model is models.consumer_killed else "success"
    result = gate(model, at_least={success: 0.99}, at_most={"p99": 5})
    assert not result.errors
    assert not result
