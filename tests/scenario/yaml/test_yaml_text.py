"""Parsing of YAML text: values, positions and errors."""

from __future__ import annotations

import math

import pytest
from hypothesis import given, strategies as st

from foundation_lab.errors import InvalidFile
from foundation_lab.scenario.yaml.document import read_yaml
from tests.scenario.yaml.plans import VALID, attempt, refusal, refused, where

# Values


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("no", "no"),
        ("on", "on"),
        ("true", True),
        ("1e-3", 0.001),
        (".5", 0.5),
        ("0o17", 15),
        ("017", 17),
        ("0x1F", 31),
        ("+3", 3),
        ("1_000", "1_000"),
        ("1:30", "1:30"),
        ("2001-01-01", "2001-01-01"),
        ("-.inf", -math.inf),
        ("", None),
        ("~", None),
        ("'5'", "5"),
        (r'"\ud83d\ude00"', "😀"),
        ("|\n  two\n  lines", "two\nlines"),
        ("[1, {x: y}]", [1, {"x": "y"}]),
    ],
)
def test_values_follow_yaml_1_2(text: str, value: object) -> None:
    read = read_yaml(f"a: {text}").data["a"]
    assert read == value
    assert type(read) is type(value)


def test_yaml_1_1_directive_is_ignored() -> None:
    assert read_yaml("%YAML 1.1\n---\na: no").data == {"a": "no"}


def test_nan_is_read_as_a_float() -> None:
    value = read_yaml("a: .nan").data["a"]
    assert isinstance(value, float)
    assert math.isnan(value)


def test_keys_are_read_as_strings() -> None:
    assert read_yaml("1: a\nno: b\n: c").data == {"1": "a", "no": "b", "": "c"}


@given(st.floats(allow_nan=False), st.integers(-(10**30), 10**30))
def test_numbers_are_read_without_loss_of_precision(real: float, whole: int) -> None:
    text = repr(real).replace("inf", ".inf")
    assert read_yaml(f"a: {text}\nb: {whole}").data == {"a": real, "b": whole}


def test_alias_is_replaced_by_a_copy() -> None:
    data = read_yaml("a: &x [1]\nb: *x").data
    assert data == {"a": [1], "b": [1]}
    assert data["a"] is not data["b"]


# Positions


def test_document_has_the_positions_of_keys_and_values() -> None:
    document = read_yaml(VALID)
    assert document.place(())[1:] == (1, 1)
    assert document.place(("services", "db", "concurrency"))[1:] == (4, 18)
    assert document.place(("services", "db", "concurrency"), at_key=True)[1:] == (4, 5)
    assert document.place(("faults", 0, "end"))[1:] == (8, 10)
    assert document.place(("faults", 0), at_key=True)[1:] == (7, 5)


def test_missing_path_has_the_position_of_its_nearest_parent() -> None:
    document = read_yaml(VALID)
    assert document.place(("services", "db", "nothing", 3))[1:] == (3, 5)
    assert document.place(("faults", 7))[1:] == (7, 3)


def test_value_inside_an_alias_has_the_position_in_the_anchor() -> None:
    document = read_yaml("a: &x\n  k: 1\nb: *x")
    assert document.place(("b",))[1:] == (3, 4)
    assert document.place(("b", "k"))[1:] == (2, 6)


def test_empty_value_has_the_position_of_its_key() -> None:
    assert read_yaml("a:\n  b:\nc: 1").place(("a", "b"))[1:] == (2, 3)


# Errors


