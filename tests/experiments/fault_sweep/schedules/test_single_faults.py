"""What a search tries beside its random schedules, and when its finding nothing is no pass."""

import re

import pytest

import foundation_lab as fl
from foundation_lab import lab, telemetry, testing
from foundation_lab.agents import AgentRegistry, Network
from foundation_lab.documents.blocks import Listing, Section
from foundation_lab.errors import RunInterrupted, ignoring_warnings
from foundation_lab.output.progress import Progress
from tests.experiments.fault_sweep.models import bank, kiosk

PAUSE = {"faults": [fl.Pause()], "seeds": 1}


def searched(model, schedules=1, **options):
    defaults = {"until": 8, "workers": 0, "progress": False}
    return lab.fault_sweep(model, schedules=schedules, **defaults | options)


def code_under(title, blocks):
    (section,) = (each for each in blocks if isinstance(each, Section) and each.title == title)
    return next(each.text for each in section.blocks if isinstance(each, Listing))


def ticker(seed=1, *, late=(99, 99), in_seed=None):
    """A tick every 100 ms, which must not come after a gap whose length is within `late`."""
    sim = fl.Simulation(seed)

    def tick(agent):
        last = 0
        while True:
            yield 0.1
            telemetry.emit("clerk.ticked")
            if late[0] < sim.now - last < late[1] and in_seed in (None, seed):
                telemetry.emit("clerk.late")
            last = sim.now

    AgentRegistry(sim).register("clerk", main=tick)
    testing.monitor(sim, testing.never("clerk.late")).attach()
    return sim


def lease(seed=1, *, reads="now", is_built=True):
    """A lease of 5 s is renewed every second, so it never seems to have run out."""
    sim = fl.Simulation(seed)
    if is_built:
        fl.NodeClock(sim, "holder")

    def renew(agent):
        clock = fl.NodeClock.of(sim, "holder")
        while True:
            expires = getattr(clock, reads) + 5
            began = sim.now
            yield 1
            telemetry.emit("lease.renewed")
            if getattr(clock, reads) > expires and sim.now < began + 5:
                telemetry.emit("lease.lost")

    AgentRegistry(sim).register("holder", main=renew)
    testing.monitor(sim, testing.never("lease.lost")).attach()
    return sim


# -- Single faults ---------------------------------------------------------------------------------


def test_one_long_pause_is_found_with_any_seed_of_the_plain_sweep():
    found = searched(ticker, faults=[fl.Pause()], overrides={"late": (1.9, 9), "in_seed": 2})
    assert found.frame.select("seed", "schedules", "single_faults").rows() == [(2, 0, 1)]
    assert found.schedule(0) == [fl.Pause(service="clerk", start=1, duration=2)]
    assert found.frame["minimal"].item()
    assert "was violated by" not in str(found)
    assert lab.explain(found.recording(0)).faults == found.schedule(0)


def test_shorter_fault_that_the_plain_sweep_meets_by_bisection_is_found():
    def model(seed=1):
        def note(record):
            if record["duration"] == 0.2:
                sim.telemetry.emit("db.confused")

        sim = kiosk(seed)
        sim.telemetry.attach("note", "fault.cleared", note)
        testing.monitor(sim, testing.never("db.confused")).attach()
        return sim

    options = {"faults": [fl.Crash(service="db")], "seeds": 1, "durations": [0.2, 2]}
    assert searched(model, None, **options).frame["defect_at"].item() == 0.2
    found = searched(model, **options)
    assert found.frame["single_faults"].item() == 1
    assert found.schedule(0) == [fl.Crash(service="db", start=1, duration=0.2)]


def test_result_counts_what_was_tried():
    found = searched(ticker, 2, **PAUSE)
    assert (bool(found), found.schedules, found.single_faults) == (True, 2, 1)
    assert found.longest_fault == 2


def test_single_fault_without_time_to_recover_is_left_to_the_schedules():
    found = searched(ticker, durations=[5.5], **PAUSE)
    assert (bool(found), found.single_faults, found.longest_fault) == (True, 0, 5.5)


def test_target_that_a_seed_lacks_does_not_end_the_search():
    def model(seed=1):
        sim = ticker(seed)
        if seed == 1:
            fl.Backend(sim, "spare", service_time=1)
        return sim

    assert searched(model, faults=[fl.Pause()], seeds=[1, 2], until=2)


def test_single_fault_that_cannot_be_measured_does_not_pass():
    found = searched(ticker, measure=lambda run: {"n": 1 / (1 - run.faults.height)}, **PAUSE)
    assert (bool(found), found.single_faults) == (False, 0)
    assert "ZeroDivisionError" in found.cautions[0]


