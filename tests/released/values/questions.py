"""The cases of the corpus, and the calls that are made on each."""

from collections.abc import Callable
from contextlib import chdir
from functools import cache, partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

import polars as pl

from foundation_lab import Pause, analytics, lab
from tests.cli.running import command_line
from tests.released.ordinary.healthy_models import LENGTHS
from tests.released.values import scenarios, user_programs
from tests.released.values.answers import (
    asked,
    of_figure,
    of_frame,
    of_result,
    of_workbook,
    within,
)

ANALYSES = (lab.percentiles, lab.trends, lab.anomalies, lab.correlations)

COMMANDS = (
    "run first_run --until 5 --out a",
    "run first_run --until 5 --seed 2 --out b",
    "run no_such_scenario",
    "compare a b",
    "reproduce a",
    "report a --out a.html",
    "gate a --at-most p99=10s",
    "gate a --at-most p99=1ms",
    "gate first_run --until 5 --seeds 2 --workers 0",
    "gate first_run --until 5 --seeds 2 --workers 0 --at-least success=0.9",
    "gate first_run --until 5 --seeds 2 --workers 0 --at-most p50=1ms",
    "validate first_run",
)


class Case(NamedTuple):
    """A generator of named questions. A healthy case may lose cautions and warnings."""

    questions: Callable
    is_healthy: bool

    def answers(self):
        """Return today's answers, from a temporary working directory."""
        found = {}
        with TemporaryDirectory() as folder, chdir(folder):
            for name, question in self.questions():
                found |= asked(name, question)
        return found


def lazily(make, *arguments, **options):
    """Defer a run or a sweep until the first question about it, which then gets its warnings."""
    return cache(partial(make, *arguments, **options))


def result_of(function, subject, **options):
    return lambda: of_result(function(subject(), **options))


def gate_of(model, **options):
    def question():
        gate = lab.gate(model(), **options)
        members = {"passed": bool(gate), "cautions": len(gate.cautions)}
        return members | within("frame", of_frame(gate.frame))

    return question


def workbook_of(subject):
    return lambda: of_workbook(lab.report(subject(), "report.xlsx"))


def about_work(run):
    """Yield the questions that every recording answers."""
    yield "run", lambda: {"cautions": len(run().facts.cautions), "events": len(run().events)}
    for analysis in *ANALYSES, lab.histogram, lab.overview:
        yield analysis.__name__, result_of(analysis, run)
    yield "plot", lambda: of_figure(run().plot())
    yield "workbook", workbook_of(run)


def about_model(run, baseline):
    """Yield the questions about a simulation, and its comparison with `baseline`."""
    yield from about_work(run)
    yield "digest", lambda: {"digest": run().digest}
    yield "periods", lambda: of_frame(run().periods)
    yield "breakdown", result_of(lab.breakdown, run)
    yield "resource_usage", lambda: of_frame(analytics.resource_usage(run()))
    yield "compare", lambda: of_result(lab.compare(baseline(), run()))


def healthy_scenario(scenario):
    run = lazily(lab.run, scenario, progress=False)
    yield from about_model(run, lazily(lab.run, scenario, seed=1, progress=False))


def faulty_scenario(scenario):
    run = lazily(lab.run, scenario, progress=False)
    yield from about_model(run, lazily(lab.run, scenario | {"faults": []}, progress=False))
    yield "impact", result_of(lab.impact, run)


def model_function(model, until, metric="error_rate", **options):
    options |= {"until": until}
    run = lazily(lab.run, model, progress=False, **options)
    yield from about_model(run, lazily(lab.run, model, seed=2, progress=False, **options))
    yield "gate", gate_of(lambda: model, at_most={metric: "1%"}, seeds=2, workers=0, **options)


def simpy_model(model, **options):
    yield from model_function(model, 2000, "journeys.error_rate", **options)


