"""The tables of a summary in the report of an import."""

from foundation_lab.reporting.imported_tables import for_imports

from foundation_lab.reporting import summarise
from foundation_lab.reporting.tables import Column, Table
from tests.reporting.worlds import play


def test_call_of_a_model_counts_once_although_it_also_has_spans():
    rows = (
        ("small", "foundation.model.call"),
        ("small", "call.finished"),
        ("db", "call.finished"),
    )
    columns = (Column("service", "text"), Column("event", "text"))
    (shown,) = for_imports([Table("durations", "", columns, rows, "")], summarise(play([], 1)))
    assert shown.rows == (("small", "model.call"), ("db", "calls in requests"))
