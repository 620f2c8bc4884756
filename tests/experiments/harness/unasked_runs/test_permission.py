"""Every verb that is not named for rerunning follows one rule."""

# lab: allow-sleep-in-file the sleeps are virtual
import asyncio
import functools
import itertools
import logging
import sys
import threading
import warnings
from datetime import UTC, datetime

import pytest

import foundation_lab as fl
from foundation_lab import lab, telemetry, testing
from foundation_lab.agents import AgentRegistry
from foundation_lab.errors import EventsNotKept
from foundation_lab.recording.source_model import model_of
from tests.experiments.harness.unasked_runs.models import (
    END,
    TICKS,
    obstacle_of,
    obstacle_with,
    with_a_long_job,
)


class Calls:
    """Counts the calls of a model in a file, which no snapshot puts back."""

    def __init__(self, folder):
        self._path = folder / "calls"
        self._path.touch()

    def note(self):
        with self._path.open("ab") as file:
            file.write(b"x")

    def __len__(self):
        return self._path.stat().st_size


@pytest.fixture
def calls(tmp_path):
    return Calls(tmp_path)


def with_an_outage(note, seed=1):
    note()
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", service_time=0.01)
    fl.Workload(sim, "web", fl.constant_rate(5), db.request)
    for start in (4, 12):
        fl.inject(sim, db, fl.Outage(), when=fl.Window(start=start, duration=2))
    return sim


def with_a_violation(note):
    def issue(desk):
        while True:
            yield 1
            desk.ram["last"] = desk.ram.get("last", 0) + 1
            telemetry.emit("ticket.issued", number=desk.ram["last"])

    def model(seed=1):
        note()
        sim = fl.Simulation(seed)
        AgentRegistry(sim).register("desk", main=issue)
        unique = telemetry.Invariant("unique", "ticket.issued", lambda *_: True, by="number")
        testing.monitor(sim, unique).attach()
        return sim

    with warnings.catch_warnings(action="ignore"):
        return lab.run(model, until=4, inject=fl.Crash(service="desk", start=2.2, duration=0.1))


def report_of(run, folder):
    path = folder / "report.md"
    path.unlink(missing_ok=True)
    run.report(path)
    return path.read_text(encoding="utf-8")


def test_report_calls_no_model_with_side_effects_but_uses_its_impact(calls, tmp_path):
    run = lab.run(lambda: with_an_outage(calls.note), until=20)
    assert "@lab.repeatable" in report_of(run, tmp_path)
    assert len(calls) == 1
    lab.impact(run)
    assert "@lab.repeatable" not in report_of(run, tmp_path)
    assert len(calls) == 4


def test_report_of_a_self_contained_model_measures_its_impact_without_a_trace(tmp_path, capsys):
    rows = []

    def model():
        return with_an_outage(lambda: (rows.append(1), print("built")))  # noqa: T201

    unasked, asked = lab.run(model, until=20), lab.run(model, until=20)
    lab.impact(asked)
    assert report_of(unasked, tmp_path) == report_of(asked, tmp_path)
    assert (len(rows), capsys.readouterr().out.count("built")) == (2, 2)


@functools.lru_cache
def length_of(job):
    return 90


def test_rerun_for_a_report_is_drained_like_the_run():
    def model():
        sim = with_an_outage(int)
        fl.Workload(sim, "exports", fl.timestamps([50]), lambda: sim.sleep(length_of("export")))
        return sim

    assert model_of(lab.run(model, until=END)).repeat(lambda _: None).facts.is_drained


def test_report_explains_a_model_with_side_effects_only_as_far_as_was_asked(calls, tmp_path):
    run = with_a_violation(calls.note)
    assert "ram.last" not in report_of(run, tmp_path)
    assert len(calls) == 1
    lab.explain(run)
    asked = len(calls)
    assert "ram.last" in report_of(run, tmp_path)
    assert len(calls) == asked


def test_report_explains_a_self_contained_model(tmp_path):
    assert "ram.last" in report_of(with_a_violation(int), tmp_path)


def test_check_of_the_date_calls_no_model_with_side_effects(calls):
    async def reads_the_date():
        await asyncio.sleep(1)
        datetime.now(UTC)

    def model():
        sim = with_an_outage(calls.note)
        sim.task(reads_the_date())
        return sim

    lab.reproduce(lab.run(model, until=2))
    assert len(calls) == 2


def test_analysis_of_runs_that_were_not_kept_follows_the_rule(calls, monkeypatch):
    monkeypatch.setenv("FOUNDATION_LAB_KEEP_RUNS", "off")
    rows = []
    options = {"seeds": 1, "until": 20, "workers": 0}
    writing = lab.sweep(lambda seed: with_an_outage(calls.note, seed), **options)
    logging_ = lab.sweep(lambda seed: with_an_outage(lambda: rows.append(1), seed), **options)
    with pytest.raises(EventsNotKept, match=r"lab\.repeatable"):
        lab.percentiles(writing)
    assert lab.percentiles(logging_).frame["count"].item() == 99
    assert (len(calls), len(rows)) == (1, 1)


# -- The mark --------------------------------------------------------------------------------------