def study(model, grid, until, **options):
    """Yield the questions about a sweep, and about a replay with its last setting."""
    options |= {"until": until}
    sweep = lazily(lab.sweep, model, grid, seeds=4, workers=0, progress=False, **options)
    yield "sweep", result_of(lambda results: results, sweep)
    yield "summary", lambda: of_frame(sweep().summary())
    for analysis in *ANALYSES, lab.compare:
        yield analysis.__name__, result_of(analysis, sweep)
    yield "workbook", workbook_of(sweep)

    run = lazily(lab.run, model, progress=False, **options)
    overrides = {name: values[-1] for name, values in grid.items()}
    change = lazily(lambda: lab.compare(run(), lab.replay(run(), overrides=overrides)))
    yield "replay", result_of(lambda result: result, change)
    yield "workbook of replay", workbook_of(change)
    yield "over time", result_of(lab.percentiles, run, window=until / 8)


def shop():
    run = lazily(lab.run, user_programs.shop, until=120, progress=False)
    yield from model_function(user_programs.shop, 120)
    yield "objectives", lambda: of_frame(run().objective_table())
    yield "impact", result_of(lab.impact, run)
    yield "by service", result_of(lab.percentiles, run, by="service")


def faults_from_outside():
    options = {"until": 120, "progress": False}
    calm = lazily(lab.run, user_programs.shop, faults=False, **options)
    pause = Pause(service="db", start=20, duration=8)
    paused = lazily(lambda: lab.replay(calm(), inject=[pause]))
    yield from about_model(paused, calm)
    yield "impact", result_of(lab.impact, paused)
    options |= {"until": 40, "overrides": {"slots": 4}, "seeds": 1, "workers": 0}
    yield "fault sweep", result_of(lab.fault_sweep, lambda: user_programs.shop, **options)


def election():
    run = lazily(lab.run, user_programs.election, until=60, progress=False)
    yield from about_work(run)
    yield "leaderless", result_of(lab.percentiles, run, stream="leaderless")


def application(handle):
    run = lazily(user_programs.recorded, handle)
    yield from about_work(run)
    yield "gate", gate_of(run, at_most={"error_rate": "1%"})


def log(write):
    run = lazily(lab.read, path := write(), workers=0)
    yield from about_work(run)
    yield "gate", gate_of(run, at_most={"error_rate": "1%"})
    yield "percentiles of path", result_of(lab.percentiles, lambda: path)
    if path.suffix == ".csv":
        frame = pl.read_csv(path, try_parse_dates=True)
        yield "percentiles of dataframe", result_of(lab.percentiles, lambda: frame)


def commands():
    for line in COMMANDS:
        yield line, partial(exit_code, line)


def exit_code(line):
    return {"exit code": command_line(*line.split(), folder=Path()).returncode}


def healthy(questions, *arguments, **options):
    return Case(partial(questions, *arguments, **options), is_healthy=True)


def troubled(questions, *arguments, **options):
    return Case(partial(questions, *arguments, **options), is_healthy=False)


CASES = {
    **{name: healthy(healthy_scenario, each) for name, each in scenarios.HEALTHY.items()},
    **{name: troubled(faulty_scenario, each) for name, each in scenarios.FAULTY.items()},
    **{model.__name__: healthy(model_function, model, until) for model, until in LENGTHS.items()},
    "shop": troubled(shop),
    "shop-sweep": troubled(study, user_programs.shop, {"slots": [2, 4]}, 120),
    "shop-injected": troubled(faults_from_outside),
    "election": troubled(election),
    "scaled_workers": healthy(model_function, user_programs.scaled_workers, 120),
    "keyless_cache": healthy(model_function, user_programs.keyless_cache, 60),
    "clinic": healthy(simpy_model, user_programs.clinic, time_unit="minutes"),
    "clinic-sweep": healthy(study, user_programs.clinic, {"doctors": [2, 3]}, 1000),
    "assembly_line": healthy(simpy_model, user_programs.assembly_line),
    "kiosk": troubled(simpy_model, user_programs.kiosk),
    "deadlines": troubled(simpy_model, user_programs.deadlines),
    "healthy_checkout": healthy(application, user_programs.healthy_checkout),
    "failing_checkout": troubled(application, user_programs.failing_checkout),
    "retried_job": troubled(application, user_programs.retried_job),
    "healthy_csv": healthy(log, user_programs.healthy_csv),
    "csv_with_status_words": troubled(log, user_programs.csv_with_status_words),
    "json_lines": troubled(log, user_programs.json_lines),
    "access_log": troubled(log, user_programs.access_log),
    "commands": troubled(commands),
}
