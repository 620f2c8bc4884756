"""The room that an opening takes in a picture, and the rounding of an incident's length."""

import pytest

from foundation_lab.documents.view import Opening
from foundation_lab.reporting.views.incidents import _round_length


@pytest.mark.parametrize(
    ("sentence", "reasons", "lines"),
    [("", [], 0), ("a" * 89, [], 2), ("a" * 90, [], 3), ("a\nb", [("Why", "c")], 4)],
)
def test_opening_takes_a_line_for_ninety_characters_and_one_to_spare(sentence, reasons, lines):
    assert Opening(sentence, is_trouble=False, reasons=reasons).height == 26 * lines


@pytest.mark.parametrize(
    ("seconds", "rounded"), [(179, 179), (181, 180), (10_700, 10_680), (11_000, 10_800)]
)
def test_length_is_rounded_to_minutes_or_hours_from_three_of_them(seconds, rounded):
    assert _round_length(seconds) == rounded
