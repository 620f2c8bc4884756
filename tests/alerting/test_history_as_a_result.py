"""The history of a backtest has the members of a result, a plot and a report."""

import pickle

import msgspec
import numpy as np
import pytest
from python_calamine import CalamineWorkbook

from foundation_lab import Simulation, lab
from foundation_lab.alerting import AlertRule, backtest_series
from foundation_lab.recording.missing_data.cautions import INTERRUPTED
from foundation_lab.telemetry.metrics import Series

TIMES = [0, 60, 120, 180, 240, 300]
DEPTHS = [
    Series("depth", {"queue": "mail"}, TIMES, [5, 200, 200, 5, 200, 200]),
    Series("depth", {"queue": "sms"}, TIMES, [5, 200, 5, 5, 5, 5]),
]


def history_of(expression="depth > 100", wait=60):
    return backtest_series(DEPTHS, [AlertRule("Full", expression, for_=wait)], until=330, every=60)


def bars_in(figure):
    names = dict(zip(figure.layout.yaxis.tickvals, figure.layout.yaxis.ticktext, strict=True))
    return {
        trace.name: sorted(zip(map(names.get, trace.y), trace.base, trace.x, strict=True))
        for trace in figure.data
    }


def test_frame_has_every_alert_and_the_headline_counts_those_that_fired():
    history = history_of()
    assert history.frame["firing_at"].to_list() == [120, None, 300]
    assert history.headline.startswith("2 alerts of 1 rule")
    assert history.cautions == ()
    assert pickle.loads(pickle.dumps(history)).frame.equals(history.frame)


def test_plot_has_a_bar_for_each_period_of_pending_and_firing():
    figure = lab.plot(history_of())
    mail, sms = "Full [queue=mail]", "Full [queue=sms]"
    assert bars_in(figure) == {
        "pending": [(mail, 60, 60), (mail, 240, 60), (sms, 60, 60)],
        "firing": [(mail, 120, 60), (mail, 300, 30)],
    }
    assert tuple(figure.layout.xaxis.range) == (0, 330)
    assert list(bars_in(history_of(wait=0).plot())) == ["firing"]


def test_plot_follows_the_wall_clock():
    sim = Simulation(start="2026-03-02T09:00+01:00")
    sim.call_at(20, lambda: sim.telemetry.emit("disk.failed"))
    history = lab.backtest(lab.run(sim, until=60), [AlertRule("Disk", "disk_failed_total > 0")])
    ((_, start, milliseconds),) = bars_in(history.plot())["firing"]
    assert (np.datetime64(start), milliseconds) == (np.datetime64("2026-03-02T09:00:30"), 30_000)


@pytest.mark.parametrize("expression", ["dept > 100", "absent(dept)"])
def test_note_on_a_rule_is_a_caution_whether_or_not_it_fired(expression, tmp_path):
    history = history_of(expression)
    (caution,) = history.cautions
    assert "dept" in caution
    assert "dept" in history.plot().to_json()
    for name in "alerts.html", "alerts.md":
        assert "dept" in history.report(tmp_path / name).read_text("utf-8")
    assert history.report(tmp_path / "alerts.xlsx").exists()


def test_missing_data_is_a_caution_but_no_failure_of_a_rule():
    run = lab.run("first_run", until=1)
    run.facts = msgspec.structs.replace(run.facts, cautions=(INTERRUPTED,))
    history = lab.backtest(run, [AlertRule("Always", "vector(1)")])
    assert (history.cautions, history.failures) == ((INTERRUPTED.note,), ())


def test_workbook_has_a_row_for_each_alert(tmp_path):
    path = history_of().report(tmp_path / "alerts.xlsx", numbers=True)
    sheet = CalamineWorkbook.from_path(path).get_sheet_by_name("alerts", load_merged_cells=False)
    headings, *rows = sheet.to_python()
    assert headings[-2:] == ["resolved_at (s)", "duration (s)"]
    assert [row[-1] for row in rows] == [60, "", 30]
