"""A data file that was edited after a run is an edit of its model."""

import json
from pathlib import Path

import pandas as pd
import pytest

from foundation_lab import Backend, Simulation, Workload, lab, poisson
from foundation_lab.errors import DoubtfulResult

FILE = Path("times.csv")


def with_pathlib():
    return json.loads(FILE.read_text(encoding="utf-8"))


def with_pandas():
    return float(pd.read_csv(FILE, header=None).iloc[0, 0])


def and_rewrite():
    seconds = with_pathlib()
    FILE.write_text(f"{FILE.read_text(encoding='utf-8')} ", encoding="utf-8")
    return seconds


def shop(read, seed=1, slots=2):
    sim = Simulation(seed)
    db = Backend(sim, "db", concurrency=slots, service_time=read())
    Workload(sim, "web", poisson(10), db.request)
    return sim


@pytest.fixture(autouse=True)
def data(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    FILE.write_text("0.01", encoding="utf-8")


@pytest.mark.parametrize("read", [with_pathlib, with_pandas])
def test_edited_file_is_named_beside_the_requested_change(read):
    run = lab.run(shop, until=10, overrides={"read": read})
    FILE.write_text("0.10", encoding="utf-8")
    with pytest.warns(DoubtfulResult, match=FILE.name):
        larger = lab.replay(run, overrides={"slots": 4})
    assert FILE.name in lab.compare(run, larger).headline


@pytest.mark.parametrize("read", [with_pathlib, and_rewrite])
def test_file_that_the_user_has_not_changed_is_no_edit(read):
    run = lab.run(shop, until=10, overrides={"read": read})
    FILE.touch()
    for slots in 3, 4:
        larger = lab.replay(run, overrides={"slots": slots})
        assert FILE.name not in lab.compare(run, larger).headline
