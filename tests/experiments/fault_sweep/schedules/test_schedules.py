"""The search for schedules of faults, on planted bugs and on their correct twins."""

import itertools
import pickle
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest

import foundation_lab as fl
from foundation_lab import lab, testing
from foundation_lab.errors import ModelDefect, RunInterrupted, ignoring_warnings
from tests.cli.running import ROOT
from tests.experiments.fault_sweep.models import (
    ONCE,
    bank,
    billing,
    counter,
    gate_of,
    kiosk,
    raft,
    shop,
    till,
)

BUG = {"bug": True}
ERRORS = {"at_most": {"error_rate": 0.02}, "until": 20}


def searched(model, schedules, **options):
    defaults = {"until": 12, "workers": 0, "progress": False}
    return lab.fault_sweep(model, schedules=schedules, **defaults | options)


def breaks(model, seed, faults):
    with ignoring_warnings():
        run = lab.run(model, seed=seed, until=12, overrides=BUG, inject=faults, progress=False)
    return not testing.judge(run, ONCE)[0].holds


@pytest.fixture(scope="module")
def found():
    return searched(till, 20, overrides=BUG)


@pytest.mark.parametrize(("model", "schedules"), [(till, 20), (billing, 100)])
def test_planted_bug_is_shrunk_to_the_faults_that_it_needs(model, schedules):
    found = searched(model, schedules, overrides=BUG)
    (row,), faults = found.frame.to_dicts(), found.schedule(0)
    assert not found
    assert (row["rule"], row["faults"], row["minimal"]) == (ONCE.name, len(faults), True)
    assert 2 <= len(faults) <= 4
    assert breaks(model, row["seed"], faults)
    for fewer in itertools.combinations(faults, len(faults) - 1):
        assert not breaks(model, row["seed"], fewer)
    (verdict,) = testing.judge(found.recording(0), ONCE)
    assert verdict.counterexample[-1].time == row["broken_at"]


@pytest.mark.parametrize(("model", "schedules"), [(till, 20), (billing, 100)])
def test_correct_twin_passes(model, schedules):
    found = searched(model, schedules)
    assert (bool(found), found.schedules, found.frame.height) == (True, schedules, 0)
    tried = f"{schedules} schedules and {found.single_faults} single faults"
    assert found.headline == f"No rule was broken in {tried}."
    assert not found.cautions


def test_printed_test_fails_until_the_bug_is_fixed(found):
    with pytest.warns(ModelDefect), pytest.raises(AssertionError):
        exec(found.frame["test"][0].replace("until=", "workers=0, until="), {})
    assert gate_of(found, till=lambda seed, bug: till(seed))
    assert found.frame["test"][0] in str(found)
    assert "shop.charged(order=" in str(found)


def test_chart_has_a_lane_for_each_place(found):
    lanes = set(found.plot().layout.yaxis.ticktext)
    assert len(lanes) == 2
    assert "bank" in lanes


def test_workers_and_executors_give_the_same_result(found):
    assert searched(till, 20, overrides=BUG, workers=2).frame.equals(found.frame)
    with ThreadPoolExecutor(2) as executor:
        other = searched(till, 20, overrides=BUG, workers=None, executor=executor)
    assert other.frame.equals(found.frame)
    assert other.runs == found.runs
    assert pickle.loads(pickle.dumps(other)).recording(0).digest == found.recording(0).digest


@pytest.mark.server
def test_dask_gives_the_same_result(found):
    pytest.importorskip("distributed")
    program = """
from distributed import Client, LocalCluster
from tests.experiments.fault_sweep.models import lab, till
here = dict(host="127.0.0.1", dashboard_address=None, worker_dashboard_address="127.0.0.1:0")
with LocalCluster(n_workers=1, threads_per_worker=2, **here) as cluster, Client(cluster) as client:
    found = lab.fault_sweep(till, until=12, schedules=20, overrides={"bug": True}, executor=client)
print(found.frame["test"].item(), found.runs)
"""
    printed = subprocess.check_output([sys.executable, "-c", program], cwd=ROOT, text=True)
    assert printed == f"{found.frame['test'].item()} {found.runs}\n"


def test_other_first_seed_gives_other_schedules():
    found = searched(till, 20, overrides={**BUG, "seed": 1000})
    assert found.frame["seed"].item() in range(1000, 1020)
    with pytest.warns(ModelDefect):
        assert not gate_of(found)


