"""Tables of known incidents."""

from pathlib import Path

import pytest

from foundation_lab.errors import InvalidFile
from foundation_lab.scenario.sections.alerts.incidents import incidents_in
from foundation_lab.units.clock import WallClock


def periods(folder: Path, offset: str, row: str) -> list[tuple[float, float]]:
    path = folder / "incidents.csv"
    path.write_text(f"start,end\n{row}\n", encoding="utf-8")
    clock = WallClock.of(f"2026-03-02T08:00:00{offset}", 86_400)
    return [(each.start, each.end) for each in incidents_in(path, clock, print)]


@pytest.mark.parametrize("offset", ["Z", "+01:00", "-08:00", "+05:30", "+05:45", "-03:30"])
def test_dates_without_a_zone_are_in_that_of_the_recording(tmp_path: Path, offset: str) -> None:
    assert periods(tmp_path, offset, "02 Mar 2026 09:00,02 Mar 2026 09:30") == [(3600, 5400)]


def test_dates_are_refused_if_no_zone_has_the_offset_of_the_recording(tmp_path: Path) -> None:
    with pytest.raises(InvalidFile):
        periods(tmp_path, "+01:15", "02 Mar 2026 09:00,02 Mar 2026 09:30")
    assert periods(tmp_path, "+01:15", "60,90") == [(60, 90)]
