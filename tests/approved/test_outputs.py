"""Each run or sweep is compared with the text file of the same name."""

import difflib
import os
import textwrap
import warnings
from functools import partial
from pathlib import Path

import pytest

from foundation_lab import (
    Backend,
    ErrorRate,
    Simulation,
    SlowDown,
    Window,
    Workload,
    analytics,
    exponential,
    inject,
    lab,
    poisson,
)
from tests.analytics.kinds import KINDS
from tests.approved.rendering import page_lines, result_lines
from tests.food_delivery import food_delivery

LINE_WIDTH = 140


def shop(seed=1, mean=0.05, fault=""):
    sim = Simulation(seed=seed, name="shop")
    db = Backend(sim, "db", concurrency=1, service_time=exponential(mean=mean))
    Workload(sim, "web", poisson(rate=5), db.request)
    if fault:
        kind = SlowDown(factor=5) if fault == "slow" else ErrorRate(rate=0.3)
        inject(sim, db, kind, when=Window(start=60, duration=20))
    return sim


def run(**overrides):
    return lab.run(shop, until=150, overrides=overrides)


def sweep(**overrides):
    options = {"seeds": 4, "until": 150, "workers": 0, "progress": False}
    return lab.sweep(shop, {"mean": [0.05, 0.1]}, overrides=overrides, **options)


COMMON_OUTPUTS = ("cell", "report", "percentiles", "trends", "correlations", "anomalies")
CASES = {
    "healthy": (run, ["compare"]),
    "slow": (partial(run, fault="slow"), ["resource_usage", "compare"]),
    "errors": (partial(run, fault="errors"), ["time_series", "compare"]),
    "overloaded": (partial(run, mean=0.23), ["resource_usage", "compare"]),
    "delivery": (food_delivery, ["time_series", "resource_usage", "compare"]),
    "nested": (KINDS["nested"], ["resource_usage"]),
    "agents": (KINDS["agents"], ["time_series"]),
    "broker": (KINDS["broker"], ["resource_usage"]),
    "simpy_model": (KINDS["simpy_model"], ["time_series", "resource_usage"]),
    "sweep": (sweep, ["compare"]),
    "sweep_slow": (partial(sweep, fault="slow"), ["time_series", "compare"]),
}
"""For each file, the function that produces the data, and the outputs besides the common ones."""


@pytest.mark.parametrize("name", CASES)
def test_outputs_match_the_approved_file(name, tmp_path):
    produce, extra_outputs = CASES[name]
    # Some runs are shared with other tests, so their warnings depend on the test order.
    with warnings.catch_warnings(action="ignore"):
        data = produce()
    actual = "\n".join(section(data, each, tmp_path) for each in (*COMMON_OUTPUTS, *extra_outputs))

    file = Path(__file__).with_name(f"{name}.txt")
    if os.environ.get("APPROVE") == "1":
        file.write_text(actual, encoding="utf-8", newline="\n")
    approved = file.read_text(encoding="utf-8")
    if actual != approved:
        diff = difflib.unified_diff(
            approved.splitlines(), actual.splitlines(), file.name, "actual", lineterm=""
        )
        pytest.fail("\n".join([*diff, "If this is intended, run `make approve`."]), pytrace=False)


def section(data, output, folder):
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always", UserWarning)
        lines = [f"## {output}", *output_lines(data, output, folder)]
    lines += [f"warning: {warning.message}" for warning in caught]
    wrapper = textwrap.TextWrapper(LINE_WIDTH, subsequent_indent="    ", break_on_hyphens=False)
    return "".join(f"{wrapper.fill(line)}\n" for line in lines)


def output_lines(data, output, folder):
    if output == "cell":
        return page_lines(data._repr_html_())
    if output == "report":
        return page_lines(lab.report(data, folder / "report.html").read_text(encoding="utf-8"))
    if output == "compare" and isinstance(data, lab.Recording):
        return result_lines(lab.compare(data, lab.run(data, seed=2)))
    return result_lines(getattr(lab if output in lab.__all__ else analytics, output)(data))
