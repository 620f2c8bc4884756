"""A dataframe as the table of a card."""

import polars as pl

from foundation_lab.documents.card import Card
from foundation_lab.documents.frame_cards import with_frame


def test_columns_are_written_by_their_kind():
    row = {"wait": 0.25, "at": 1234.5, "time": 1234.5, "pod": 4711, "count": 4711, "note": None}
    card = with_frame(Card(""), pl.DataFrame([row]), {"wait": "seconds", "at": "time"})
    assert card.table.rows == [["250 ms", "1,234.500 s", "1,234.500", "4711", "4,711", "—"]]
    assert card.footer_line == "The frame itself holds durations in seconds."
    assert card.without_advice().footer_line == ""


def test_long_frame_shows_its_ends_but_never_hides_a_single_row():
    whole, cut = (
        with_frame(Card(""), pl.DataFrame({"n": range(n)}), {}, most_rows=2) for n in (3, 4)
    )
    assert (whole.table.rows, whole.footer_line) == ([["0"], ["1"], ["2"]], "")
    assert (cut.table.rows, cut.footer_line) == ([["0"], ["…"], ["3"]], "4 × 1 (rows × columns).")
