"""The YAML of a learned scenario."""

import pytest

from foundation_lab.learning.scenario_text import HEADER, scenario_text
from foundation_lab.scenario.yaml.document import read_yaml


def lines(data, comments=()):
    first, *others, end = scenario_text(data, dict(comments)).split("\n")
    assert (first, end) == (HEADER, "")
    return others


@pytest.mark.parametrize(
    ("key", "value", "text"),
    [
        ("work", 0.0123456, "12.35ms"),
        ("work", 0.0, "0"),
        ("work", 1.0, "1"),
        *(
            (key, 0.5, "500ms")
            for key in ("delay", "seconds", "base", "interval", "largest", "p99")
        ),
        ("chance", 0.123456, "0.1235"),
        ("horizon", 86_412.3, "86410"),
        ("workers", 123_456, "123456"),
        ("call", "db.get-1", "db.get-1"),
        ("call", "Null", '"Null"'),
        ("call", "nullable", "nullable"),
        ("call", "1e3", '"1e3"'),
        ("call", "é: b", '"é: b"'),
        ("background", True, "true"),
        ("step", {"work": 0.5, "true": [0.5, "a"]}, '{work: 500ms, "true": [0.5, a]}'),
        ("calls", {}, "{}"),
    ],
)
def test_value_has_its_unit_four_digits_and_quotes_if_needed(key, value, text):
    assert lines({key: value}) == [f"{key}: {text}"]


@pytest.mark.parametrize(
    "key", ["services", "endpoints", "workloads", "variants", "calls", "recorded"]
)
def test_blocks_and_their_parents_have_a_line_for_each_entry(key):
    found = lines({"api": {key: {"a": 1, "b": [2]}}})
    assert found == ["api:", f"  {key}:", "    a: 1", "    b: [2]"]


@pytest.mark.parametrize(("length", "count"), [(104, 2), (105, 3)])
def test_long_value_becomes_a_block(length, count):
    assert len(lines({"services": {"a": ["x" * length]}})) == count


def test_long_items_of_lists_become_blocks_but_quantiles_never_do():
    quantiles = {"kind": "quantiles", "name": "x" * 120}
    data = {"get": ["a", {"work": quantiles, "chance": 0.5}]}
    assert lines(data) == [
        "get:",
        "  - a",
        f"  - work: {{kind: quantiles, name: {'x' * 120}}}",
        "    chance: 0.5",
    ]


def test_counts_of_a_workload_fill_their_lines():
    data = {"workloads": {"counts": [100] * 50}, "services": {"counts": ["a"] * 50}}
    found = lines(data)
    assert [len(each) for each in found[:5]] == [10, 110, 108, 48, 9]
    assert len(found) == 56
    assert read_yaml("\n".join(found)).data == data


def test_comments_stand_beside_their_keys_escaped_and_cut():
    comments = {("services",): "é\n\x1b", ("services", "a"): "x" * 300, ("a",): "not here"}
    found = lines({"services": {"a": 1}}, comments)
    assert found == ["services:  # é\\n\\u001b", f"  a: 1  # {'x' * 200}"]
