"""The first use of an analysis, or the first mistake, loads nothing large that it does not need."""

import subprocess
import sys

import pytest

from foundation_lab.errors import InvalidFile
from foundation_lab.scenario import load
from foundation_lab.scenario.documents import document
from foundation_lab.scenario.model import Scenario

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
