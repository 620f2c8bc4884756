"""What 0.10.0 inferred about a SimPy model, and stored, meets no limit today."""

import tarfile
from pathlib import Path

import pytest

from foundation_lab import analytics, lab

ARCHIVE = Path(__file__).parents[2] / "released" / "0.10.0" / "inferred.tar.xz"


@pytest.fixture(scope="module")
def stored(tmp_path_factory):
    folder = tmp_path_factory.mktemp("inferred")
    with tarfile.open(ARCHIVE) as archive:
        archive.extractall(folder, filter="data")
    return folder


def test_sweep_keeps_its_observations_but_has_no_verdict_on_a_guess(stored):
    results = lab.load(stored / "sweep")
    assert results.objective_table()["verdict"].to_list() == ["undecided"] * 3
    assert results.summary("journeys.p90", "patient.p90")["estimate"].count() == 0
    assert results.summary("beds.mean_wait")["estimate"][0] == pytest.approx(0.0318, abs=1e-4)


def test_recording_has_no_role_outcome_or_count_of_timer_wins(stored):
    run = lab.load(stored / "run")
    usage = analytics.resource_usage(run)
    assert usage["role", "utilisation", "requests"].rows() == [(None, None, 20)]
    assert lab.percentiles(run).frame["error_rate"].to_list() == [None] * 3
    with pytest.raises(ValueError, match="earlier version"):
        run.with_objectives(at_most={"patient.timer_wins": 0})


def test_sweep_leads_with_its_resources(stored):
    results = lab.load(stored / "sweep")
    results.chosen, results.limits = (), ()  # as if it had been run with `journeys=True` alone
    shown = results.summary()
    assert shown["metric"].to_list()[:1] == ["beds.mean_wait"]
    assert shown["estimate"].null_count() == 0
