"""Which differences are typing errors, and what the code of a predicate shows."""

import pytest

from foundation_lab.telemetry.spelling import choices, is_inflected, is_misspelt, is_misspelt_value
from foundation_lab.testing.vacuity.predicates import (
    compared_texts,
    returns_nothing,
    uses_only_its_argument,
)


@pytest.mark.parametrize(
    ("one", "other", "as_names", "as_values"),
    [
        ("Half-Open", "half_open", True, True),
        ("ping", "pong", False, False),
        ("order", "ordar", True, False),
        ("shop.ping", "shop.pong", False, False),
        ("order", "odrer", True, True),
        ("order", "oxyer", False, False),
        ("ab", "ba", False, False),
        ("abc", "acb", True, False),
        ("a", "ab", False, False),
        ("to", "too", True, False),
        ("pad", "paid", True, False),
        ("paid", "payid", True, True),
        ("paid", "unpaid", False, False),
        ("worker1", "worker2", False, False),
        ("worker", "worker2", False, False),
        ("worker2", "wroker2", True, True),
        ("v1.23", "v12.3", True, False),
        ("-1", "1", True, False),
        ("+", "-", True, False),
        ("nodes", "node_sb", True, False),
    ],
)
def test_values_are_taken_for_misspelt_more_rarely_than_names(one, other, as_names, as_values):
    for pair in ((one, other), (other, one)):
        assert (is_misspelt(*pair), is_misspelt_value(*pair)) == (as_names, as_values)


@pytest.mark.parametrize(
    ("one", "other", "expected"),
    [
        ("refund", "refunded", True),
        ("retry", "retried", True),
        ("cancel", "cancelled", True),
        ("complete", "completion", True),
        ("failed", "failure", True),
        ("ping", "pinged", True),
        ("connecting", "connected", False),
        ("paid", "unpaid", False),
        ("sign", "signal", False),
        ("a", "as", False),
        ("stop", "stop", False),
    ],
)
def test_forms_of_one_word_are_near_unless_they_are_a_beginning_and_an_end(one, other, expected):
    assert is_inflected(f"shop.{one}", f"shop.{other}") is expected
    assert is_inflected(f"shop.{other}", f"shop.{one}") is expected


def test_hint_is_the_nearest_name_or_a_list_of_eight():
    assert choices("OPENED", ["shut", "open"]) == "did you mean 'open'?"
    assert choices(5, []) == "available: none"
    eight = "available: 'a', 'b', 'c', 'd', 'e', 'f', 'g', 'h'"
    assert choices("xyz", list("abcdefgh")) == eight
    assert choices("xyz", list("abcdefghi")) == f"{eight}, ..."


def test_function_is_harmless_without_globals_defaults_and_closures():
    seen = []
    assert uses_only_its_argument(lambda state: state == "open")
    assert not uses_only_its_argument(lambda state: len(state) > 1)
    assert not uses_only_its_argument(lambda state, known=seen: state in known)
    assert not uses_only_its_argument(lambda state: state in seen)
    assert not uses_only_its_argument(seen.append)


def test_function_returns_nothing_only_if_no_path_has_a_result():
    def raises(_):
        raise KeyError

    def sometimes(is_due):
        if is_due:
            return 1
        return None

    assert returns_nothing(lambda _: None)
    for other in (raises, sometimes, print, lambda _: 0, lambda x: x, lambda x: x or None):
        assert not returns_nothing(other)


@pytest.mark.parametrize(
    ("function", "field", "expected"),
    [
        (lambda record: record.fields["to"] == "open", None, [("to", "open")]),
        (lambda record: record.get("to") != "open", None, [("to", "open")]),
        (lambda record: record["to"] < "open", None, []),
        (lambda record: record["to"] == 5, None, []),
        (lambda record: record.to.name == "open", None, []),
        (lambda record: record == "open", None, []),
        (lambda _, other=None: other == "open", "to", []),
        (lambda state: state.name == "open", "to", []),
        (lambda: "open", "to", []),
        ("open", "to", []),
    ],
)
def test_only_a_field_that_is_compared_with_a_text_is_read(function, field, expected):
    assert list(compared_texts(function, field)) == expected
