"""What the code of a function names."""

import pytest

from foundation_lab.experiments.harness.run_cache.references import Uses


def uses_of(body):
    names = {"__package__": "shop"}
    exec(f"def model():\n    {body}", names)
    return Uses(names["model"])


@pytest.mark.parametrize(
    ("body", "expected"),
    [
        ("import a.b", ["a.b", "a"]),
        ("from a.b import c, d", ["a.b", "a.b.c", "a.b.d"]),
        ("from .prices import c", ["shop.prices", "shop.prices.c"]),
        ("from ...outside import c", []),
        ("import_module('json'), 'not a module'", ["json"]),
        ("print('json')", []),
    ],
)
def test_imports_include_all_that_may_be_a_module(body, expected):
    assert uses_of(body).imports() == expected


def test_inner_functions_and_classes_count():
    found = uses_of("class Inner:\n        size = SIZE\n        def rate(self): return RATE.value")
    assert {"SIZE", "RATE"} <= set(found.variables)
    assert "value" not in found.variables


def test_reader_counts_only_together_with_its_package():
    assert uses_of("import pandas; pandas.read_csv('x')").unchecked() == []
    assert "read_csv from polars" in uses_of("import polars; polars.read_csv('x')").unchecked()[0]
