"""A result displays its headline, and otherwise behaves like any dataframe."""

import copy
import pickle

import pandas as pd
import polars as pl
import polars.testing
import pytest
from IPython.core.formatters import DisplayFormatter

from foundation_lab import analytics, lab
from foundation_lab.analytics.results.captions import About, about_of, described
from foundation_lab.prose import Note

ROWS = {"time": [0.0, 1.0], "value": [1.0, 2.0]}
ABOUT = About(
    "windows",
    "Windows",
    lead=("`web` slowed down", "`app` did not"),
    cautions=(Note("3 are stuck; all of `db`", "call `help`"),),
)


@pytest.mark.parametrize("library", [pl, pd])
def test_no_dataframe_method_is_replaced(library):
    result = described(library.DataFrame(ROWS), ABOUT)
    for name in ("__str__", "__repr__", "_repr_html_"):
        code = getattr(getattr(library.DataFrame, name), "__globals__", {})
        assert "foundation_lab" not in code.get("__name__", "")
    assert [name for name in vars(result) if callable(getattr(library.DataFrame, name, None))] == []


@pytest.mark.parametrize("library", [pl, pd])
def test_result_is_interchangeable_with_a_plain_frame(library):
    plain, result = library.DataFrame(ROWS), described(library.DataFrame(ROWS), ABOUT)
    for frame in (result, result[:2], copy.deepcopy(result), pickle.loads(pickle.dumps(result))):
        library.testing.assert_frame_equal(frame, plain)
        library.testing.assert_frame_equal(plain, frame)
    assert b"foundation_lab" not in pickle.dumps(result)
    for pair in ([plain, result], [result, plain]):
        assert (len(library.concat(pair)), about_of(library.concat(pair))) == (4, None)


def test_print_shows_the_headline_and_cautions_until_the_frame_changes():
    plain = pl.DataFrame(ROWS)
    result = described(plain, ABOUT)
    caution = "Caution: 3 are stuck; all of `db`; call `help`."
    assert str(result) == f"`web` slowed down.\n{plain}\n{caution}"
    assert ">web</code> slowed down." in result._repr_html_()
    assert str(result.sort("time")) == str(plain)
    result[0, "value"] = 7
    assert (about_of(result), plain[0, "value"]) == (None, 1)


def test_plot_has_the_headline_without_markup_and_cautions_without_advice():
    title = lab.plot(described(pl.DataFrame(ROWS), ABOUT)).layout.title
    assert title.text == "web slowed down"
    assert title.subtitle.text == "Windows · 3 are stuck; all of db"


@pytest.mark.parametrize(
    "analyse", [analytics.time_series, lab.percentiles, lab.trends, lab.anomalies]
)
def test_analysis_of_a_derived_frame_says_that_it_saw_only_those_rows(analyse):
    run = lab.run("first_run", until=3)
    rows = run.requests.sort("time")
    for source in (rows, rows.to_pandas(), {"a": rows}):
        assert (
            "not unfinished requests" in DisplayFormatter().format(analyse(source))[0]["text/plain"]
        )
    assert "not unfinished requests" not in str(analyse(run))
