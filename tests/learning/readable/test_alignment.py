"""Plans as rows of a table. A word such as ``abb`` stands for calls to a, b and b."""

import pytest

from foundation_lab.learning.readable.alignment import align
from tests.learning.by_hand import plans, request, sequence


def table(words, kinds=99):
    return align(plans(*(sequence(*word) for word in words.split())), kinds)


def word_of(row):
    return "".join(shape[0][0][0] for shape in row.plan.shapes)


@pytest.mark.parametrize(
    ("words", "columns", "width"),
    [
        ("ac bc ab", [[0, 2], [1, 2], [0, 1]], 3),
        ("aba ba", [[0, 1, 2], [1, 2]], 3),
        ("ca abc", [[0, 1], [1, 2, 3]], 4),
        ("abac adac", [[0, 1, 3, 4], [0, 2, 3, 4]], 5),
    ],
)
def test_columns_contain_every_plan_in_its_order(words, columns, width):
    rows, found = table(words)
    assert [[column for column, _ in row.places] for row in rows] == columns
    assert found == width


def test_repeated_stage_is_one_column_for_each_number_of_repetitions():
    rows, width = table("abbb abbb abb")
    assert [row.places for row in rows] == [[(0, 1), (1, 3)]] * 2 + [[(0, 1), (2, 2)]]
    assert width == 3


def test_kinds_within_the_limit_keep_their_own_plans():
    own = plans(*(sequence(*word) for word in ["a"] * 9 + ["b", "c"]))
    assert all(row.plan is plan for row, plan in zip(align(own, 3)[0], own, strict=True))


@pytest.mark.parametrize(
    ("words", "kinds", "shown"),
    [
        ("z yy xxx wwww vvvvv uuuuuu", 2, "yy yy yy vvvvv vvvvv vvvvv"),
        ("a a a a bb ccc dddd eeeee", 2, "a a a a dddd dddd dddd dddd"),
        ("a a a bb bb ccc dddd eeeee", 2, "a a a dddd dddd dddd dddd dddd"),
        ("a bb bb bb ccc ccc ccc dddd", 1, "ccc ccc ccc ccc ccc ccc ccc ccc"),
    ],
)
def test_kind_in_the_middle_of_each_group_of_lengths_stands_for_it(words, kinds, shown):
    assert [word_of(row) for row in table(words, kinds)[0]] == shown.split()


def test_parallel_calls_count_for_the_length_of_a_kind():
    wide = request(0, 10, "api.get", *(request(0, 10, "a.get") for _ in range(3)))
    rows, _ = align(plans(wide, sequence("b"), sequence("c", "c")), 1)
    assert {word_of(row) for row in rows} == {"cc"}


def test_substitutes_take_turns():
    rows, _ = table("a bb bb ccc", 1)
    assert [row.plan.request.trace for row in rows] == [1, 1, 2, 2]


@pytest.mark.parametrize(("kinds", "width"), [(150, 150), (151, 113)])
def test_too_many_columns_reduce_the_kinds_by_a_quarter(kinds, width):
    assert align(plans(*(sequence(f"s{n}") for n in range(kinds))), 999)[1] == width


def test_single_kind_may_have_any_number_of_columns():
    assert table("ab" * 80)[1] == 160
