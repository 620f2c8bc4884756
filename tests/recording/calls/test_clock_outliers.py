"""A few calls with a wrong clock are named, and do not hide an incident."""

import numpy as np
import polars as pl
import pytest

from foundation_lab import formats, lab
from foundation_lab.investigation import survey
from foundation_lab.recording.calls.clock_outliers import clock_outliers_of

BEGIN = 10**7


def read(*others):
    """Return ten minutes of calls that are slow from second 300 to 400, and other calls."""
    start = np.concatenate([np.arange(3_000) / 5, others])
    is_slow = (start >= 300) & (start < 400)
    took = np.random.default_rng(1).lognormal(-4, 0.3, len(start)) * (1 + 4 * is_slow)
    rows = pl.DataFrame({"start": start + BEGIN, "took": took})
    return formats.read_calls(rows, start="start", duration="took", unit="s")


@pytest.mark.parametrize(
    ("others", "count"), [([-(10**6)], 1), ([10**6, 10**6 + 1], 2), ([-(10**4), 10**4], 2)]
)
def test_the_import_warns_of_outliers(others, count):
    with pytest.warns(formats.DoesNotFit, match=f"{count} calls? lies? far outside"):
        recording = read(*others)
    assert clock_outliers_of(recording) == pytest.approx(
        (count, BEGIN, BEGIN + 599.8), rel=0, abs=1e-3
    )


@pytest.mark.parametrize("others", [[], [-2_000], 10**6 + np.arange(300)])
def test_a_pause_or_a_second_period_is_not_a_fault(others):
    assert clock_outliers_of(read(*others)) is None


@pytest.mark.filterwarnings("ignore::foundation_lab.formats.DoesNotFit")
@pytest.mark.parametrize("large", [1_000, survey.LARGE])
def test_an_incident_is_found_beside_an_outlier(monkeypatch, large):
    monkeypatch.setattr(survey, "LARGE", large)
    found = lab.investigate(read(-(10**6)))
    assert (found.start - BEGIN, found.end - BEGIN) == pytest.approx((300, 400), abs=3)
    assert "1 call lies far outside" in repr(found)
