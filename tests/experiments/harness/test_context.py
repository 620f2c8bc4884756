"""Every result of an experiment reads in one order, and says what was run."""

from dataclasses import replace

import pytest
from bs4 import BeautifulSoup

from foundation_lab import Crash, Pause, lab
from foundation_lab.analytics.run_metrics.outcome import Outcome
from foundation_lab.analytics.streams.account import idle
from foundation_lab.analytics.verdicts.limits import Limit
from foundation_lab.charts.drawing.marks import Points, Rule
from foundation_lab.documents.blocks import Context, Figure, KeyFigures, Paragraph, Role
from foundation_lab.documents.order import in_reading_order
from foundation_lab.documents.table import Table
from foundation_lab.experiments.gate.api import Verdicts
from foundation_lab.experiments.sweep.display.time_series import successes_over_time
from tests.experiments.fault_sweep.models import kiosk
from tests.experiments.sweep.display.by_hand import costs, measured, over_n, served

HERE = {"until": 12, "warm_up": 2, "workers": 0, "progress": False}
LIMIT = {"at_most": {"p99": "500ms"}}


@pytest.fixture(scope="module")
def results():
    sweep = lab.sweep(kiosk, {"service_time": [0.3, 0.2, 0.01]}, seeds=2, faults=False, **HERE)
    faults = [Crash(service="api"), Pause(service="db")]
    return {
        "sweep": sweep,
        "best": sweep.best("p99"),
        "gate": lab.gate(kiosk, seeds=2, faults=False, **LIMIT, **HERE),
        "find": lab.find(
            kiosk, "service_time", [0.9, 0.01], faults=False, **LIMIT, **HERE | {"until": 4}
        ),
        "fault sweep": lab.fault_sweep(
            kiosk, faults=faults, durations=[0.1, 1, 2], seeds=1, **LIMIT, **HERE
        ),
    }


KINDS = ["sweep", "best", "gate", "find", "fault sweep"]


def figures(result):
    return {each.label: each for each in result._card.figures}


def kind_of(block):
    return block.role if isinstance(block, Paragraph) else type(block)


@pytest.mark.parametrize("kind", KINDS)
def test_result_has_the_one_order(results, kind):
    order = [Context, Role.HEADLINE, KeyFigures, Figure, Table, Role.METHOD]
    found = map(kind_of, in_reading_order(results[kind]._blocks()))
    assert [each for each in dict.fromkeys(found) if each in order] == order
    assert 2 <= len(results[kind]._card.figures) <= 4


@pytest.mark.parametrize("kind", KINDS)
def test_report_names_the_model_and_its_warm_up(results, kind, tmp_path):
    page = results[kind].report(tmp_path / "r.html").read_text("utf-8")
    header = BeautifulSoup(page, "html.parser").header
    assert header.h1.text.startswith("kiosk")
    assert "first 2 s excluded" in header.text


@pytest.mark.parametrize("kind", KINDS)
def test_only_a_browser_gets_a_chart_and_nothing_reruns(results, kind, monkeypatch):
    monkeypatch.setattr("foundation_lab.Simulation.run", None)
    assert BeautifulSoup(results[kind]._repr_html_(), "html.parser").img
    monkeypatch.setattr("foundation_lab.experiments.harness.context.in_document", None)
    assert results[kind].headline in str(results[kind])


def test_chart_over_time_marks_the_warm_up(results):
    (lane,) = successes_over_time(results["sweep"]).lanes
    assert "warm-up" in lane


def test_interrupted_result_says_so_in_its_plot(results):
    def stopped(whole):
        return replace(whole, interrupted=True)

    partial = [
        stopped(results["sweep"]),
        stopped(results["sweep"]).best("p99"),
        stopped(results["fault sweep"]),
        *(
            replace(results[kind], results=stopped(results[kind].results))
            for kind in ("gate", "find")
        ),
    ]
    for result in partial:
        chart = result._chart()
        assert "Partial" in chart.title
        assert "Partial" in (chart.finding or chart.title)
    assert not any("Partial" in result._chart().title for result in results.values())