def test_only_the_chosen_targets_faults_durations_and_seeds_are_used():
    runs = []

    def watched(seed=1):
        runs.append(sim := till(seed))
        return sim

    options = {"faults": [fl.Pause(), fl.Crash()], "durations": [0.25], "seeds": [7, 9]}
    assert searched(watched, 8, targets=["bank"], **options)
    faults = [sim.recording.faults for sim in runs[1:]]
    rows = [row for frame in faults for row in frame.to_dicts()]
    assert {row["service"] for row in rows} == {"bank"}
    assert {row["fault"] for row in rows} == {"pause", "crash"}
    assert {round(row["end"] - row["start"], 6) for row in rows} == {0.25}
    assert max(row["end"] for row in rows) <= 9
    assert {sim.seed for sim in runs[1:]} == {7, 9}


@pytest.mark.parametrize("fault", [fl.SlowDown(factor=10), fl.LoadStep(factor=3)])
def test_factors_are_not_multiplied(fault):
    runs = []

    def watched(seed=1):
        runs.append(sim := counter(seed, is_closed=False))
        return sim

    searched(watched, 8, faults=[fault])
    schedules = [sim.recording.faults.sort("start") for sim in runs[1:]]
    assert max(frame.height for frame in schedules) > 1
    for frame in schedules:
        assert (frame["start"][1:] >= frame["end"][:-1]).all()


def test_slowdowns_of_different_targets_overlap():
    runs = []

    def watched(seed=1):
        runs.append(sim := kiosk(seed))
        return sim

    searched(watched, 8, faults=[fl.SlowDown(factor=2)], durations=[3])
    schedules = [sim.recording.faults.sort("start") for sim in runs[1:]]
    assert any((frame["start"][1:] < frame["end"][:-1]).any() for frame in schedules)


def test_agents_get_splits_and_faults_of_links():
    runs = []

    def watched(seed=1):
        runs.append(sim := raft(seed))
        return sim

    searched(watched, 20, until=5, targets=["a", "b"])
    places = {name for sim in runs[1:] for name in sim.recording.faults["service"]}
    assert {"a | b", "a -> b", "a"} <= places
    assert not any("c" in place for place in places)


def test_exception_is_a_rule():
    found = searched(bank, 10, overrides={"raises": True, "patience": 0.5})
    assert found.frame["rule"].item().startswith("KeyError (models.py, line ")
    assert found.recording(0).facts.until == found.frame["broken_at"].item()


def test_limit_counts_only_if_the_system_does_not_recover():
    found = searched(kiosk, 6, **ERRORS)
    assert found.frame.select("rule", "faults").rows() == [("web.error_rate at most 2 %", 1)]
    assert found.frame["single_faults"].item() > 0
    assert "not recovered by 40 s" in found.headline
    assert found.recording(0).facts.until == 40
    assert not gate_of(found)
    assert gate_of(found, kiosk=partial(kiosk, timeout=0.1))
    assert searched(kiosk, 6, overrides={"timeout": 0.1}, **ERRORS)


@pytest.mark.parametrize("raises", [False, True])
def test_defect_that_only_the_longer_run_reaches_is_a_rule(raises):
    """The pause leaves 25 jobs, which take 28 s to clear, so some wait after the usual end."""

    def busy(seed=1):
        def query():
            start = sim.now
            yield from db.request()
            if start > 21 and sim.now > start + 1:
                sim.telemetry.emit("shop.late", why={}["why"] if raises else "backlog")

        sim = fl.Simulation(seed)
        db = fl.Backend(sim, "db", service_time=0.17)
        fl.Workload(sim, "web", fl.constant_rate(5), query)
        testing.monitor(sim, testing.never("shop.late")).attach()
        return sim

    pause = fl.Pause(start=7, duration=5)
    found = searched(busy, 1, until=20, at_most={"p99": 0.5}, faults=[pause])
    (row,) = found.frame.to_dicts()
    assert ("KeyError" if raises else "shop.late") in row["rule"]
    assert (row["faults"], row["minimal"]) == (1, True)
    assert 21 < row["broken_at"] <= found.recording(0).facts.until
    assert "until=40" in row["test"]
    assert not found.cautions


def test_slow_recovery_is_a_caution():
    """A pause of 3 s leaves 15 jobs, which a spare capacity of 0.9 per second clears in 17 s."""

    def busy(seed=1):
        sim = fl.Simulation(seed)
        db = fl.Backend(sim, "db", service_time=0.17)
        fl.Workload(sim, "web", fl.constant_rate(5), db.request)
        return sim

    pause = fl.Pause(start=8, duration=3)
    found = searched(busy, 1, until=20, at_most={"p99": 0.5}, faults=[pause])
    assert found
    assert "1 schedule missed the limit on `web.p99` in the last quarter" in found.cautions[0]


