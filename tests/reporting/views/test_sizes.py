"""The rounding of an incident's length."""

import pytest

from foundation_lab.reporting.views.incidents import _round_length


@pytest.mark.parametrize(
    ("seconds", "rounded"), [(179, 179), (181, 180), (10_700, 10_680), (11_000, 10_800)]
)
def test_length_is_rounded_to_minutes_or_hours_from_three_of_them(seconds, rounded):
    assert _round_length(seconds) == rounded
