"""Findings of a model whose runs depend on the order of a set, and so on the process."""

import os
import sys

import pytest

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.errors import ModelDefect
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


def test_exception_is_opened_and_tested_under_the_users_hash_seed(monkeypatch):
    monkeypatch.setenv("PYTHONHASHSEED", "4711")
    found = found_with(overrides={"raises": True}, schedules=1)
    monkeypatch.setenv("PYTHONHASHSEED", "12")
    run = found.recording(0)
    assert run.facts.until == pytest.approx(2.7)
    assert len(lab.explain(run).faults) == 1

    (caution,) = found.cautions
    assert "hash seed" in caution
    monkeypatch.setattr(lab, "gate", lambda *_, **__: os.environ["PYTHONHASHSEED"] == "4711")
    exec(found.frame["test"][0], {})


def test_test_that_needs_a_random_hash_seed_fails_in_another_process(monkeypatch):
    def picky(seed=1):
        sim = roll_call(seed)
        if hash("seed") != here:
            sim.faults.leave_all_out()
        return sim

    here = hash("seed")
    monkeypatch.delenv("PYTHONHASHSEED", raising=False)
    if sys.flags.hash_randomization == 0:
        pytest.skip("This process has the hash seed of the workers.")
    test = lab.fault_sweep(picky, until=4, faults=[CRASH], seeds=1, workers=0).frame["test"][0]
    with pytest.raises(AssertionError, match="process that found it"):
        exec(test, {"picky": picky, "hash": lambda _: here + 1})
    with pytest.warns(ModelDefect), pytest.raises(AssertionError, match=r"^$"):
        exec(test, {"picky": picky})
