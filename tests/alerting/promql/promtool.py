"""Results of Prometheus' own evaluator, read from the failures of `promtool test rules`."""

import json
import math
import re
import shutil
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pytest

from foundation_lab.alerting.promql.blocks import STALE
from foundation_lab.alerting.promql.labels import Labels, labels_of
from foundation_lab.telemetry.metrics.series import Series
from foundation_lab.telemetry.promql.notation import number_text, quoted, seconds


def needs_promtool(test):
    """Mark a test that runs promtool, and skip it where that is missing."""
    reason = "promtool is missing; install Debian's package prometheus"
    return pytest.mark.server(pytest.mark.skipif(not shutil.which("promtool"), reason=reason)(test))


STEP = 15
"""Seconds between samples, and between evaluations of rules."""


class Case(NamedTuple):
    """Series, a rule file, and the expressions to evaluate, each with its times in seconds."""

    series: Sequence[Series]
    rules: str
    queries: Sequence[tuple[str, Sequence[float]]]


Answers = dict[tuple[str, float], dict[Labels, float] | str]
"""Samples by expression and time, or the text of an error; no entry without a sample."""


def answers(folder: Path, cases: Sequence[Case]) -> list[Answers]:
    """Return the answers of promtool to all cases, from one process."""
    names = []
    for number, case in enumerate(cases):
        (folder / f"rules{number}.yaml").write_text(case.rules, encoding="utf-8")
        # Only failures are printed: this one separates the cases.
        tests = [{"expr": f"vector({number})", "eval_time": "0s"}]
        tests += [
            {"expr": text, "eval_time": f"{round(time * 1000)}ms"}
            for text, times in case.queries
            for time in times
        ]
        series = [{"series": notation(each), "values": values(each)} for each in case.series]
        document = {
            "rule_files": [f"rules{number}.yaml"] if case.rules else [],
            "evaluation_interval": f"{STEP}s",
            "tests": [{"interval": f"{STEP}s", "input_series": series, "promql_expr_test": tests}],
        }
        names.append(f"test{number}.yaml")
        (folder / names[-1]).write_text(json.dumps(document), encoding="utf-8")
    run = subprocess.run(
        ["promtool", "test", "rules", *names],
        cwd=folder,
        capture_output=True,
        text=True,
        check=False,
    )
    blocks = run.stderr.split("  FAILED:\n")[1:]
    assert len(blocks) == len(cases), run.stderr[:2000]
    return [_answers(block) for block in blocks]


def notation(series: Series) -> str:
    """Return a series as in PromQL."""
    return (
        series.name
        + "{"
        + ",".join(f"{name}={quoted(value)}" for name, value in series.labels.items())
        + "}"
    )


def values(series: Series) -> str:
    """Return samples at multiples of `STEP` as promtool reads them."""
    texts = {
        round(time / STEP): "stale" if _is_stale(value) else number_text(value)
        for time, value in zip(series.times, series.values, strict=True)
    }
    return " ".join(texts.get(tick, "_") for tick in range(max(texts, default=0) + 1))


def _is_stale(value: float) -> bool:
    return np.float64(value).tobytes() == np.float64(STALE).tobytes()


def _answers(block: str) -> Answers:
    found: Answers = {}
    for text, time, rest in _ENTRY.findall(block):
        expression = json.loads(f'"{text}"')
        if rest.startswith("err: "):
            found[expression, seconds(time)] = rest.removeprefix("err: ").strip()
            continue
        samples = {}
        for labels, value in _SAMPLE.findall(rest.partition("got: ")[2]):
            pairs = {name: json.loads(f'"{text}"') for name, text in _LABEL.findall(labels)}
            samples[labels_of(pairs)] = math.nan if value == "NaN" else float(value)
        found[expression, seconds(time)] = samples
    return found


_ENTRY = re.compile(
    r'^    expr: "((?:[^"\\]|\\.)*)", time: (\w+),\s+((?:err|exp): .*?)(?=^    expr: |\Z)',
    re.MULTILINE | re.DOTALL,
)
_SAMPLE = re.compile(r'\{((?:[^}"]|"(?:[^"\\]|\\.)*")*)\} ([^\s,]+)')
_LABEL = re.compile(r'(\w+)="((?:[^"\\]|\\.)*)"')
