"""Findings of a model whose runs depend on the order of a set, and so on the process."""

import pytest

import foundation_lab as fl
from foundation_lab import lab
from tests.experiments.fault_sweep.models import ONCE, roll_call

CRASH = fl.Crash(start=1.5, duration=0.2)


def found_with(**options):
    defaults = {"until": 4, "faults": [CRASH], "seeds": 1, "workers": 1, "progress": False}
    return lab.fault_sweep(roll_call, **defaults | options)


def test_finding_of_a_search_is_opened_and_explained(monkeypatch):
    monkeypatch.delenv("PYTHONHASHSEED", raising=False)
    run = found_with(schedules=1).recording(0)
    assert run.frame("shop.charged")["order"].to_list() == [1, 1, 2]
    assert lab.reproduce(run).identical

    explanation = lab.explain(run)
    assert (explanation.rule, len(explanation.faults)) == (ONCE.name, 1)
    assert "ram.last lost (was 1)" in explanation.frame.filter(event="crashes")["detail"].item()
    assert not explanation.cautions


def test_exception_is_opened_under_the_users_hash_seed(monkeypatch):
    monkeypatch.setenv("PYTHONHASHSEED", "4711")
    found = found_with(overrides={"raises": True}, schedules=1)
    monkeypatch.setenv("PYTHONHASHSEED", "12")
    run = found.recording(0)
    assert run.facts.until == pytest.approx(2.7)
    assert len(lab.explain(run).faults) == 1
