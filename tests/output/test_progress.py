"""Progress and the live figure, with a clock that advances by 10 ms at each reading."""

import re
import sys
from functools import partial
from itertools import count
from types import SimpleNamespace

import numpy as np
import pytest
from typer.testing import CliRunner

from foundation_lab import Backend, Outage, Simulation, Window, Workload, inject, lab, poisson
from foundation_lab.cli.app import app
from foundation_lab.errors import RunInterrupted
from foundation_lab.experiments.impact.counterfactuals import counterfactual_for_report
from foundation_lab.output import progress
from foundation_lab.output.progress import Progress
from foundation_lab.reporting.views.live import LiveFigure
from foundation_lab.scenario.build import build
from foundation_lab.scenario.load import load_scenario
from tests.scenario.small import small


@pytest.fixture(autouse=True)
def clock(monkeypatch):
    monkeypatch.setattr(progress, "perf_counter", count(step=0.01).__next__)
    monkeypatch.setattr("multiprocessing.parent_process", lambda: None)


@pytest.fixture
def at_once(monkeypatch):
    for name in ("DELAY", "_PAUSE", "_PAUSE_FACTOR"):
        monkeypatch.setattr(progress, name, 0)


@pytest.fixture
def notebook(monkeypatch):
    """The successive states of the output of a cell."""
    shown = []

    def display(bundle, **_):
        shown.append(bundle["text/html"])
        return SimpleNamespace(update=display)

    ipython = SimpleNamespace(display=display, kernel=None, get_ipython=lambda: ipython)
    for name in ("IPython", "IPython.display"):
        monkeypatch.setitem(sys.modules, name, ipython)
    return shown


def test_bar_appears_after_a_second_with_the_remaining_time_and_is_removed(notebook):
    with Progress("<b>", "runs") as bar:
        for done in range(90):
            bar.update(done, 1000)
        assert notebook == []
        for done in range(90, 120):
            bar.update(done, 1000)
    assert re.fullmatch(r"<p>&lt;b&gt; <progress.* of 1,000 runs, 9 s left</p>", notebook[0])
    assert notebook[1:] == [""]


def test_run_shows_a_bar_unless_it_is_turned_off(notebook, at_once):
    lab.run("first_run", until=60, progress=False)
    assert notebook == []
    lab.run("first_run", until=60)
    assert "of 60 virtual seconds" in notebook[0]


def test_sweep_shows_its_bar_and_none_of_its_runs(notebook, at_once):
    lab.sweep(lambda seed: len(lab.run("first_run", until=40, seed=seed)), seeds=2, workers=0)
    assert "2 of 2 runs, 0 s left" in notebook[-2]
    assert "virtual" not in "".join(notebook)


@pytest.mark.parametrize(
    "verb", [lab.sweep, partial(lab.fault_sweep, at_most={"p50": "1s"})], ids=["sweep", "faults"]
)
def test_bar_of_an_experiment_is_there_before_its_first_run(notebook, verb):
    bars = []

    def stop():
        bars.append(len(notebook))
        raise KeyboardInterrupt

    def model(seed):
        sim = with_two_faults(seed)
        sim.call_at(1, stop)
        return sim

    with pytest.warns(RunInterrupted):
        verb(model, seeds=2, until=12, workers=0)
    assert bars == [1]
    assert notebook[-1] == ""


@pytest.mark.parametrize("run", [lab.run, lab.aggregate])
def test_live_figure_grows_remains_and_changes_no_digest(notebook, at_once, run):
    times = []
    watched = run("first_run", until=60, live=True, progress=times.append)
    assert len(set(notebook)) == len(times) + 1 > 1
    assert notebook[-1].startswith('<div class="fl-view">')
    assert watched.digest == run("first_run", until=60, progress=False).digest


def test_terminal_shows_80_columns_and_a_pipe_nothing(at_once, monkeypatch, capsys):
    lab.run("first_run", until=60, live=True)
    assert capsys.readouterr() == ("", "")
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    monkeypatch.setenv("TERM", "xterm")
    lab.run("first_run", until=60, live=True)
    shown = capsys.readouterr().err
    assert "of 60 virtual seconds" in shown
    assert re.search("p99 of successes +[▁-█]{30} last", shown)
    assert max(map(len, shown.splitlines()[-3:])) <= 80


