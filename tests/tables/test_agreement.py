"""The parts of a file get the answers that hold for all of it."""

import polars as pl
import pytest

from foundation_lab.tables import agreement
from foundation_lab.tables.agreement import Exchange, Knowledge, agreed, apart, reading_part


@pytest.fixture
def file():
    return Knowledge(head=b"time,status")


def ask(file, position, function, *arguments):
    with reading_part(file, Exchange(position)):
        return function(*arguments)


def test_rule_gets_the_different_findings_of_each_part_in_the_order_of_the_file(file):
    for position, found in ((2, "c"), (0, "a"), (2, "c"), (2, "d"), (1, "a")):
        answer = ask(file, position, agreed, "key", found, list)
    assert answer == ["a", "a", "c", "d"]
    assert ask(file, 0, agreed, "other key", "z", list) == ["z"]


def test_part_is_outdated_only_if_one_of_its_answers_changes(file):
    first = Exchange(0)
    with reading_part(file.copy(), first):
        agreed("width", 5, max), agreed("height", 1, max)
    assert file.findings == {}
    first.add_to(file)

    ask(file, 1, agreed, "width", 4, max)
    ask(file.copy(), 2, agreed, "width", 6, max)
    assert not first.is_outdated(file)
    ask(file, 2, agreed, "width", 6, max)
    assert first.is_outdated(file)


def test_decisions_are_kept_apart_only_within_the_block(file):
    with reading_part(file, Exchange(0)):
        agreed("key", 1, list)
        with apart("nginx"):
            assert agreed("key", 2, list) == [2]
        assert agreed("key", 3, list) == [1, 3]
    with apart("nginx"):
        assert agreed("key", 4, list) == [4]


def test_file_that_is_read_whole_decides_alone_but_knows_the_end_of_earlier_files():
    file, exchange = Knowledge(end_before=7), Exchange(0)
    values = pl.Series("day", [1, 2])
    with reading_part(file, exchange):
        assert [agreed("key", each, list) for each in (1, 2)] == [[1], [2]]
        assert agreement.neighbours("days", [1]) == ([], [])
        assert agreement.with_later("days", values) is values
        assert agreement.from_earlier("rows", values.to_frame()).shape == (0, 1)
        assert (agreement.head_of_file(), agreement.end_of_earlier_files()) == (None, 7)
    assert not exchange.is_outdated(file)
    assert exchange.is_outdated(Knowledge(end_before=8))
    assert agreement.end_of_earlier_files() is None


def test_neighbours_are_the_changes_before_and_after_a_part(file):
    for position, values in {4: [7, 1], 0: [1, 2], 1: [2, 3, 4], 3: [6, 7]}.items():
        ask(file, position, agreement.neighbours, "days", values)
    assert ask(file, 2, agreement.neighbours, "days", [4, 5, 6]) == ([1, 2, 3], [7, 1])


def test_values_are_followed_by_their_changes_in_later_parts(file):
    for position, values in {0: [9], 2: [2, 2, 3, 3, 4]}.items():
        ask(file, position, agreement.with_later, "days", pl.Series(values))
    found = ask(file, 1, agreement.with_later, "days", pl.Series("day", [1, 1, 2], pl.Int8))
    assert (found.name, found.dtype, found.to_list()) == ("day", pl.Int8, [1, 1, 2, 3, 4])


def test_part_gets_the_last_300_rows_of_the_one_before_even_if_they_equal_its_own(file):
    parts = [range(5), range(400), range(400), range(1)]
    found = [
        ask(file, position, agreement.from_earlier, "rows", pl.DataFrame({"n": part}))["n"]
        for position, part in enumerate(parts)
    ]
    last = [*range(100, 400)]
    assert [each.to_list() for each in found] == [[], [*range(5)], last, last]


def test_lines_of_the_first_part_that_can_decide_are_used_by_all(file):
    def lines(position, values):
        found = ask(file, position, agreement.deciding_lines, "key", pl.Series(values), decide)
        return found.to_list()

    def decide(values):
        return False if values.max() > 1 else None

    assert lines(0, [0, 1]) == [0, 1]
    assert lines(2, range(299)) == [*range(299)]
    with reading_part(file, later := Exchange(3)):
        agreement.deciding_lines("key", pl.Series([5]), decide)
    assert lines(1, range(300)) == lines(0, [0, 1]) == [*range(0, 300, 2)]
    assert not later.is_outdated(file)


def test_each_part_gets_all_columns_in_their_widest_types(file):
    ask(file, 0, agreement.with_all_columns, pl.DataFrame({"a": [0.5], "b": ["x"]}))
    found = ask(file, 1, agreement.with_all_columns, pl.DataFrame({"c": [True], "a": [2]}))
    assert [*found.schema.items()] == [("a", pl.Float64), ("b", pl.String), ("c", pl.Boolean)]
    assert found.rows() == [(2, None, True)]


@pytest.mark.parametrize(
    ("rule", "findings", "answer"),
    [
        (agreement.first_known, [None, 0, 1], 0),
        (agreement.first_known, [None], None),
        (agreement.in_any, [{1, 2}, {2, 3}], {1, 2, 3}),
        (agreement.in_all, [{1, 2}, {1, 2, 3}, {2, 3}], {2}),
        (agreement.in_most_rows, [(1, 1), (4, 9)], False),
        (agreement.in_most_rows, [(0, 1), (5, 8)], True),
    ],
)
def test_rules(rule, findings, answer):
    assert rule(findings) == answer
