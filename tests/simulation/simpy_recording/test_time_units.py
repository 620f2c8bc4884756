"""A SimPy model that declares its time unit, and durations for one that does not."""

import pickle
import warnings
from collections import namedtuple
from datetime import timedelta
from functools import cache, partial
from typing import Annotated

import numpy as np
import polars as pl
import pytest
import simpy
from polars.testing import assert_frame_equal

from foundation_lab import Backend, Simulation, analytics, lab, telemetry
from foundation_lab.errors import InvalidRecording
from foundation_lab.reporting import charts
from foundation_lab.telemetry import Event, Measurement
from foundation_lab.telemetry.metrics import Counter
from tests.simulation.simpy_recording.clinic import MINUTE, clinic

IN_PROCESS = {"seeds": 2, "workers": 0}
LENGTH = 1000  # minutes


@cache
def declared(unit="minutes"):
    return lab.run(partial(clinic, unit=unit), until=LENGTH * MINUTE[unit], time_unit=unit)


@cache
def undeclared(unit="minutes"):
    return lab.run(partial(clinic, unit=unit), until=LENGTH * MINUTE[unit])


def declares_itself(seed=1, until=LENGTH):
    with lab.record(seed, time_unit="minutes") as runs:
        clinic(seed).run(until=until)
    return runs[0]


def with_services(seed=1):
    sim = Simulation(seed)
    db = Backend(sim, "db", service_time=1)
    sim.process(db.request())
    return sim


def assert_same(left, right):
    assert_frame_equal(left, right, rel_tol=1e-6, abs_tol=1e-6)


def warnings_of(call):
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        call()
    return [str(each.message) for each in caught if "time_unit=" in str(each.message)]


# -- The same clinic in any unit -------------------------------------------------------------------

QUESTIONS = {
    "events": lambda run: run.events,
    "spans": lambda run: run.work(),
    "own events": lambda run: run.work("left"),
    "processes": lambda run: run.work("processes"),
    "store items": lambda run: run.work("queued_items"),
    "resources": analytics.resource_usage,
    "percentiles": lambda run: lab.percentiles(run).frame,
    "trends": lambda run: lab.trends(run).frame,
    "anomalies": lambda run: lab.anomalies(run).frame,
    "correlations": lambda run: lab.correlations(run).frame,
    "breakdown": lambda run: lab.breakdown(run).frame,
}


@pytest.mark.parametrize("unit", ["minutes", "hours"])
@pytest.mark.parametrize("question", QUESTIONS)
def test_the_unit_changes_no_answer(question, unit):
    expected = QUESTIONS[question](declared("seconds"))
    assert len(expected)
    assert_same(QUESTIONS[question](declared(unit)), expected)


@pytest.mark.parametrize("unit", ["milliseconds", "days"])
def test_the_smallest_and_the_largest_unit(unit):
    assert_same(declared(unit).work(), declared("seconds").work())
    assert declared(unit).horizon == pytest.approx((0, 60 * LENGTH))


@pytest.mark.parametrize("unit", ["minutes", "hours"])
def test_times_outside_the_events_are_converted(unit):
    def packed(facts):
        stays = b"".join(store.stays for store in facts.stores)
        wins = b"".join(facts.entities.won_by_timers.values())
        return [np.frombuffer(each) for each in (stays, facts.entities.sleeps, wins)]

    for found, expected in zip(
        packed(declared(unit).facts), packed(undeclared("seconds").facts), strict=True
    ):
        assert len(expected)
        np.testing.assert_allclose(found, expected)


def test_a_model_in_seconds_keeps_its_events_and_numbers():
    assert declared("seconds").digest == undeclared("seconds").digest
    assert_same(lab.percentiles(declared("seconds")).frame, undeclared("seconds").summary())


def test_an_undeclared_model_keeps_its_own_numbers():
    assert undeclared().facts.time_unit is None
    assert undeclared().horizon == (0, LENGTH)
    assert (60 * undeclared().work()["duration"]).equals(declared().work()["duration"])