def wrapped(model):
    return lambda: model(2)


WAYS_TO_MARK = {
    "function": lab.repeatable,
    "partial": lambda model: functools.partial(lab.repeatable(model), seed=2),
    "method": lambda model: lab.repeatable(type("Shop", (), {"build": lambda _: model()})().build),
    "wrapper": lambda model: wrapped(lab.repeatable(model)),
}


@pytest.mark.parametrize("mark", WAYS_TO_MARK.values(), ids=WAYS_TO_MARK)
def test_marked_model_runs_on_and_its_variables_are_put_back(mark, calls):
    rows = []

    def model(seed=1):
        return with_a_long_job(lambda _: (calls.note(), rows.append(1)), seed)

    assert obstacle_of(mark(model)) is None
    assert len(calls) > TICKS == len(rows)


def test_marked_model_keeps_an_iterator_whole():
    regions, rows = itertools.cycle(range(99)), []

    @lab.repeatable
    def model():
        return with_a_long_job(lambda _: rows.append(next(regions)))

    assert obstacle_of(model) is None
    assert rows == list(range(TICKS))
    assert set(itertools.islice(regions, 200)) == set(range(99))


def test_mark_does_not_cover_the_effects_of_a_wrapper(calls):
    marked = lab.repeatable(lambda act: with_a_long_job(act, seed=2))
    assert obstacle_of(lambda: marked(lambda _: calls.note()))


def test_model_may_be_marked_after_its_run(calls, tmp_path):
    def model():
        return with_an_outage(calls.note)

    run = lab.run(model, until=20)
    lab.repeatable(model)
    report_of(run, tmp_path)
    assert len(calls) == 4


def test_only_a_function_can_be_marked():
    with pytest.raises(TypeError):
        lab.repeatable("model.py:shop")


# -- Output and other threads ----------------------------------------------------------------------


def test_output_and_warnings_end_with_the_run(capfd, caplog):
    def speak(sim):
        print(sim.now)  # noqa: T201
        print(sim.now, file=sys.stderr, flush=True)  # noqa: T201
        logging.getLogger("shop").warning("%s", sim.now)
        warnings.warn(str(sim.now), stacklevel=1)

    streams = sys.stdout, sys.stderr
    with warnings.catch_warnings(record=True, action="always") as caught:
        assert lab.run(lambda: with_a_long_job(speak), until=END).facts.is_drained
    outputs = *map(str.split, capfd.readouterr()), caplog.records, caught
    assert list(map(len, outputs)) == [TICKS] * 4
    assert (sys.stdout, sys.stderr) == streams
    logging.getLogger("shop").warning("afterwards")
    assert caplog.messages[-1] == "afterwards"


def test_log_filter_sees_only_the_run(calls):
    log = logging.Logger("shop")  # noqa: LOG001  (of this test alone)
    log.addFilter(lambda _: calls.note())
    assert obstacle_with(lambda _: log.warning("sold")) is None
    assert len(calls) == TICKS


def test_first_log_call_after_the_end_configures_nothing(monkeypatch):
    monkeypatch.setattr(logging.root, "handlers", [])
    assert obstacle_with(lambda sim: sim.now > END and logging.error("late")) is None  # noqa: LOG015
    assert logging.root.handlers == []


def test_log_events_still_reach_the_model(tmp_path):
    log = logging.Logger("shop")  # noqa: LOG001  (of this test alone)
    log.addHandler(telemetry.LogEvents())

    def model():
        sim = fl.Simulation()
        heard = sim.event()
        fl.Workload(sim, "exports", fl.timestamps([50]), lambda: (yield heard))
        sim.telemetry.attach("end", "log.record", lambda _: heard.succeed())
        sim.call_at(140, lambda: log.warning("done"))
        return sim

    assert obstacle_of(model) is None


def test_other_thread_keeps_its_output(capsys, caplog):
    asked, answered = threading.Event(), threading.Event()

    def speak():
        asked.wait()
        print("heard")  # noqa: T201
        logging.getLogger("other").warning("heard")
        answered.set()

    @lab.repeatable
    def model():
        return with_a_long_job(lambda sim: sim.now > END and (asked.set(), answered.wait()))

    thread = threading.Thread(target=speak)
    thread.start()
    assert obstacle_of(model) is None
    thread.join()
    assert (capsys.readouterr().out, caplog.messages) == ("heard\n", ["heard"])
    assert caplog.records[0].funcName == "speak"


@pytest.mark.parametrize("is_shared", [True, False])
@pytest.mark.parametrize("is_timer", [True, False])
def test_data_that_another_thread_can_reach_is_an_obstacle(is_shared, is_timer):
    rows, done = [], threading.Event()
    theirs = rows if is_shared else []
    thread = threading.Thread(target=lambda: (done.wait(), theirs.append(0)))
    if is_timer:
        thread = threading.Timer(3600, theirs.append, [0])
    thread.start()
    try:
        obstacle = obstacle_with(lambda sim: rows.append(sim.now))
    finally:
        getattr(thread, "cancel", done.set)()
        thread.join()
    assert ("`rows`" in obstacle) if is_shared else obstacle is None
