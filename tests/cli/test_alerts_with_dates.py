"""Dates in the output and the options of the command ``alerts``."""

import json
from datetime import UTC, datetime, timedelta

import polars as pl
import pytest
from typer.testing import CliRunner

from foundation_lab import formats
from foundation_lab.alerting import AlertRule, assess, backtest
from foundation_lab.cli.app import app

NOON = datetime(2026, 3, 14, 12, tzinfo=UTC)
SECONDS = range(0, 3600, 60)
DEPTHS = [500 * (1200 <= each < 1800) for each in SECONDS]


def recording(*, dated=True):
    times = [NOON + timedelta(seconds=each) for each in SECONDS] if dated else SECONDS
    return formats.read_series(pl.DataFrame({"time": times, "depth": DEPTHS}))


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    path = tmp_path_factory.mktemp("dates")
    recording().save(path / "dated")
    recording(dated=False).save(path / "undated")
    (path / "rules.yaml").write_text("groups: [{name: g, rules: [{alert: A, expr: depth > 9}]}]")
    return path


def alerts(folder, *options, name="dated", incidents=None):
    if incidents is not None:
        (folder / "known.csv").write_text(f"start,end\n{incidents}\n")
        options = (*options, "--incidents", str(folder / "known.csv"))
    arguments = ["alerts", str(folder / name), str(folder / "rules.yaml"), *options]
    return CliRunner().invoke(app, arguments)


def test_table_has_times_of_the_day(folder):
    shown = " ".join(alerts(folder).stdout.split())
    assert "A 12:20:00 12:20:00 12:30:00" in shown
    assert "2026-03-14 12:00:00" in shown
    assert "A 20:00 20:00 30:00" in " ".join(alerts(folder, name="undated").stdout.split())


def test_json_has_dates_beside_the_seconds(folder):
    document = json.loads(alerts(folder, "--json", incidents="1140,1800").stdout)
    (episode,) = document["episodes"]
    assert (episode["firing_at"], document["start"]) == (1200, "2026-03-14T12:00:00+00:00")
    assert episode["dates"]["firing_at"] == "2026-03-14T12:20:00+00:00"
    assert document["incidents"][0]["dates"]["start"] == "2026-03-14T12:19:00+00:00"


@pytest.mark.parametrize(
    "row",
    [
        "2026-03-14T12:19:00Z,2026-03-14T12:30:00Z",
        "2026-03-14 13:19:00+01:00,2026-03-14 12:30",
        "14.03.2026 12:19,14.03.2026 12:30",
        "3/14/2026 12:19 PM,3/14/2026 12:30 PM",
        "12:19,12:30",
        "12:19:00,12:30:00",
        "1773490740,1773491400",
        "1773490740000,1773491400000",
        "19m,30m",
        "46095.5131944444,46095.5208333333",
    ],
)
def test_incidents_are_read_in_many_forms(folder, row):
    (found,) = json.loads(alerts(folder, "--json", incidents=row).stdout)["incidents"]
    assert (found["start"], found["end"], found["time_to_detect"]) == (1140, 1800, 60)


def test_incidents_that_are_left_out_were_read_as_seconds_and_the_note_says_so(folder):
    result = alerts(folder, name="undated", incidents="46095.5131944444,46095.5208333333")
    assert "read as seconds" in " ".join(result.stderr.split())


@pytest.mark.parametrize("row", ["2026-03-14 09:19,09:30", "14.03.2026 09:19,14.03.2026 09:30"])
def test_start_gives_a_recording_its_date_and_time_zone(folder, row):
    options = ("--json", "--start", "2026-03-14T09:00:00+01:00")
    (found,) = json.loads(alerts(folder, *options, name="undated", incidents=row).stdout)[
        "incidents"
    ]
    assert (found["start"], found["end"]) == (1140, 1800)


def test_incidents_outside_the_recording_are_left_out_with_a_note(folder):
    rows = "2026-03-13 12:19,2026-03-13 12:30\n12:19,12:30\n2026-03-15 12:19,2026-03-15 12:30"
    run = alerts(folder, "--json", incidents=rows)
    assert json.loads(run.stdout)["assessment"][0]["recall"] == 1
    assert "Skipped 2 of 3 incidents" in run.stderr


@pytest.mark.parametrize(
    ("name", "row", "message"),
    [
        ("undated", "2026-03-14 12:19,2026-03-14 12:30", "with --start"),
        ("dated", "03/04/2026 12:19,03/04/2026 12:30", "such as 2026-01-31T12:00:00Z"),
        ("dated", "12:30,12:19", "ends before it starts"),
    ],
)
def test_unusable_incidents_are_refused(folder, name, row, message):
    assert message in str(alerts(folder, name=name, incidents=row).exception)


def test_assess_takes_dates():
    history = backtest(recording(), [AlertRule("A", "depth > 9")])
    found = assess(history, [(NOON + timedelta(minutes=19), "12:30")])
    assert found.incidents.select("start", "end").row(0) == (1140, 1800)