def test_only_durations_on_the_clock_are_converted():
    class Scanned(Event, frozen=True):
        event_name = "clinic.scanned"
        duration: Annotated[float, Measurement("ms")]

    def patient():
        yield env.timeout(2)
        telemetry.emit("seen", duration=2, wait=1, age=40)
        telemetry.emit(Scanned(500))

    with lab.record(time_unit="minutes") as runs:
        env = simpy.Environment()
        env.run(env.process(patient()))

    assert runs[0].frame("seen", ["time", "duration", "wait", "age"]).row(0) == (120, 120, 60, 40)
    assert runs[0].work("clinic.scanned")["duration"].to_list() == [0.5]
    assert runs[0].tables["foundation.simpy.process"].units["duration"] == "s"


# -- Where the unit is declared --------------------------------------------------------------------


def test_a_block_and_a_function_give_the_same_run():
    assert declares_itself().digest == declared().digest


@pytest.mark.parametrize("spelling", ["min", "minute", "Minutes"])
def test_other_spellings(spelling):
    assert lab.run(clinic, until=5, time_unit=spelling).facts.time_unit == "minutes"


@pytest.mark.parametrize("invalid", ["weeks", "M", "5min", "", 60])
def test_other_units_are_refused(invalid):
    with pytest.raises(ValueError, match="time_unit"):
        lab.run(clinic, until=5, time_unit=invalid)


def test_aggregates():
    counted = lab.aggregate(clinic, seed=2, until="2h", time_unit="minutes")
    assert counted.counts == lab.run(clinic, seed=2, until=120).counts
    assert (counted.facts.time_unit, counted.facts.until) == ("minutes", 7200)


def test_a_script(tmp_path):
    script = tmp_path / "model.py"
    script.write_text(f"from {clinic.__module__} import clinic\nclinic().run(until={LENGTH})")
    run = lab.run(script, seed=1, time_unit="minutes", warm_up="2h")
    assert (run.digest, run.facts.warm_up) == (declared().digest, 7200)


def test_a_block_declares_the_unit_of_the_runs_inside_it():
    with lab.record(time_unit="minutes") as runs:
        lab.run(clinic, until=LENGTH)
    assert runs[-1].digest == declared().digest


def test_a_model_on_a_simulation():
    with lab.record(time_unit="hours") as runs:
        sim = Simulation()
        sim.run(sim.process(each for each in [sim.timeout(2)]))
    assert runs[0].horizon == (0, 7200)


def test_a_spilled_and_a_saved_run(tmp_path):
    with lab.record(1, time_unit="minutes", row_limit=500, out=tmp_path / "run") as runs:
        clinic().run(until=LENGTH)
    query = runs[0].lazy()
    del runs
    assert_same(query.collect(), declared().events)
    loaded = lab.load(tmp_path / "run")
    loaded.verify()
    assert (loaded.facts.time_unit, loaded.digest) == ("minutes", declared().digest)


def test_a_pickled_run():
    assert_same(pickle.loads(pickle.dumps(declares_itself())).work(), declared().work())


@pytest.mark.parametrize("model", ["first_run", with_services, with_services(), declares_itself])
def test_a_model_with_another_unit_is_refused(model):
    with pytest.raises(ValueError, match="time_unit='hours'"):
        lab.run(model, until=5, time_unit="hours")


def test_a_block_without_a_plain_model_warns():
    def record():
        with lab.record(time_unit="minutes") as runs:
            with_services().run(until=5)
        assert runs[0].horizon == (0, 5)

    assert len(warnings_of(record)) == 1


# -- Replays ---------------------------------------------------------------------------------------


@pytest.mark.parametrize("first", [declared, lambda: lab.run(declares_itself)])
@pytest.mark.parametrize(("until", "end"), [(None, 60_000), (120, 7200), ("2h", 7200)])
def test_a_replay_inherits_the_unit(first, until, end):
    again = lab.replay(first(), seed=2, until=until)
    assert (again.facts.time_unit, again.facts.until) == ("minutes", end)


@pytest.mark.parametrize("first", [declared, declares_itself])
def test_a_saved_run_is_reproduced(first, tmp_path):
    loaded = lab.load(first().save(tmp_path / "run"), model=clinic)
    assert lab.run(loaded).digest == declared().digest


