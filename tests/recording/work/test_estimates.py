"""Work that could not be followed gives bounds, and a caution wherever they are shown."""

import os
import warnings

import pytest
from typer.testing import CliRunner

from foundation_lab import Backend, Pause, Simulation, SlowDown, Workload, inject, lab, timestamps
from foundation_lab.cli import app
from foundation_lab.documents.html_text import Style
from foundation_lab.errors import EstimatedSuccess
from foundation_lab.recording.manifest.followed_work import Estimate
from foundation_lab.recording.work.estimates import NEEDS_FUNCTION, caution_on
from foundation_lab.reporting import summarise


def shop(seed=1, *, exports=(50, 70), breaks=False, keep="events"):
    sim = Simulation(seed, keep=keep)
    Workload(sim, "web", timestamps(range(99)), lambda: sim.sleep(0.1))
    Workload(sim, "exports", timestamps(exports), lambda: sim.sleep(90))
    if breaks:  # it is not self-contained any more
        sim.call_at(101, lambda: os.getpid() and None)
    return sim


def counts(run):
    return [(each.group, each.in_flight, each.overdue) for each in run.facts.estimates]


def test_same_events_give_the_measured_rate_or_a_warning(tmp_path):
    measured = lab.run(shop, until=100)
    with pytest.warns(EstimatedSuccess) as warned:
        guessed = lab.run(shop(), until=100)
    assert (guessed.digest, len(warned)) == (measured.digest, 1)
    assert (summarise(measured).requests.success, summarise(measured).run.estimate) == (1, None)
    assert summarise(guessed).requests.bounds["success"] == (99 / 101, 1)
    assert counts(lab.load(guessed.save(tmp_path / "run"))) == [("exports", 2, 2)]
    assert counts(guessed.between(0, 40)) == []


def test_cell_and_report_of_a_held_simulation_have_the_caution(tmp_path):
    sim = shop()
    sim.run(until=100)
    caution = caution_on([Estimate("requests", "exports", 2, 2, NEEDS_FUNCTION)])
    assert summarise(sim.recording).run.estimate == caution
    report = lab.report(sim.recording, tmp_path / "report.html").read_text(encoding="utf-8")
    for page, is_page in ((sim.recording._repr_html_(), False), (report, True)):
        assert Style(is_page).sentence(NEEDS_FUNCTION) in page


def test_run_without_suspect_work_is_no_estimate(recwarn):
    assert counts(lab.run(shop(exports=[1]), until=100)) == []
    assert not recwarn


def test_warning_is_never_an_error():
    with warnings.catch_warnings(action="error", record=True) as warned:
        run = lab.aggregate(shop, until=100, overrides={"breaks": True, "keep": "aggregates"})
    assert ([each.category for each in warned], counts(run)) == (
        [EstimatedSuccess],
        [("exports", 2, 2)],
    )


def test_sweep_warns_once_and_keeps_the_caution(tmp_path):
    for resumed in (0, 4):
        with pytest.warns(EstimatedSuccess) as warned:
            results = lab.sweep(
                shop, {"breaks": [False, True]}, seeds=2, until=100, workers=0, out=tmp_path
            )
        (warning,) = (each for each in warned if each.category is EstimatedSuccess)
        assert str(warning.message) in results.cautions
        assert results.resumed == resumed


@pytest.mark.parametrize(("stall", "expected"), [(70, 1), (None, 50 / 99)])
def test_stall_that_was_followed_is_no_estimate(stall, expected):
    def model():
        def page():
            yield 0.1 if sim.now < 50 else stall or sim.event()

        sim = Simulation()
        Workload(sim, "web", timestamps(range(99)), page)
        return sim

    run = lab.run(model, until=100)
    assert (counts(run), summarise(run).requests.success) == ([], expected)
    assert not summarise(run).run.estimate


def test_stream_that_never_finishes_anything_is_a_confirmed_standstill():
    def model():
        sim = Simulation()
        db = Backend(sim, "db", service_time=0.1)
        inject(sim, db, Pause(start=1))
        Workload(sim, "web", timestamps(range(10, 99)), db.request)
        return sim

    run = lab.run(model, until=100)
    assert (counts(run), summarise(run).requests.standstill) == ([], 10)


def test_single_request_that_waits_beyond_the_timetable_is_not_lost():
    def model():
        sim = Simulation()
        db = Backend(sim, "db", service_time=1)
        inject(sim, db, SlowDown(start=1, duration=1, factor=2))

        def board():
            yield 10 if sim.now < 90 else sim.event()

        Workload(sim, "cars", timestamps(range(5, 100, 10)), board)
        return sim

    run = lab.run(model, until=100)
    assert (run.facts.is_drained, summarise(run).requests.success) == (True, 1)


@pytest.mark.filterwarnings("default::foundation_lab.errors.EstimatedSuccess")
def test_quiet_command_still_warns(tmp_path):
    with pytest.warns(EstimatedSuccess) as warned:
        lab.run(shop, until=100, overrides={"breaks": True})
    options = ["--until=100", "--set=breaks=true", "--quiet", f"--out={tmp_path / 'run'}"]
    result = CliRunner().invoke(app, ["run", f"{__file__}:shop", *options])
    assert result.exit_code == 0
    assert str(warned[0].message) in " ".join(result.stderr.split())