@pytest.mark.parametrize(
    ("text", "place", "message"),
    [
        ("a: 1\nb:\n  c: 1\n  c: 2", (4, 3, "b.c"), "Duplicate key 'c' (first defined on line 3)"),
        ("a: !foo x", (1, 4, "a"), "The tag '!foo' is not allowed"),
        ("a: !!python/name:os.system x", (1, 4, "a"), "!!python/name:os.system"),
        ("a: !!str 5", (1, 4, "a"), "'!!str'"),
        ("a: &x {}\nb:\n  <<: *x", (3, 3, "b"), "Merge keys"),
        ("[1]: 2", (1, 1, ""), "Keys must be plain strings"),
        ("a:\n\tb: 1", (2, 1, ""), "Tabs are not allowed"),
        ("a: [1, 2", (1, 4, ""), "'[' is not closed"),
        ("a: {b: 1", (1, 4, ""), "'{' is not closed"),
        ("b: 1\na: 'x", (2, 4, ""), "quote is never closed"),
        ("a: b: c", (1, 5, ""), "Unexpected ': '"),
        ("a: @x", (1, 4, ""), "start with this character"),
        ("```yaml\na: 1", (1, 1, ""), "start with a backtick"),
        (
            "a:\u00a01\nb: 2",
            (2, 2, ""),
            "Found a non-breaking space on this line or the previous one",
        ),
        ("- a\nb: 1", (2, 1, ""), "the lines above"),
        ("a: ]", (1, 4, ""), "A value is missing"),
        ("a: 1\n\x07", (2, 1, ""), r"'\x07' is not allowed"),
        ("a: |9x\n  y", (1, 6, ""), "Invalid YAML: "),
        ('a: "\\UFFFFFFFF"', (1, 1, ""), "Invalid YAML after this position"),
        ('a: "\\ud800"', (1, 4, "a"), "unpaired surrogate"),
        ("a: *x", (1, 4, "a"), "*x is undefined"),
        ("a: &x [*x]", (1, 8, "a[0]"), "*x is used inside its own value"),
        ("a: 1\n---\nb: 2", (2, 1, ""), "second YAML document"),
        ("a: " + "9" * 500, (1, 4, "a"), "The number is too long (500 characters)"),
        ("a: " + "[" * 100, (1, 67, "a" + "[0]" * 63), "Nested more than 64"),
        ("- a", (1, 1, ""), "Expected a mapping at the top level, got a list"),
        ("# only this\nfive", (2, 1, ""), "Expected a mapping at the top level, got 'five'"),
        ("", (0, 0, ""), "The file is empty"),
        ("# nothing", (0, 0, ""), "The file is empty"),
    ],
)
def test_invalid_yaml_is_reported_with_its_position_and_a_hint(
    text: str, place: tuple[int, int, str], message: str
) -> None:
    found = refusal(text)
    assert message in found.message
    assert where(found) == place
    assert found.hint


def test_all_invalid_keys_tags_and_aliases_are_reported_together() -> None:
    found = refused(lambda: read_yaml("a: !x 1\na: 2\nb: *y\n!z c: 3"))
    assert [each.line for each in found] == [1, 2, 3, 4, 4]


def test_exponential_alias_expansion_is_rejected() -> None:
    levels = [f"{level}: &x{level} [{', '.join([f'*x{level - 1}'] * 10)}]" for level in range(1, 9)]
    found = refusal("\n".join(["0: &x0 [y]", *levels]))
    assert "more than 100000 values" in found.message
    assert found.line == 6


def test_nesting_limit_includes_aliases() -> None:
    chain = [f"{level}: &x{level} [*x{level - 1}]" for level in range(1, 2000)]
    assert "Nested more than" in refusal("\n".join(["0: &x0 [y]", *chain])).message


@given(st.text(max_size=40))
def test_random_text_either_loads_or_raises_invalid_file(text: str) -> None:
    assert isinstance(attempt(lambda: read_yaml(text).data), dict | InvalidFile)


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("a:\tb\t# c", "b"),
        ("a\t: 'b\t'\t\n", "b\t"),
        ("a: b\tc\t", "b\tc"),
        ("a: b\n \tc", "b c"),
        ('a: "b\\\tc"', "b\tc"),
        ("a:\t\n- b\t\n- [c,\td]\t", ["b", ["c", "d"]]),
        ("a: |\t\n  b\tc\n  \td\n", "b\tc\n\td\n"),
    ],
)
def test_tab_separates_and_stays_within_values(text: str, value: object) -> None:
    assert read_yaml(text).data == {"a": value}


@pytest.mark.parametrize("text", ["a:\n  \tb: 1", "a: b\n\tc: 1"])
def test_tab_does_not_indent(text: str) -> None:
    assert "Tabs are not allowed" in refusal(text).message


@pytest.mark.parametrize("value", ["*S3CRET", "!S3CRET"])
def test_password_that_looks_like_an_alias_or_tag_is_not_quoted(value: str) -> None:
    assert "S3" not in str(refusal(f"db:\n  password: {value}\n"))