# -- Clocks ----------------------------------------------------------------------------------------


def test_clock_jump_is_found_and_the_offered_line_leaves_it_out():
    found = searched(lease, seeds=1)
    assert found.schedule(0) == [fl.ClockSkew(service="holder", offset=8, start=1, duration=0.02)]
    code = code_under("Clock jumps", found._blocks()).replace("until=", "workers=0, until=")
    exec(code, scope := {})
    assert (bool(scope["found"]), scope["found"].single_faults) == (True, found.single_faults - 4)


def test_jumps_only_add_to_the_schedules_of_a_correct_model():
    def faults(**options):
        runs = []

        def model(seed=1):
            runs.append(sim := lease(seed, reads="monotonic"))
            return sim

        assert searched(model, 6, seeds=1, **options)
        return [sim.recording.faults.select("fault", "start", "end").rows() for sim in runs[-6:]]

    with_jumps, without = faults(), faults(clock_jumps=False)
    assert with_jumps != without
    assert [[row for row in rows if row[0] != "clock_skew"] for rows in with_jumps] == without


def test_clock_that_is_created_too_late_to_jump_is_a_caution():
    (caution,) = searched(lease, seeds=1, overrides={"is_built": False}).cautions
    assert "`holder`" in caution


# -- No verdict ------------------------------------------------------------------------------------


def test_search_whose_faults_strike_nothing_does_not_pass():
    found = searched(ticker, 2, faults=[fl.Partition()], seeds=1)
    assert (bool(found), found.frame.height) == (False, 0)
    assert "no fault struck anything" in found.headline


def test_fault_that_only_moves_an_event_has_struck():
    def model(seed=1):
        def wait(agent):
            yield 2
            telemetry.emit("clerk.ticked")
            yield 99

        sim = fl.Simulation(seed)
        AgentRegistry(sim).register("clerk", main=wait)
        return sim

    assert searched(model, **PAUSE)


@pytest.mark.parametrize("schedules", [None, 2])
def test_undecided_history_does_not_pass_and_is_no_finding(schedules):
    def model(seed=1):
        def use(agent):
            for value in range(3):
                with history.op("x", "put", (agent.name, value)):
                    yield 1
                with history.op("x", "get") as op:
                    yield 0.1
                    op.result = ("a", value)

        sim = fl.Simulation(seed)
        history = testing.History(sim, budget=1)
        agents = AgentRegistry(sim, network=Network(sim))
        for name in "abcd":
            agents.register(name, main=use)
        return sim

    found = searched(model, schedules, faults=[fl.Pause(service="d")], durations=[0.1], seeds=1)
    assert not found
    assert "`linearizable`" in found.headline
    assert any("budget" in caution for caution in found.cautions)
    if schedules:
        assert found.frame.is_empty()
    else:
        assert found.frame["verdict"].item() == "undecided"


# -- What is shown ---------------------------------------------------------------------------------


@pytest.mark.parametrize("schedules", [None, 1])
@pytest.mark.parametrize("raises", [False, True])
def test_hints_run_as_pasted(schedules, raises, capsys):
    options = {"overrides": {"patience": 0.5, "raises": raises}, "durations": [1], **PAUSE}
    found = searched(bank, schedules, **options)
    expected = lab.explain(found.recording(0)).headline
    with ignoring_warnings():
        exec(code_under("See why", found._as_section()), {})
        assert expected in " ".join(capsys.readouterr().out.split())
        assert code_under("See why", found._as_section()) in str(found)  # it outlives the process
        in_notebook = code_under("See why", found._blocks())
        exec(re.sub(r"; (lab\..*)", r"; print(\1)", in_notebook), {"lab": lab})
        assert expected in " ".join(capsys.readouterr().out.split())


def test_interrupted_search_blames_no_fault_after_the_violation():
    def ctrl_c(done, total):
        if done == 8:
            raise KeyboardInterrupt

    with pytest.warns(RunInterrupted):
        found = searched(ticker, 9, overrides={"late": (0.15, 1.5)}, progress=ctrl_c, **PAUSE)
    row = found.frame.row(0, named=True)
    assert (row["minimal"], row["single_faults"]) == (False, 0)
    assert all(fault.start <= row["broken_at"] for fault in found.schedule(0))
    assert lab.explain(found.recording(0)).rule == row["rule"]
    assert found._chart().title.startswith("Partial result")


def test_progress_counts_down_the_likely_runs(monkeypatch):
    shown = []
    monkeypatch.setattr(Progress, "update", lambda _, done, total, text: shown.append(total - done))
    searched(ticker, 3, progress=True, **PAUSE)
    assert (shown[0], shown[-1]) == (3, 0)
    assert shown == sorted(shown, reverse=True)
