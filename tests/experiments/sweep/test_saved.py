"""What the folder of a sweep keeps beside the figures."""

import json
from datetime import timedelta

import pytest

from foundation_lab.errors import InvalidFile, InvalidRecording
from foundation_lab.experiments.sweep.results import Results
from tests.experiments.harness.models import sweep_here


def test_results_keep_their_options_and_how_they_ended(tmp_path):
    results = sweep_here(
        lambda: {"cost": 1, "size": 2}, seeds=1, metrics=["cost"], at_most={"cost": 3}
    )
    stopped = Results(
        "shop", results.runs, results.limits, results.chosen, interrupted=True, precise=False
    )
    loaded = Results.load(stopped.save(tmp_path))
    assert (list(loaded.chosen), list(loaded.limits)) == (["cost"], list(results.limits))
    assert (loaded.interrupted, loaded.precise, loaded.runs[0].model.takes_seed) == (
        True,
        False,
        False,
    )
    assert json.loads((tmp_path / "last_results.json").read_bytes())["format_version"] == 3


def test_results_keep_their_scenarios_but_run_none(tmp_path):
    results = sweep_here("first_run", {"services.db.concurrency": [1, 4]}, seeds=1, until=0.1)
    loaded = Results.load(results.save(tmp_path))
    assert loaded.parameters == {"services.db.concurrency": [1, 4]}
    assert [each.is_unchanged for each in loaded.runs] == [False, True]
    assert loaded.runs[0].model.json == results.runs[0].model.json
    with pytest.raises(InvalidRecording, match=r"Call lab\.run with the model"):
        loaded.recording(0)


def test_folder_without_a_sweep_is_refused(tmp_path):
    with pytest.raises(InvalidFile, match="no saved sweep"):
        Results.load(tmp_path)


def test_folder_of_an_earlier_version_gets_a_note_and_needs_a_run_for_each_row(tmp_path):
    results = sweep_here(lambda seed: seed, seeds=1, out=tmp_path)
    (tmp_path / "last_results.json").unlink()
    assert "version" in repr(Results.load(tmp_path))
    results.frame.with_columns(seed=7).write_parquet(tmp_path / "results.parquet")
    with pytest.raises(InvalidFile, match=r"no readable entry .* seed 7"):
        Results.load(tmp_path)


def test_results_keep_durations_and_the_call_of_their_function(tmp_path):
    def shop(pause):
        return pause.total_seconds()

    pauses = [timedelta(seconds=1.5), timedelta(minutes=2)]
    loaded = Results.load(sweep_here(shop, {"pause": pauses}, seeds=1).save(tmp_path))
    assert loaded.parameters == {"pause": pauses}
    assert loaded.runs[0].call.name == "shop"
