"""Progress and the live figure, with a clock that advances by 10 ms at each reading."""

import re
import sys
from itertools import count
from types import SimpleNamespace

import numpy as np
import pytest

from foundation_lab import lab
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
    seconds = [good.filter(good["time"].floor() == n)["duration"].to_numpy() for n in range(3, 10)]
    assert rate.values.tolist() == list(map(len, seconds))
    assert p99.values == pytest.approx([np.quantile(each, 0.99) for each in seconds])
    assert backlog.values[-1] == len(sim.recording.open_requests())
    assert sim.recorder.readers == []


@pytest.mark.parametrize("has_alerts", [False, True], ids=["function", "alerts"])
def test_function_and_scenario_with_alerts_show_their_progress_too(notebook, at_once, has_alerts):
    model = small("alerts=[{alert: Up, expr: vector(1)}]") if has_alerts else lambda: build(small())
    times = []
    lab.run(model, until=40, live=True, progress=times.append)
    assert 0 < times[-1] <= 40
    assert notebook[-1].startswith('<div class="fl-view">')
