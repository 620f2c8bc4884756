"""A result that displays as a table is a plain object, not a dataframe."""

import copy
import pickle
from collections.abc import Callable, Iterable
from typing import Any

import pytest

from foundation_lab import lab
from foundation_lab.experiments.impact.result import Impact


@pytest.fixture(scope="module", params=["Analysis", "Changes", "Impact"])
def result(request: pytest.FixtureRequest) -> Any:
    run = lab.run("first_run", until=2)
    if request.param == "Impact":
        return Impact(run, ())
    return lab.percentiles(run) if request.param == "Analysis" else lab.compare(run, run)


@pytest.mark.parametrize("analyse", [lab.trends, lambda result: lab.compare(result, result)])
def test_an_analysis_refuses_a_result(result: Any, analyse: Callable[[Any], object]) -> None:
    with pytest.raises(TypeError, match=r"result\.frame"):
        analyse(result)


def test_a_misspelt_attribute_gets_a_suggestion(result: Any) -> None:
    with pytest.raises(AttributeError, match="did you mean headline") as refusal:
        _ = result.hedline
    assert str(pickle.loads(pickle.dumps(refusal.value))) == str(refusal.value)


def test_a_result_is_a_plain_object(result: Any) -> None:
    assert result
    assert not isinstance(result, Iterable)
    assert not any(hasattr(result, name) for name in ("head", "p99", "__iter__", "__array__"))
    assert not hasattr(object.__new__(type(result)), "p99")
    assert str(pickle.loads(pickle.dumps(result))) == str(copy.copy(result)) == str(result)