def test_analysis_of_an_interrupted_sweep_says_so(results):
    table = lab.percentiles(replace(results["sweep"], interrupted=True))
    assert any("interrupted" in caution for caution in table.cautions)
    assert "interrupted" in table.plot().layout.title.subtitle.text


def test_sweep_shows_its_best_and_worst_setting_and_its_runs():
    shown = figures(over_n(served(p99=1), served(p99=4), served(p99=0.25), Outcome("Broken")))
    best, worst = shown["best p99 latency"], shown["worst p99 latency"]
    assert (best.value, best.tone, best.mark, "n=3" in best.reference) == (
        "250 ms",
        "good",
        "▼ 4.0×",
        True,
    )
    assert (worst.value, worst.tone, "n=2" in worst.reference) == ("4 s", "bad", True)
    assert (shown["runs done"].value, shown["runs done"].tone) == ("3 of 4", "bad")


@pytest.mark.parametrize(
    "results",
    [
        costs(1, 9),
        over_n(served(p99=1), served(p99=1.01)),
        over_n(served(0.5), served(0.5, p99=0.1)),
    ],
    ids=["no direction", "no clear difference", "many failures"],
)
def test_no_setting_is_called_best_without_evidence(results):
    assert [label.split()[0] for label in figures(results)] == ["lowest", "highest", "runs"]
    assert not any(each.tone for each in results._card.figures)


def test_gate_has_a_dot_for_each_seed_and_its_worst_value():
    gate = Verdicts(replace(costs([3, 7, 4, 9]), limits=[Limit("cost", 5, is_upper=True)]))
    assert [(each.value, each.tone) for each in gate._card.figures] == [
        ("2 of 4", "bad"),
        ("9", "bad"),
    ]
    chart = gate._chart()
    dots = {each.name: (list(each.x), list(each.y)) for each in chart.marks if type(each) is Points}
    assert dots == {"met": ([0, 2], [3, 4]), "missed": ([1, 3], [7, 9])}
    assert [guide.start.y for guide in chart.guides if type(guide) is Rule] == [5]


def test_gate_shows_the_objectives_that_came_closest_to_their_limits_first():
    limits = [
        Limit(name, value, is_upper=True) for name, value in {"a": 9, "b": 600, "c": 2}.items()
    ]
    gate = Verdicts(replace(over_n([measured(a=1, b=500, c=3)] * 2), limits=limits))
    assert [each.value for each in gate._card.figures[1:]] == ["3", "500", "1"]


def test_interrupted_gate_counts_no_seed_as_passed():
    results = replace(costs([1, 1]), limits=[Limit("cost", 5, is_upper=True)], interrupted=True)
    assert list(figures(Verdicts(results))) == ["runs done"]


def test_streams_are_in_natural_order():
    clients = tuple(idle(f"web{n}", 1) for n in (10, 2, 1))
    assert over_n(Outcome(clients=clients)).clients == ["web1", "web2", "web10"]


def test_bar_of_a_fault_changes_at_the_shortest_duration_that_breaks_the_model(results):
    found = results["fault sweep"]
    chart = found._chart()
    steps = list(chart.panels[0].x.tick_labels)
    assert steps == ["100 ms", "1 s", "2 s"]
    assert found.frame.filter(fault="pause")["breaks_at"].item() == 1
    pause = [
        (mark.name, start + 0.5, length)
        for mark in chart.marks
        for row, start, length in zip(mark.places, mark.starts, mark.lengths, strict=True)
        if row == "db pause"
    ]
    assert pause == [("tolerated", 0, 1), ("limit missed", 1, 2)]
    breaking = found.frame["breaks_at"].drop_nulls()
    assert figures(found)["faults that break it"].value == str(len(breaking))
