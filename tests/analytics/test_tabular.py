"""A result that is mistaken for a dataframe points to its dataframe, and is otherwise unchanged."""

import copy
import pickle
import re
from collections.abc import Callable, Iterable
from typing import Any

import numpy as np
import pandas as pd
import pytest

from foundation_lab import analytics, lab
from foundation_lab.reporting.impact.result import Impact

MISTAKES: dict[str, tuple[type[Exception], Callable[[Any], object]]] = {
    "column": (TypeError, lambda result: result["p99"]),
    "columns": (TypeError, lambda result: result[["p50", "p99"]]),
    "len": (TypeError, len),
    "iteration": (TypeError, list),
    "membership": (TypeError, lambda result: "p99" in result),
    "polars method": (AttributeError, lambda result: result.head()),
    "pandas method": (AttributeError, lambda result: result.sort_values("p99")),
    "attribute": (AttributeError, lambda result: result.p99),
    "constructor": (ValueError, pd.DataFrame),
    "constructor with columns": (ValueError, lambda result: pd.DataFrame(result, columns=["a"])),
    "analysis": (TypeError, lab.trends),
    "older analysis": (TypeError, analytics.histogram),
    "comparison": (TypeError, lambda result: lab.compare(result, result)),
}


@pytest.fixture(scope="module", params=["Analysis", "Changes", "Impact"])
def result(request: pytest.FixtureRequest) -> Any:
    run = lab.run("first_run", until=2)
    if request.param == "Impact":
        return Impact(run, ())
    return lab.percentiles(run) if request.param == "Analysis" else lab.compare(run, run)


def suggested_by(error: BaseException, result: Any) -> list[Any]:
    return [eval(code, {"result": result}) for code in re.findall(r"result\.\S+", str(error))]


@pytest.mark.parametrize("mistake", MISTAKES)
def test_a_mistake_suggests_working_code_for_both_libraries(result: Any, mistake: str) -> None:
    kind, attempt = MISTAKES[mistake]
    with pytest.raises(kind) as caught:
        attempt(result)

    in_polars, in_pandas = suggested_by(caught.value, result)
    if mistake in {"column", "attribute"}:
        assert in_polars.name == in_pandas.name == "p99"
    else:
        assert in_pandas.equals(in_polars.to_pandas())


@pytest.mark.parametrize(("name", "hint"), [("chart", "lab.plot"), ("hedline", "headline")])
def test_other_attributes_keep_their_hints(result: Any, name: str, hint: str) -> None:
    with pytest.raises(AttributeError, match=hint):
        getattr(result, name)


def test_a_result_is_still_a_plain_object(result: Any) -> None:
    assert result
    assert not isinstance(result, Iterable)
    assert not any(hasattr(result, name) for name in ("head", "p99", "__iter__", "__array__"))
    assert not hasattr(object.__new__(type(result)), "p99")
    assert str(pickle.loads(pickle.dumps(result))) == str(copy.copy(result)) == str(result)


def test_a_result_can_be_stored_in_a_cell(result: Any) -> None:
    frame = pd.DataFrame(result, index=[0, 1], columns=["filled"])
    frame["broadcast"] = result
    frame["listed"] = [result, result]
    frame["mapped"] = frame["listed"].apply(lambda each: each)
    frame.loc[0, "listed"] = result

    cells = [
        *frame.to_numpy().flat,
        *np.array([result]),
        *pd.Series([result]),
        *pd.DataFrame({"a": [1], "b": result})["b"],
    ]
    assert all(cell is result for cell in cells)
    assert str(frame)
