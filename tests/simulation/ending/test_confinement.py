"""A model that goes on after its run leaves no trace of that."""

import csv
import itertools
import logging
import os
import queue
import random
import sys
import warnings
from collections import Counter, UserList
from dataclasses import dataclass, field
from types import ModuleType
from unittest import mock

import numpy as np
import polars as pl
import pytest

import foundation_lab as fl
from foundation_lab import alerting, lab
from foundation_lab.simulation.ending import outside

END = 100
TICKS = 0
IDS = itertools.count()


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


def test_containers_and_mocks_of_the_standard_library_are_put_back():
    mails, rows, data, send = queue.Queue(), UserList(), bytearray(), mock.MagicMock()

    def note(sim):
        mails.put(sim.now), rows.append(sim.now), data.append(1), send.mail(sim.now)

    assert is_continued(note)
    assert [mails.qsize(), len(rows), len(data), send.mail.call_count] == [9] * 4
    send.mail.assert_called_with(90)


def test_pandas_frame_is_put_back():
    frame = pytest.importorskip("pandas").DataFrame({"time": [0.0]})

    def note(sim):
        frame.loc[len(frame)] = [sim.now]

    assert is_continued(note)
    assert frame["time"].to_list() == list(range(0, END, 10))


def test_counters_go_on_where_the_run_left_them(monkeypatch):
    monkeypatch.setitem(globals(), "IDS", itertools.count())
    even = itertools.count(100, 2)

    class Order:
        numbers = itertools.count(1)

    assert is_continued(lambda _: (next(IDS), next(even), next(Order.numbers)))
    assert (next(IDS), next(even), next(Order.numbers)) == (9, 118, 10)


@pytest.mark.parametrize("iterator_of", [iter, itertools.cycle, lambda rows: (row for row in rows)])
def test_model_that_reads_an_iterator_of_the_user_is_not_continued(iterator_of):
    rows = iterator_of(range(99))
    assert not is_continued(lambda _: next(rows))
    assert next(rows) == 9


def test_module_that_a_function_imports_is_put_back(monkeypatch):
    module = ModuleType("shop_statistics")
    module.times = []
    monkeypatch.setitem(sys.modules, module.__name__, module)

    def note(sim):
        import shop_statistics

        shop_statistics.times.append(sim.now)

    assert is_continued(note)
    assert len(module.times) == 9


def test_exit_after_the_end_does_not_end_the_program():
    assert not is_continued(lambda sim: sim.now > END and sys.exit(3))


def test_model_is_stopped_before_it_changes_the_environment(monkeypatch):
    monkeypatch.setenv("SHOP_TIME", "0")
    assert not is_continued(lambda sim: os.environ.update(SHOP_TIME=f"{sim.now:g}"))
    assert os.environ["SHOP_TIME"] == "90"


def test_model_that_writes_with_polars_is_not_continued(tmp_path):
    path = tmp_path / "time.csv"
    assert not is_continued(lambda sim: pl.DataFrame({"time": [sim.now]}).write_csv(path))
    assert pl.read_csv(path).item() == 90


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


def test_audit_hook_is_quiet_after_python_has_cleared_its_module_at_exit(monkeypatch):
    outside._add_audit_hook()
    with monkeypatch.context() as patch:
        patch.setattr(outside, "_OUTSIDE_EVENTS", None)
        patch.setattr(outside, "_THREAD", None)
        assert sys.audit("os.remove", "a temporary file", -1) is None