@pytest.mark.parametrize("rerun", [lab.run, partial(lab.anomalies, seeds=3)])
def test_advice_gives_the_end_on_the_models_clock(rerun):
    with pytest.raises(InvalidRecording, match=r"until=60\)"):
        rerun(declares_itself(until=60))


def test_objectives_keep_their_meaning_when_a_rerun_declares_the_unit():
    limits = {"at_most": {"visit.p99": 30}, "at_least": {"visit.throughput": 0.2}, "start": 100}
    again = lab.run(undeclared().with_objectives(**limits), time_unit="minutes")
    assert_same(again.objective_table(), declared().with_objectives(**limits).objective_table())
    assert again.facts.objectives[0].start == 6000


def test_a_replayed_and_a_saved_sweep(tmp_path):
    lab.sweep(clinic, until=60, time_unit="minutes", out=tmp_path, **IN_PROCESS)
    assert lab.load(tmp_path, model=clinic).recording(0).facts.until == 3600
    results = lab.sweep(declares_itself, until=60, **IN_PROCESS)
    assert lab.replay(results, until="2h").recording(0).facts.until == 7200


def test_a_sweep_folder_is_not_reused_for_another_unit(tmp_path):
    sweep = partial(lab.sweep, clinic, until=100, out=tmp_path, **IN_PROCESS)
    holds = [sweep(time_unit=unit).frame["visit.mean"][0] for unit in (None, "minutes", "hours")]
    assert holds == pytest.approx([holds[0], 60 * holds[0], 3600 * holds[0]])


# -- Plain numbers are in the model's unit ---------------------------------------------------------


@pytest.mark.parametrize("until", [120, "120.0", "2h", timedelta(hours=2), np.timedelta64(2, "h")])
def test_until(until):
    assert lab.run(clinic, until=until, time_unit="minutes").facts.until == 7200


def test_until_with_a_unit_needs_the_declaration_in_advance():
    with pytest.raises(ValueError, match="time_unit='minutes'"):
        lab.run(declares_itself, until="2m")
    assert lab.run(declares_itself, until="2h", time_unit="minutes").facts.until == 7200


Period = namedtuple("Period", "start end")  # noqa: PYI024

WITH_TIMES = {
    "between": lambda run, time: run.between(time(100), time(300)).work(),
    "percentiles": lambda run, time: lab.percentiles(run, start=time(100), window=time(200)).frame,
    "dict": lambda run, time: lab.percentiles({"a": run, "b": run}, end=time(300)).frame,
    "trends": lambda run, time: lab.trends(run, end=time(600)).frame,
    "breakdown": lambda run, time: lab.breakdown(run, start=time(400)).frame,
    "series": lambda run, time: analytics.time_series(run, time(50), start=time(100)),
    "mean": lambda run, time: analytics.steady_state(run, start=time(100), end=time(300)),
    "heat map": lambda run, time: analytics.heat_map(run, window=time(30)),
    "horizon": lambda run, time: pl.DataFrame(
        [analytics.littles_law(run.between(), horizon=Period(time(10), time(90))).arrival_rate]
    ),
    "chart": lambda run, time: pl.DataFrame(
        {"y": list(charts.event_rates(run, window=time(100)).data[0].y)}
    ),
}


@pytest.mark.parametrize("call", WITH_TIMES)
def test_arguments_of_analyses(call):
    expected = WITH_TIMES[call](declared("seconds"), lambda minutes: 60 * minutes)
    assert_same(WITH_TIMES[call](declared(), lambda minutes: minutes), expected)
    assert_same(WITH_TIMES[call](declared("hours"), lambda minutes: f"{minutes}m"), expected)


def test_resource_usage_over_time():
    usage = analytics.resource_usage(declared(), start=100, window=300)
    assert usage["time"].unique().sort().to_list() == [6000, 24_000, 42_000]


