"""A model that goes on after its run leaves no trace of that."""

import csv
import logging
import random
import warnings
from collections import Counter
from dataclasses import dataclass, field

import numpy as np
import pytest

import foundation_lab as fl
from foundation_lab import alerting, lab

END = 100
TICKS = 0


def with_a_long_job(at_each_tick, seed=1, **options):
    """Return a simulation that acts every ten seconds, and whose run needs a look ahead."""
    sim = fl.Simulation(seed, **options)
    fl.Workload(sim, "exports", fl.timestamps([50]), lambda: sim.sleep(90))

    def clock():
        while True:
            yield 10
            at_each_tick(sim)

    sim.process(clock())
    return sim


def is_continued(at_each_tick, **options):
    run = lab.run(lambda: with_a_long_job(at_each_tick, **options), until=END)
    return bool(run.facts.later_work)


@dataclass
class Log:
    times: list = field(default_factory=list)
    count: int = 0
    total = 0


@dataclass(slots=True)
class Gauge:
    value: int = 0


def test_variables_of_the_user_are_as_at_the_end_of_the_run(monkeypatch):
    monkeypatch.setitem(globals(), "TICKS", 0)
    monkeypatch.setattr(Log, "total", 0)
    log, gauge, counts, seen, array, calls = Log(), Gauge(), Counter(), set(), np.zeros(1), 0
    draws, numpy_draws = random.Random(1), np.random.default_rng(1)

    def note(sim):
        global TICKS
        nonlocal calls
        TICKS, calls, log.count, Log.total = TICKS + 1, calls + 1, log.count + 1, Log.total + 1
        log.times.append(sim.now)
        seen.add(sim.now)
        counts["ticks"] += 1
        gauge.value += 1
        array[0] += 1
        draws.random(), numpy_draws.random()

    assert is_continued(note)
    counted = [TICKS, calls, log.count, Log.total, len(log.times), len(seen), gauge.value, array[0]]
    assert (counted, counts) == ([9] * 8, {"ticks": 9})
    again = random.Random(1)
    assert draws.random() == [again.random() for _ in range(10)][-1]
    assert numpy_draws.random() == np.random.default_rng(1).random(10)[-1]


def test_output_and_warnings_end_with_the_run(capsys, caplog):
    def speak(sim):
        print(sim.now)  # noqa: T201  (as users do)
        logging.getLogger("shop").warning("%s", sim.now)
        warnings.warn(str(sim.now), stacklevel=1)

    with warnings.catch_warnings(record=True, action="always") as caught:
        assert is_continued(speak)
    assert [len(capsys.readouterr().out.split()), len(caplog.records), len(caught)] == [9, 9, 9]
    logging.getLogger("shop").warning("afterwards")
    assert caplog.messages[-1] == "afterwards"


def test_model_is_stopped_before_it_writes_a_file(tmp_path):
    path = tmp_path / "time.txt"
    assert not is_continued(lambda sim: path.write_text(f"{sim.now:g}", encoding="utf-8"))
    assert path.read_text(encoding="utf-8") == "90"


def test_model_may_read_files_and_spill_its_events(tmp_path):
    path = tmp_path / "price.txt"
    path.write_text("3", encoding="utf-8")
    assert is_continued(
        lambda sim: sim.telemetry.emit("shop.priced", price=float(path.read_bytes())), row_limit=2
    )


@pytest.mark.parametrize(
    "writer_of",
    [lambda file: file.writelines, lambda file: csv.writer(file).writerow],
    ids=["file", "csv"],
)
def test_model_with_an_open_file_is_not_continued(writer_of, tmp_path):
    with (tmp_path / "log.csv").open("w", encoding="utf-8") as file:
        write = writer_of(file)
        assert not is_continued(lambda _: write(["x"]))
    assert (tmp_path / "log.csv").read_text(encoding="utf-8").count("x") == 9


def test_simulation_that_the_user_keeps_stays_at_the_end_of_its_run():
    kept = {}
    assert not is_continued(lambda sim: kept.update(sim=sim))
    assert kept["sim"].now == END


def test_notifier_hears_nothing_of_later_alerts():
    pager = alerting.InMemoryNotifier("pager")

    def model():
        sim = with_a_long_job(lambda sim: sim.now > END and sim.telemetry.emit("shop.fire"))
        rule = alerting.ThresholdRule(name="fire", event="shop.fire", window=60, threshold=1)
        alerting.watch(sim, [rule], notifiers=[pager])
        return sim

    assert lab.run(model, until=END).facts.later_work
    assert not pager.notifications
    lab.run(model, until=2 * END)
    assert pager.notifications
