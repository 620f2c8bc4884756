"""Objects in the cells of a table."""

from itertools import count

import pytest

from foundation_lab.tables.objects import read_mapping, read_object


@pytest.mark.parametrize(
    ("cell", "value"),
    [
        ("12", None),
        (12, None),
        ([1], [1]),
        ("{'paid': true}", {"paid": True}),
        ("[Decimal('1.5'), date(2030, 1)]", ["1.5", None]),
        (r"['cut \ud83d', 'C:\data']", ["cut ?", r"C:\data"]),
        ("[<Role.USER: 1>, '<b>']", [None, "<b>"]),
    ],
    ids=count(),
)
def test_cell_gives_the_plain_values_of_its_object(cell, value):
    assert read_object(cell) == value


@pytest.mark.parametrize(
    "cell", ["[('a', 1), ('b', None), ('c', 1, 2)]", [{"key": "a", "value": 1}, "bc"]]
)
def test_pairs_with_a_value_become_a_mapping(cell):
    assert read_mapping(cell) == {"a": 1}
