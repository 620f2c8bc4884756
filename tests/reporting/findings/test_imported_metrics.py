"""The answer of a report on metrics alone."""

import numpy as np
import polars as pl
import pytest

from foundation_lab import formats
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.findings.opening import answer

NOISE = np.random.default_rng(1).uniform(-0.01, 0.01, 200)
STEP = np.repeat([20, 45], 100) + NOISE


@pytest.mark.parametrize(
    ("columns", "expected"),
    [
        ({"depth": STEP}, "depth rose from 20 to 45 at 1,000 s"),
        (
            {"depth": STEP[::-1], "user_email": "ada@example.org"},
            "one series of depth fell from 45",
        ),
        ({"depth": np.repeat([20, 45], [67, 133]) + NOISE}, "depth rose from 20 to 45 at 670 s"),
        (
            {"depth": np.repeat([20, 45, 20], [67, 50, 83]) + NOISE},
            "depth rose from 20 to 45 at 670 s",
        ),
        (
            {"depth": np.repeat([20, 45, 100], [67, 50, 83]) + NOISE},
            "depth rose from 45 to 100 at 1,170 s",
        ),
        ({"depth": np.linspace(0, 199, 200)}, "the level of depth ranges from 9.5 to 190"),
        (
            {"depth": np.repeat([20, 50, 80, 110, 80, 50, 20], [40, *[24] * 5, 40]) + NOISE},
            "the level of depth ranges from 20 to 110",
        ),
        ({"depth": 20 + NOISE}, "the level of no metric doubles or halves"),
    ],
)
def test_answer_says_which_level_changed(columns, expected):
    frame = pl.DataFrame({"time": 10 * np.arange(200), "other": 7 + NOISE} | columns)
    recording = formats.read_series(frame)
    sentence = answer(Evidence(recording)).card.headline
    assert sentence.startswith(f"This recording has metrics but no requests; {expected}")
    assert "ada" not in sentence
    assert "other" not in sentence
