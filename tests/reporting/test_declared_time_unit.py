"""A SimPy model that declares its time unit is shown in real units, whichever unit it counts in."""

from __future__ import annotations

import random
import re
from functools import cache
from typing import TYPE_CHECKING, Any

import numpy as np
import pytest
import simpy

from foundation_lab import analytics, lab, telemetry
from foundation_lab.reporting import charts

if TYPE_CHECKING:
    from pathlib import Path

    from foundation_lab import Recording

MINUTE = {"seconds": 60, "minutes": 1, "hours": 1 / 60}
LENGTH = 600

UNITLESS = re.compile(
    r"model time|model.{1,6}(own )?unit|time units|\d/unit|\d/s\b|\d,\d{3} s\b|time \(s\)"
)


def clinic(seed: int = 1, nurses: int = 3, minute: float = 1) -> simpy.Environment:
    env, rng = simpy.Environment(), random.Random(seed)
    nurse, samples = simpy.Resource(env, nurses), simpy.Store(env)

    def patient() -> Any:
        with telemetry.span("visit"), nurse.request() as turn:
            if turn in (yield turn | env.timeout(25 * minute)):
                yield env.timeout(minute * rng.expovariate(1 / 10))
                yield samples.put(object())

    def analyst() -> Any:
        while True:
            yield samples.get()
            yield env.timeout(minute * rng.expovariate(1 / 3))

    def arrivals() -> Any:
        while True:
            yield env.timeout(minute * rng.expovariate(1 / 4))
            env.process(patient())

    env.process(arrivals())
    env.process(analyst())
    return env


@cache
def run_in(unit: Any) -> Recording:
    with lab.record(time_unit=unit, warm_up="1h") as runs:
        clinic(minute=MINUTE[unit]).run(LENGTH * MINUTE[unit])
    return runs[0].with_objectives(
        at_most={"nurse.mean_wait": "5m"}, at_least={"visit.throughput": "12/h"}
    )


@cache
def texts_in(unit: str) -> list[str]:
    run = run_in(unit)
    results = [
        run,
        run.frame("model_resources"),
        lab.percentiles(run, window="2h"),
        analytics.resource_usage(run),
        analytics.heat_map(run, window="2h"),
    ]
    return [re.sub(r"(?s)<style.*?</style>|<[^>]*>", " ", each._repr_html_()) for each in results]


@pytest.mark.parametrize("unit", ["seconds", "hours"])
def test_texts_do_not_depend_on_the_declared_unit(unit: str) -> None:
    assert texts_in(unit) == texts_in("minutes")


def test_texts_have_real_units(tmp_path: Path) -> None:
    report = lab.report(run_in("minutes"), tmp_path / "clinic.md").read_text()
    assert [
        found for text in (*texts_in("minutes"), report) for found in UNITLESS.findall(text)
    ] == []


def test_durations_of_spans_are_converted() -> None:
    durations = [run_in(unit).work("visit")["duration"] for unit in ("seconds", "minutes")]
    assert np.allclose(*durations)


def test_a_printed_time_is_accepted_as_a_start() -> None:
    run = run_in("minutes")
    printed = lab.percentiles(run, start=run.clock.text(9000))
    assert printed.frame.equals(lab.percentiles(run, start=150).frame)


def test_axes_are_in_hours_and_per_hour() -> None:
    series = analytics.time_series(run_in("minutes"), "2h")
    rates = series.filter(series=series.filter(measure="rate")["series"][0])
    figure = lab.plot(analytics.time_series(run_in("minutes"), "2h"))
    assert list(figure.select_xaxes())[-1].title.text.startswith("time (h)")
    assert figure.layout.yaxis.ticksuffix == "/h"
    assert np.allclose(figure.data[0].x[:3], [1, 3, 5])
    assert np.allclose(figure.data[0].y[:3], rates["value"][:3] * 3600)
    assert charts.utilisation(run_in("seconds")).layout.xaxis3.range == (0, 10)


def test_a_sweep_shows_times_and_rates_with_units() -> None:

    results = lab.sweep(
        clinic,
        seeds=2,
        workers=0,
        until=200,
        time_unit="minutes",
        metrics=["visit.throughput"],
    )
    units = {
        "p99": "s",
        "nurse.mean_wait": "s",
        "visit.throughput": "1/s",
        "nurse.still_waiting": "",
    }
    assert {name: results._metric(name).unit for name in units} == units
    assert not results._metric("p99").is_latency  # that would change verdicts
    assert results._metric("visit.throughput").text(15 / 3600) == "15/h"


def test_plot_of_several_runs_has_the_same_windows_in_any_unit() -> None:
    minutes, seconds = (lab.plot({"a": run_in(unit)}).data[0].x for unit in ("minutes", "seconds"))
    assert len(minutes) > 10
    assert np.allclose(minutes, seconds)
