"""Rows of pandas, polars and NumPy as the results of a swept function."""

from itertools import count

import pandas as pd
import polars as pl
import pytest

from tests.experiments.harness.models import sweep_here

FIGURES = {"cancelled": 300.0, "wait": 4.0}


@pytest.mark.parametrize(
    ("result", "figures"),
    [
        (pd.DataFrame([FIGURES]).iloc[0], FIGURES),
        (pd.Series({"icu": 1, "surgery": 3}), {"value": 2, "icu": 1, "surgery": 3}),
        (pd.Series({"a": 1, "b": 3}, name="wait"), {"value": 2, "a": 1, "b": 3}),
        (pd.Series({"value": 1, "b": 3}), {"value": 1, "b": 3}),
        (pd.DataFrame([FIGURES]), FIGURES),
        (pl.DataFrame([FIGURES]), FIGURES),
        (pd.DataFrame([FIGURES]).to_records(index=False)[0], FIGURES),
        (pd.Series({"ward": "icu", "beds": 20}), {"ward": "icu", "beds": 20}),
        (pd.Series({("a", "max"): 9.0, ("a", "min"): 1.0}), {"value": 5, "a.max": 9, "a.min": 1}),
        ({"icu": pd.DataFrame([FIGURES])}, {"icu.cancelled": 300, "icu.wait": 4}),
        ({"wait": pd.Series({"a": 1, "b": 3})}, {"wait": 2, "wait.a": 1, "wait.b": 3}),
        (pd.Series([1, 3], index=[7, 9]), {"value": 2}),
        (pd.Series([1, 3], index=["icu", "icu"]), {"value": 2}),
        (pd.Series({f"patient {number}": number for number in range(101)}), {"value": 50}),
        (pl.Series("wait", [1, 3]), {"value": 2}),
    ],
    ids=count(),
)
def test_row_gives_named_results_and_other_series_are_samples(result, figures):
    (outcome,) = sweep_here(lambda seed: result, seeds=1).runs[0].finished
    assert outcome.figures == figures
