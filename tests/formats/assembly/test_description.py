"""The totals that the user compares with what the file should contain."""

import polars as pl
import pytest

from foundation_lab import formats

NOON = 1_772_452_800


def test_totals_give_counts_shares_and_durations():
    frame = pl.DataFrame(
        {
            "start": [NOON, NOON + 1, NOON + 2],
            "duration_ms": [12.345, 250.5, 1500],
            "service": ["web", "db", "web"],
            "status": [200, 504, 500],
        }
    )
    assert formats.read(frame).facts.notes[:4] == (
        "3 calls of 2 services, 2026-03-02 12:00:00 to 12:00:03 UTC",
        "services: web (2), db (1)",
        "failed: 2 of 3 (66.7 %): error (1), timeout (1)",
        "durations: median 250 ms, longest 1.5 s",
    )


@pytest.mark.parametrize(
    ("starts", "period"),
    [
        ([NOON, NOON + 86_400], "2026-03-02 12:00:00 to 2026-03-03 12:00:00 UTC"),
        ([0, 9], "in 9.5 s without dates"),
    ],
)
def test_period_names_a_second_day_or_the_lack_of_dates(starts, period):
    frame = pl.DataFrame({"start": starts, "duration_ms": 500})
    assert formats.read(frame).facts.notes[:3] == (
        f"2 calls of 1 service, {period}",
        "services: dataframe (2)",
        "failed: unknown",
    )


@pytest.mark.parametrize(("services", "end"), [(12, "s11 (1)"), (14, "s11 (1) and 2 more")])
def test_twelve_services_are_named(services, end):
    names = [f"s{n:02}" for n in range(services)]
    frame = pl.DataFrame({"start": NOON, "duration_ms": 5, "service": names})
    assert formats.read(frame).facts.notes[1].endswith(end)


def test_samples_and_log_records_are_counted(tmp_path):
    path = tmp_path / "app.log"
    path.write_text(f"time={NOON} level=info msg=up\ntime={NOON + 1} level=info msg=down\n")
    metrics = pl.DataFrame({"time": [NOON, NOON + 60], "cpu": [1, 2], "heap": [3, None]})
    notes = formats.read(path, metrics).facts.notes
    assert notes[0].startswith("2 log records, 3 samples of 2 metrics, ")
    assert notes[1] == "metrics: cpu (2), heap (1)"