def test_a_metric_is_sampled_every_15_seconds_by_default():
    run = lab.run(clinic, until=20, time_unit="minutes")
    metric = Counter("processes", "foundation.simpy.process")
    steps = [run.series(metric, **every)["time"].diff().max() for every in ({}, {"every": 2})]
    assert steps == [15, 120]


def test_a_number_for_a_dataframe_is_in_seconds_like_the_dataframe():
    windows = analytics.time_series(declared().work(), 600)
    assert windows["time"].diff()[1] == 600


def test_a_plain_number_is_refused_for_runs_with_different_units():
    runs = {unit: declared(unit) for unit in ("minutes", "hours")}
    with pytest.raises(ValueError, match="ambiguous"):
        lab.percentiles(runs, start=5)
    assert lab.percentiles(runs, stream="visit", start="5h").frame["count"].n_unique() == 1


def test_a_run_is_not_compared_with_one_of_unknown_unit():
    with pytest.raises(ValueError, match="time_unit"):
        lab.compare(undeclared(), declared())
    assert not lab.compare(undeclared("seconds"), declared("seconds")).regressions
    assert not lab.compare(declared("hours"), declared()).regressions


@pytest.mark.parametrize(
    ("side", "metric", "limit", "in_seconds"),
    [
        ("at_most", "nurse.mean_wait", 2, 120),
        ("at_most", "nurse.mean_wait", "2m", 120),
        ("at_most", "visit.p90", 600, 36_000),
        ("at_most", "patient.p90", "10h", 36_000),
        ("at_most", "nurse.utilisation", 0.9, 0.9),
        ("at_most", "nurse.max_queue", 50, 50),
        ("at_least", "visit.throughput", 0.12, 0.002),
        ("at_least", "visit.goodput", "18/h", 0.005),
    ],
)
def test_limits(side, metric, limit, in_seconds):
    limits = {side: {metric: limit}}
    objective = declared().with_objectives(**limits).objective_table()
    assert objective[side][0] == pytest.approx(in_seconds)
    results = lab.sweep(declares_itself, seeds=1, workers=0, **limits)
    assert results.limits[0].value == pytest.approx(in_seconds)
    assert results.frame["met"][0] == (objective["verdict"][0] == "met")


@pytest.mark.parametrize("metric", ["nurse.started_within_{}", "visit.success_within_{}"])
def test_deadlines(metric):
    def share(run, deadline):
        return run.with_objectives(at_least={metric.format(deadline): 0.5}).objective_table()[
            "worst"
        ][0]

    assert 0 < share(undeclared(), 20) < 1
    assert share(declared(), 20) == share(declared("hours"), "20m") == share(undeclared(), 20)


@pytest.mark.filterwarnings("ignore::foundation_lab.errors.DoubtfulResult", "ignore::UserWarning")
def test_gates_searches_and_rankings_keep_their_verdicts():
    limit = 40  # minutes; nothing would meet 40 seconds

    def verdicts(**unit):
        options = {"until": 150, "warm_up": 20, "workers": 0, **unit}
        each = lab.gate(clinic, each=True, at_most={"p99": limit}, seeds=2, **options)
        found = lab.find(
            clinic, "nurses", [1, 3], "nurse.mean_wait", at_most=limit, max_runs=40, **options
        )
        results = lab.sweep(clinic, {"nurses": [2, 3]}, seeds=3, **options)
        best = results.best("nurse.utilisation", direction="max", at_most={"nurse.p95_wait": limit})
        return (
            bool(each),
            found.value,
            best.settings,
            results.frame["visit.finished"].to_list(),
        )

    expected = verdicts()
    assert expected[0]
    assert verdicts(time_unit="minutes") == expected


@pytest.mark.parametrize("warm_up", [120, "2h"])
def test_warm_up(warm_up):
    results = lab.sweep(declares_itself, until=200, warm_up=warm_up, **IN_PROCESS)
    assert results.runs[0].warm_up == 7200
    with lab.record(0, warm_up=warm_up, time_unit="minutes") as runs:
        clinic(0).run(until=200)
    assert runs[0].digest == results.frame["digest"][0]
    assert len(runs[0].work()) == results.frame["visit.finished"][0]


