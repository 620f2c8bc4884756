"""The options of a command reach the function of `lab` that does its work."""

import re
from unittest import mock

import pytest

from foundation_lab import lab
from foundation_lab.simulation.drain import phases
from tests.cli.running import command_line
from tests.handed_over import forgetting_models, write_model

SHOP = "shop_file.py:shop"

SCENARIO = """
name: shop
description: One request per second.
seed: 1
horizon: 3
services: {db: {kind: backend, service_time: 0.1}}
workloads: {web: {arrivals: {kind: poisson, rate: 1}, call: [db]}}
"""


@pytest.fixture(scope="module")
def typed(tmp_path_factory):
    folder = tmp_path_factory.mktemp("options")
    write_model(folder)
    (folder / "forgetful.py").write_text("def shop(): pass", encoding="utf-8")
    (folder / "shop.yaml").write_text(SCENARIO, encoding="utf-8")
    lab.run(folder / "shop.yaml").save(folder / "monday")
    with forgetting_models():
        yield lambda line: command_line(*line.split(), folder=folder)


@pytest.mark.parametrize(
    ("line", "verb", "expected"),
    [
        ("sweep shop.yaml --warm-up 2s", "sweep", {"warm_up": "2s"}),
        ("sweep shop.yaml --page page.html", "sweep", {"keep": "events"}),
        (f"find {SHOP} tills=1..2 --at-most p99=1 --warm-up 2s", "find", {"warm_up": "2s"}),
        (f"sensitivity {SHOP} tills=1..2 --warm-up 2s", "sensitivity", {"warm_up": "2s"}),
        ("gate shop.yaml --at-most p99=1 --warm-up 2s", "gate", {"warm_up": "2s"}),
        ("compare shop.yaml", "sweep", {"keep": "events", "out": None}),
        ("compare shop.yaml --set keep=aggregates", "sweep", {"keep": "aggregates"}),
        (
            f"compare {SHOP} {SHOP} --seed 3 --set rate=1",
            "run",
            {"seed": 3, "overrides": ["rate=1"]},
        ),
        ("check shop.yaml monday --workers 2", "check", {"seeds": 5, "workers": 2}),
        ("check shop.yaml monday --set a=1 --seeds 1", "check", {"overrides": ["a=1"], "seeds": 1}),
        (
            "check shop.yaml monday --users 3 --sample-rate 0.5",
            "check",
            {"users": 3, "sample_rate": 0.5},
        ),
    ],
)
def test_options_are_passed_on(typed, line, verb, expected):
    with mock.patch.object(lab, verb, side_effect=KeyboardInterrupt) as function:
        done = typed(line)
    assert function.called, done.stderr
    assert expected.items() <= function.call_args.kwargs.items()


@pytest.mark.parametrize(
    ("line", "reason"),
    [
        ("check shop.yaml monday --seeds 0", "--seeds"),
        (f"compare {SHOP} --variant fast", "--variant only applies to scenarios"),
        ("compare shop.yaml --set keep=aggregates --out page.html", "--set keep=events"),
        ("validate forgetful.py:shop", "returned None"),
        ("validate shop.yaml --set services.db.concurrency=0", "concurrency"),
        (f"run {SHOP} --keep aggregates --report", "--report requires events"),
        ("run monday --keep aggregates --row-limit 5", "--row-limit requires events"),
        ("run shop.yaml --keep aggregates --out forgetful.py", "with --out"),
        ("reproduce monday --set tills=1", "were not saved"),
    ],
)
def test_option_that_cannot_act_is_refused(typed, line, reason):
    done = typed(line)
    assert done.returncode == 2
    assert reason in done.stderr


def test_saved_scenario_is_run_with_another_seed(typed):
    assert "seed 8" in typed("run monday --seed 8 --keep aggregates").stdout


def test_aggregates_of_a_standstill_say_so(typed):
    stuck = "--until 100 --set services.db.service_time=1e9"
    words = " ".join(typed(f"run shop.yaml --keep aggregates {stuck}").stdout.split())
    assert "`web` requests stopped finishing" in words
    assert "94 stuck requests" in words


@pytest.mark.parametrize("keep", ["aggregates", "events"])
def test_a_backlog_that_outlasts_the_run_is_shown_with_bounds(typed, keep, monkeypatch):
    monkeypatch.setattr(phases, "_FEWEST_STEPS", 0)
    monkeypatch.setattr(phases, "_ROUNDS_WITH_LOAD", (1,))
    slow = "--until 100 --set services.db.service_time=5 --set services.db.concurrency=1"
    words = " ".join(typed(f"run shop.yaml --keep {keep} {slow}").stdout.split())
    assert "at least" in words


def test_failed_function_leaves_its_aggregates(typed):
    done = typed("run shop_file.py:fails_later --until 2 --keep aggregates --out failed.json")
    assert done.returncode == 3
    assert "failed.json" in done.stdout


def test_run_of_a_function_is_named_after_it_its_seed_and_a_short_hash(typed):
    done = typed(f"run {SHOP} --until 1 --keep aggregates")
    assert re.search(r"shop-1-[0-9a-f]{8}\.json", done.stdout)


def test_recording_beside_another_file_is_not_taken_for_all_traces(typed):
    with mock.patch.object(lab, "check") as check:
        assert typed("check shop.yaml monday lost.json").returncode == 2
    assert not check.called
