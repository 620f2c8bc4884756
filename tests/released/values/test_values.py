"""Today's version gives the answers that each release gave."""

import ast
from pathlib import Path

import plotly.graph_objects as go
import polars as pl
import pytest

from tests.released.releases import RELEASES, parts
from tests.released.values import stored
from tests.released.values.answers import of_figure, of_frame
from tests.released.values.questions import CASES

ROOT = Path(__file__).parents[3]
ANSWERS = {path.parent.name: stored.load(path) for path in parts(stored.FILE)}
NAMES = list(dict.fromkeys(name for cases in ANSWERS.values() for name in cases))

RULE = """
A released value may change only if it was wrong for every program with that input. Write a test
that refutes it from raw events, a rerun or a coverage study, and then list the new value:

    python -m tests.released.values.correct TEST_ID 'CASES' 'KEYS'

A healthy case can never gain a caution or a warning. Show an advisory instead; see CONTRIBUTING.md.
"""


@pytest.mark.parametrize("name", NAMES)
def test_case_keeps_its_released_answers(name):
    case, corrected = CASES[name], stored.corrected_values(name)
    today = case.answers()
    lines = [
        f"{each.key}\n  {version}: {str(each.expected)[:200]}\n  today: {str(each.found)[:200]}"
        for version, cases in ANSWERS.items()
        for each in stored.differences(
            cases.get(name, {}), today, corrected, is_healthy=case.is_healthy
        )
    ]
    if lines:
        pytest.fail("\n".join([*lines, RULE]), pytrace=False)


def test_every_release_since_0_9_has_values():
    versions = [release.name for release in RELEASES if "." in release.name]
    recent = [each for each in versions if tuple(map(int, each.split("."))) >= (0, 9)]
    assert recent
    assert sorted(ANSWERS) == sorted(recent)


def test_each_correction_names_a_test_and_a_released_value():
    for test, cases in stored.load_corrections().items():
        path, _, function = test.partition("::")
        module = ast.parse((ROOT / path).read_bytes())
        assert function.startswith("test_"), test
        assert function in [getattr(node, "name", None) for node in module.body], test
        assert not path.startswith("tests/released/values/"), f"{test} cannot refute itself"
        for name, values in cases.items():
            for key, value in values.items():
                released = [each.get(name, {}).get(key, value) for each in ANSWERS.values()]
                assert not all(stored.is_same(each, value) for each in released), (name, key)


# -- The comparison notices what it should ---------------------------------------------------------

FRAME = pl.DataFrame({"stream": ["a", "b"], "count": [3, 4], "p99": [0.5, 2.0]})


def breaks(released, today, corrected=None, *, is_healthy=False):
    return bool(stored.differences(released, today, corrected or {}, is_healthy=is_healthy))


@pytest.mark.parametrize(
    ("frame", "is_break"),
    [
        (FRAME.with_columns(pl.col("p99") * (1 + 1e-8)), False),
        (FRAME.with_columns(p50=0.1), False),
        (FRAME.with_columns(pl.col("p99") * 1.0001), True),
        (FRAME.with_columns(pl.col("count").cast(float)), True),
        (FRAME.with_columns(p99=pl.Series([0.5, None])), True),
        (FRAME.reverse(), True),
        (FRAME.head(1), True),
        (pl.concat([FRAME, FRAME]), True),
        (FRAME.drop("p99"), True),
        (FRAME.select("stream", "p99", "count"), True),
    ],
)
def test_frame_may_only_gain_columns(frame, is_break):
    assert breaks(of_frame(FRAME), of_frame(frame)) == is_break


def figure(*lines, **axis):
    traces = [go.Scatter(y=pl.Series(each, dtype=float).to_numpy()) for each in lines]
    return of_figure(go.Figure(traces, {"yaxis": {"type": "linear", **axis}}))


def test_plot_may_only_gain_traces_and_change_its_words():
    released = figure([1, 2], [3, 4])
    assert not breaks(released, figure([1, 2], [3, 4], [5], title="latency"))
    assert breaks(released, figure([5], [1, 2], [3, 4]))
    assert breaks(released, figure([2, 1], [3, 4]))
    assert breaks(released, figure([1, 2]))
    assert breaks(released, figure([1, 2], [3, 4], type="log"))


@pytest.mark.parametrize(
    ("key", "few", "more"), [("trends/cautions", 1, 2), ("gate/warnings", ["A"], ["A", "B"])]
)
def test_only_a_healthy_case_may_lose_a_caution_and_none_may_gain_one(key, few, more):
    few, more = {key: few}, {key: more}
    assert not breaks(more, few, is_healthy=True)
    assert breaks(more, few)
    assert breaks(few, more)
    assert breaks(few, more, more, is_healthy=True)


def test_correction_permits_exactly_its_value():
    assert not breaks({"p99": 1.0}, {"p99": 2.0}, {"p99": 2.0})
    assert breaks({"p99": 1.0}, {"p99": 3.0}, {"p99": 2.0})
    assert breaks({"p99": 1.0}, {"p99": 1.0}, {"p99": 2.0})