def test_live_figures_are_those_of_the_recording():
    sim = build(load_scenario("first_run"))
    sim.run(until=3)
    with LiveFigure(sim, 123) as figure:
        for until in (3.3, 7.7, 10):
            sim.run(until=until)
            rate, _, p99, backlog = figure.lines()
    good = sim.recording.frame("request.finished").filter(outcome="ok")
    ended = [len(good.filter(good["time"].floor() == n)) for n in range(3, 10)]
    starts = (good["time"] - good["duration"]).floor()
    latencies = [good["duration"].filter(starts == n).to_numpy() for n in range(3, 10)]
    exact = [np.quantile(each, 0.99) for each in latencies]
    assert rate.values.tolist() == ended
    assert p99.values[:-1] == pytest.approx(exact[:-1])
    assert 0.9 * exact[-1] < p99.values[-1] <= exact[-1]  # some are still in flight
    assert backlog.values[-1] == len(sim.recording.open_requests())
    assert sim.recorder.readers == []


@pytest.mark.parametrize("has_alerts", [False, True], ids=["function", "alerts"])
def test_function_and_scenario_with_alerts_show_their_progress_too(notebook, at_once, has_alerts):
    model = small("alerts=[{alert: Up, expr: vector(1)}]") if has_alerts else lambda: build(small())
    times = []
    lab.run(model, until=40, live=True, progress=times.append)
    assert 0 < times[-1] <= 40
    assert notebook[-1].startswith('<div class="fl-view">')


def with_two_faults(seed=1):
    sim = Simulation(seed)
    db = Backend(sim, "db", service_time=0.001)
    Workload(sim, "web", poisson(100), db.request)
    for start in (10, 30):
        inject(sim, db, Outage(), when=Window(start=start, duration=2))
    return sim


@pytest.mark.parametrize(
    ("model", "rerun", "seconds"),
    [
        (with_two_faults, lab.impact, 180),
        (with_two_faults, lambda run: lab.anomalies(run, seeds=3), 120),
        ("first_run", lambda run: lab.anomalies(run, seeds=3), 120),
        (with_two_faults, counterfactual_for_report, 60),
        (with_two_faults, lab.reproduce, 60),
        ("first_run", lab.reproduce, 60),
    ],
)
def test_one_bar_moves_during_and_across_reruns(notebook, at_once, model, rerun, seconds):
    rerun(lab.run(model, until=60, progress=False))
    *bars, last = notebook
    done = [int(re.search(rf"(\d+) of {seconds} virtual seconds", bar)[1]) for bar in bars]
    assert done == sorted(done)
    assert {time // 60 for time in done if time % 60} == set(range(seconds // 60))
    assert last == ""


def test_a_bar_does_not_change_an_impact(notebook, at_once, monkeypatch):
    watched = lab.impact(lab.run(with_two_faults, until=60))
    monkeypatch.setattr(progress, "in_notebook", lambda: False)
    assert lab.impact(lab.run(with_two_faults, until=60)).frame.equals(watched.frame)


@pytest.mark.parametrize("model", [with_two_faults, "first_run"])
def test_replay_takes_progress(notebook, at_once, model):
    run, times, counts = lab.run(model, until=60, progress=False), [], []
    results = lab.sweep(model, seeds=2, until=1, workers=0, progress=False)
    quiet = lab.replay(run, seed=2, progress=False)
    assert lab.replay(run, seed=2, progress=times.append).digest == quiet.digest
    lab.replay(results, until=2, progress=lambda *done: counts.append(done))
    lab.replay(results, until=2)
    assert times
    assert counts == [(1, 2), (2, 2)]
    assert notebook == []
    lab.replay(run, seed=2)
    assert notebook


@pytest.mark.parametrize("is_quiet", [False, True])
def test_the_command_hides_the_bar_of_its_reruns_if_quiet(notebook, at_once, tmp_path, is_quiet):
    arguments = ["run", f"{__file__}:with_two_faults", "--until=40", f"--out={tmp_path / 'run'}"]
    assert CliRunner().invoke(app, arguments + ["--quiet"] * is_quiet).exit_code == 0
    assert ("of reruns" in "".join(notebook)) != is_quiet