def test_limits_on_custom_metrics_are_in_the_unit_of_their_values():
    def limits(model, **options):
        at_most = {"mean_wait": 3, "p95_wait": "3h"}
        results = lab.sweep(
            model, at_most=at_most, time_unit="minutes", seeds=1, workers=0, **options
        )
        return [limit.value for limit in results.limits]

    numbers = {"mean_wait": 1, "p95_wait": 2}
    assert limits(lambda seed: numbers) == [3, 180]  # from the model's own clock
    assert limits(clinic, until=20, measure=lambda run: numbers) == [3, 10_800]  # from frames


# -- A unit that is unknown ------------------------------------------------------------------------


def sweep_of_clinic(**options):
    return lab.sweep(clinic, **{"until": 100, **IN_PROCESS, **options})


ON_THE_CLOCK = {
    **{name: lambda time, call=call: call(undeclared(), time) for name, call in WITH_TIMES.items()},
    "run": lambda time: lab.run(clinic, until=time(60)),
    "aggregate": lambda time: lab.aggregate(clinic, until=time(60)),
    "replay": lambda time: lab.replay(undeclared(), until=time(60)),
    "dataframe": lambda time: analytics.time_series(undeclared().work().head(50), time(60)),
    "sweep": lambda time: sweep_of_clinic(until=time(60)),
    "analysis of a sweep": lambda time: analytics.time_series(sweep_of_clinic(), window=time(20)),
    "warm-up": lambda time: sweep_of_clinic(warm_up=time(60)),
    "limit": lambda time: sweep_of_clinic(at_most={"nurse.mean_wait": time(60)}),
    "best": lambda time: sweep_of_clinic().best("visit.p50", at_most={"nurse.max_wait": time(600)}),
}


@pytest.mark.parametrize("call", ON_THE_CLOCK)
def test_a_duration_with_a_unit_warns_and_a_plain_number_never(call):
    assert warnings_of(lambda: ON_THE_CLOCK[call](lambda time: f"{time}s"))
    assert not warnings_of(lambda: ON_THE_CLOCK[call](lambda time: time))


def test_a_latency_limit_with_a_unit_is_refused():
    with pytest.raises(ValueError, match="time_unit="):
        sweep_of_clinic().best("visit.p50", at_most={"visit.p99": "60s"})


def test_a_sweep_warns_once_for_each_argument():
    options = {"until": "1m", "warm_up": "10s", "at_most": {"nurse.mean_wait": "1m"}}
    assert len(warnings_of(lambda: sweep_of_clinic(**options))) == 3


def test_limits_that_are_read_like_objectives_need_the_unit():
    with pytest.raises(ValueError, match="time_unit="):
        sweep_of_clinic(at_most={"patient.p90": "2m"})
    with pytest.raises(ValueError, match="time_unit="):
        undeclared().with_objectives(at_most={"visit.max": "2m"})


def test_an_objective_needs_a_known_unit_for_a_numpy_duration():
    def table(run, time):
        return run.with_objectives(at_most={"visit.p99": time}, start=time).objective_table()

    minutes = np.timedelta64(20, "m")
    with pytest.raises(ValueError, match="unit"):
        table(undeclared("seconds"), minutes)
    assert_same(table(declared(), minutes), table(declared(), 20))


def test_the_warning_fails_no_test():
    with warnings.catch_warnings(record=True):
        warnings.simplefilter("error")
        assert lab.run(clinic, until="1m").facts.until == 60


def test_a_known_unit_gives_no_warning():
    assert not warnings_of(lambda: lab.run(with_services, until="1m").between("1s"))
    assert not warnings_of(lambda: lab.run(clinic, until="1m", time_unit="seconds").between("1s"))


def test_a_users_column_of_clock_units_does_not_rescale_the_plot():
    frame = pl.DataFrame({"time": [600.0 * n for n in range(60)], "load": [1.0, 2.0] * 30})
    labelled = frame.with_columns(clock_unit=pl.lit("s"))
    plain, other = (lab.trends(each).plot().data[0].x for each in (frame, labelled))
    assert list(other) == list(plain)