def test_limit_without_periods_applies_to_the_whole_run():
    def unmonitored(seed=1):
        sim = fl.Simulation(seed)
        db = fl.Backend(sim, "db", service_time=0.1)
        fl.Workload(sim, "web", fl.constant_rate(2), db.request)
        return sim

    options = {"measure": lambda run: {"worst": run.requests["duration"].max()}}
    found = searched(unmonitored, 4, at_most={"worst": 0.5}, faults=[fl.Pause()], **options)
    assert found.frame.select("rule", "faults").rows() == [("worst at most 0.5", 1)]
    assert not gate_of(found, unmonitored=unmonitored, **options)


def test_lost_work_is_no_rule():
    found = searched(shop, 6, faults=[fl.Crash(service="mail", duration=2)])
    assert found
    assert "no monitors and no limits" in found.cautions[0]


def test_rule_without_events_is_a_caution():
    def idle(seed=1):
        sim = kiosk(seed)
        testing.monitor(sim, ONCE).attach()
        return sim

    (caution,) = searched(idle, 2).cautions
    assert ONCE.name in caution
    assert "was never tested" in caution


def test_scenario_is_searched():
    found = searched("first_run", 3, until=4)
    assert (bool(found), found.schedules) == (True, 3)


def test_rule_that_breaks_with_some_seed_needs_no_fault():
    def unlucky(seed=1):
        sim = bank(seed, patience=99)
        if seed == 5:
            sim.call_at(3, lambda: sim.telemetry.emit("bank.charged_twice"))
        return sim

    found = searched(unlucky, 6)
    assert found.frame.select("seed", "faults").rows() == [(5, 0)]
    assert "without any fault" in found.headline


def test_schedule_that_cannot_run_fails_the_search():
    def picky(seed=1):
        return till(seed) if seed != 4 else 1 / 0

    found = searched(picky, 6)
    assert (bool(found), found.schedules) == (False, 5)
    assert "seed 4: ZeroDivisionError" in found.cautions[0]


def test_hit_that_does_not_replay_is_reported():
    calls = itertools.count()

    def moody(seed=1):
        sim = bank(seed, patience=99)
        if next(calls) == 5:
            sim.call_at(0.1, lambda: sim.telemetry.emit("bank.charged_twice"))
        return sim

    found = searched(moody, 4, faults=[fl.Pause()], seeds=1)
    assert not found
    assert "did not do so again" in found.cautions[0]


@pytest.mark.parametrize("is_shrinking", [False, True])
def test_ctrl_c_keeps_what_was_found(found, is_shrinking):
    def ctrl_c(done, total):
        if done == (found.runs - 1 if is_shrinking else 4 + 8 * 3 + 2):
            raise KeyboardInterrupt

    with pytest.warns(RunInterrupted) as warned:
        some = searched(till, 20, overrides=BUG if is_shrinking else {}, progress=ctrl_c)
    assert (bool(some), some.interrupted) == (False, True)
    assert some.headline.startswith("Partial result")
    assert not is_shrinking or some._chart().finding.startswith("Partial result")
    assert f"after {some.runs} runs" in str(warned.pop(RunInterrupted).message)
    if is_shrinking:
        title = some.plot().layout.title
        assert title.text.startswith("Partial result")
        assert "Shrinking did not finish" in title.subtitle.text
        assert some.cautions[0].startswith("Shrinking did not finish")
        assert not some.frame["minimal"].item()
        assert breaks(till, some.frame["seed"].item(), some.schedule(0))
    else:
        assert "2 of 20 schedules and 8 single faults" in some.headline
        assert some._chart().title.startswith("Partial result")


def test_total_of_the_progress_never_grows():
    calls = []
    found = searched(till, 20, overrides=BUG, progress=lambda *each: calls.append(each))
    totals = [total for _, total in calls]
    assert totals == sorted(totals, reverse=True)
    assert calls[-1] == (found.runs, found.runs)


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"schedules": 0}, "schedules"),
        ({"schedules": 10**9}, "runs"),
        ({"pairs": True}, "pairs"),
        ({"targets": ["bnak"]}, "no target 'bnak'. Choose from: 'bank'"),
        ({"targets": [3]}, "not a name"),
        ({"faults": [fl.CacheFlush()]}, "Nothing in the model"),
        ({"faults": [fl.Latency(delay=-1)]}, "delay"),
        ({"durations": [10]}, "does not fit"),
    ],
)
def test_wrong_arguments(options, message):
    with pytest.raises((ValueError, TypeError), match=message):
        searched(till, **{"schedules": 2} | options)
