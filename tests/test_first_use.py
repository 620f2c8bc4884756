"""The first use of an analysis, or the first mistake, loads nothing large that it does not need."""

import subprocess
import sys

import pytest

from foundation_lab.errors import InvalidFile
from foundation_lab.scenario import load
from foundation_lab.scenario.model import Scenario
from foundation_lab.scenario.yaml import document

ANALYSES = """
import sys
from foundation_lab import analytics, lab

requests = lab.run("first_run", until=5).requests
lab.plot(lab.trends(requests))
lab.correlations(requests)
analytics.steady_state(requests)
analytics.confidence_interval(requests["duration"])
analytics.run_length(requests["duration"], precision=0.1)
print(*sys.modules)
"""


def test_analyses_import_neither_scipy_stats_nor_pandas():
    modules = set(subprocess.check_output([sys.executable, "-c", ANALYSES], text=True).split())
    assert modules & {"polars", "scipy.stats", "pandas"} == {"polars"}


REPORT = """
import sys
import foundation_lab as fl

def shop(seed=1):
    sim = fl.Simulation(seed=seed)
    fl.Workload(sim, "web", fl.poisson(20), fl.Backend(sim, "db", service_time=0.01).request)
    fl.inject(sim, sim.components["backend", "db"], fl.SlowDown(factor=3, start=4, duration=2))
    return sim

run = fl.lab.run(shop, until=10)
fl.lab.plot(fl.lab.replay(run, seed=2))
fl.lab.report(run, "report.html")
print(*sys.modules)
"""

OWN_CACHE = """
from foundation_lab import CustomService

class Cache(CustomService): ...

print(Cache.kind)
"""


def test_a_replay_a_plot_and_a_report_import_only_the_parts_that_their_run_needs(tmp_path):
    output = subprocess.check_output([sys.executable, "-c", REPORT], cwd=tmp_path, text=True)
    modules = {name.removeprefix("foundation_lab.") for name in output.split()}
    assert "services.backend.backend" in modules
    assert not modules & {
        "alerting",
        "analytics.comparisons.result",
        "analytics.toolkit.frame_source",
        "analytics.queueing.closed_form",
        "experiments.explain.api",
        "pydantic_core",
        "services.queue",
        "services.retry",
        "workloads.sessions",
    }


def test_a_custom_service_avoids_the_kind_of_a_service_that_was_not_imported():
    output = subprocess.check_output([sys.executable, "-c", OWN_CACHE], text=True)
    assert output.strip() == "custom_cache"


UNSTARTED = """
import foundation_lab as fl

def test_it(sim):
    fl.Backend(sim, "db", service_time=1)
    fl.Queue(sim, "jobs").publish("job")
"""


def test_an_unstarted_call_is_found_in_a_service_that_the_test_imports_late(tmp_path):
    (tmp_path / "test_late.py").write_text(UNSTARTED, encoding="utf-8")
    command = [sys.executable, "-m", "pytest", "-q", "test_late.py"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert "UnstartedCall" in done.stdout


FIRST_RUN = """
import foundation_lab as fl

def model(seed=1):
    sim = fl.Simulation(seed)
    fl.Queue(sim, "jobs").publish("job")
    return sim

print(*(defect.kind for defect in fl.lab.run(model, until=1).facts.defects))
"""


def test_an_unstarted_call_is_found_in_the_run_that_first_imports_its_service(tmp_path):
    (tmp_path / "first.py").write_text(FIRST_RUN, encoding="utf-8")
    command = [sys.executable, "first.py"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=True)
    assert done.stdout.split() == ["unstarted"]


def explain_a_typo():
    text = "name: small\nhorizon: 1\nservices:\n  db: {kind: backend, concurency: 2}"
    with pytest.raises(InvalidFile, match="Did you mean 'concurrency'"):
        load.scenario_of(document.read_yaml(text))


def test_a_typo_is_explained_without_generating_the_schema(monkeypatch):
    document._schema_of.cache_clear()
    monkeypatch.setattr(Scenario, "model_json_schema", lambda: pytest.fail("it was generated"))
    explain_a_typo()


def test_a_typo_is_explained_if_the_shipped_schema_is_missing(monkeypatch, tmp_path):
    monkeypatch.setattr(load, "shipped", lambda kind: tmp_path)
    explain_a_typo()
