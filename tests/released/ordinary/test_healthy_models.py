"""Healthy models pass their gates, keep their values, and get no untrue caution."""

import re

import polars as pl
import pytest

from foundation_lab import lab
from tests.released.ordinary.healthy_models import LENGTHS

MODELS = {model.__name__: model for model in LENGTHS}

RELEASED = {
    "plain": {"started": 243, "finished": 243, "p50": 0.071999, "max": 0.939578},
    "rising_load": {"started": 308, "finished": 304},
    "office_hours": {"started": 311, "finished": 311, "p50": 130.723, "max": 1879.16},
    "low_traffic": {"started": 19, "finished": 19, "p50": 1.15133, "max": 13.1524},
    "bursts": {"started": 522, "finished": 522, "p50": 1.3278, "max": 6.4014},
    "busy_workers": {"started": 235, "finished": 231},
    "votes": {"started": 24, "finished": 24, "p50": 0.0431919, "max": 0.106475},
    "nightly_batch": {"started": 200, "finished": 200, "p50": 35.1929, "max": 81.7502},
    "cron_beside_a_website": {"started": 312, "finished": 312, "p50": 0.597712, "max": 3.01891},
    "backfill": {"started": 150, "finished": 150, "p50": 76.8389, "max": 149.194},
    "exports": {"started": 182, "finished": 180},
    "backup": {"started": 71, "finished": 70},
    "first_retry_after_a_long_backoff": {"started": 179, "finished": 176},
    "streamed_answers": {"started": 193, "finished": 182},
    "long_polling": {"started": 275, "finished": 245},
    "delayed_reminders": {"started": 154, "finished": 154, "p50": 0.0648836, "max": 0.41608},
    "gathered_exceptions": {"started": 19, "finished": 17, "p50": 1, "max": 1},
    "task_that_is_awaited_later": {"started": 19, "finished": 17, "p50": 1, "max": 1},
    "websockets": {"started": 206, "finished": 180},
    "manual_reviews": {"started": 274, "finished": 249},
}
"""The figures of version 0.5.0 for the seed 1, without the latencies that left out late work."""

LONG_ENOUGH = {"websockets": "30m", "manual_reviews": "72h"}
"""Some jobs of these models outlast two further runs of their usual length."""

TRUE_CAUTIONS = {
    "exports": "succeeded only after the end",
    "backup": "succeeded only after the end",
    "streamed_answers": "succeeded only after the end",
    "long_polling": "succeeded only after the end",
    "delayed_reminders": "succeeded only after the end",
    "websockets": "succeeded only after the end",
}


def checked_gate(name, seeds):
    """Return the gate of a model after checking its verdict; any warning is an error."""
    model = MODELS[name]
    until = LONG_ENOUGH.get(name, LENGTHS[model])
    verdicts = lab.gate(model, seeds=seeds, until=until, at_least={"success": 0.99}, workers=0)
    assert f"{name} passed" in verdicts.headline
    assert verdicts.results.frame["success"].min() == 1
    allowed = TRUE_CAUTIONS.get(name, "^$")
    assert [text for text in verdicts.results.cautions if not re.search(allowed, text)] == []
    return verdicts


def assert_released(name, results):
    figures = results.frame.row(0, named=True)
    assert {key: figures[key] for key in RELEASED[name]} == pytest.approx(RELEASED[name], rel=1e-5)


@pytest.mark.parametrize("name", [name for name in MODELS if name not in LONG_ENOUGH])
def test_healthy_model_passes_and_keeps_its_values(name):
    assert_released(name, checked_gate(name, seeds=[1]).results)


@pytest.mark.parametrize("name", LONG_ENOUGH)
def test_model_with_very_long_jobs_passes_in_a_longer_run(name):
    checked_gate(name, seeds=[1])


FOLLOWED = {"rising_load": 1.2, "busy_workers": 2, "streamed_answers": 3, "long_polling": 2}
"""By how much a run must be prolonged for all of its work to end."""


@pytest.mark.parametrize(("name", "factor"), [*FOLLOWED.items(), *dict.fromkeys(LONG_ENOUGH, 30).items()])
def test_open_work_has_the_latency_that_a_longer_run_shows(name, factor):
    model = MODELS[name]
    results = lab.sweep(model, seeds=[1], until=LENGTHS[model], workers=0)
    assert_released(name, results)

    length = results.recording(0).horizon[1]
    longer = model(seed=1)
    longer.run(until=factor * length)
    durations = longer.recording.requests.filter(pl.col("start") < length)["duration"]
    assert len(durations) == RELEASED[name]["started"]
    truth = 1, durations.median(), durations.max()
    assert results.frame.select("success", "p50", "max").row(0) == pytest.approx(truth, rel=0.01)


@pytest.mark.trials
@pytest.mark.parametrize("name", MODELS)
def test_healthy_model_passes_with_further_seeds(name):
    checked_gate(name, seeds=range(2, 6))
