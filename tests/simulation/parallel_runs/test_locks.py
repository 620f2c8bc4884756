"""Handlers may log, and the package takes its locks in the order of docs/internals.md."""

import logging
import threading
from logging.handlers import MemoryHandler

import pytest

from foundation_lab import lab, telemetry
from foundation_lab.simulation.parallel_runs import turns
from foundation_lab.simulation.simpy_recording import block
from foundation_lab.telemetry.application import EMITTING, listeners, ownership, real_time_bus
from tests.simulation.parallel_runs.programs import (
    PATIENCE,
    coroutine,
    crossed,
    function,
    plain_simpy,
    started,
)


@pytest.mark.parametrize("is_wrapped", [False, True])
def test_handler_logs_while_another_thread_does(is_wrapped, monkeypatch):
    class Message:
        def __str__(self):  # called where a logging handler holds its lock
            is_logging.set()
            return "low stock"

    def audit(_record):
        others.append(started(log.warning, Message()))
        assert is_logging.wait(PATIENCE)
        assert handler.lock.acquire(timeout=PATIENCE)  # fails where logging would hang
        handler.lock.release()
        log.warning("paid")

    monkeypatch.setattr(real_time_bus, "_POLLS", 1 if is_wrapped else 10**6)
    log, is_logging, others = logging.Logger("shop"), threading.Event(), []  # noqa: LOG001  (not shared)
    handler = (
        MemoryHandler(1, target=telemetry.LogEvents()) if is_wrapped else telemetry.LogEvents()
    )
    log.addHandler(handler)
    with lab.record() as runs:
        runs.telemetry.attach("audit", "shop.paid", audit, on_error="raise")
        telemetry.emit("shop.paid")
        others[0].result(PATIENCE)
    threads = dict(runs[0].frame("log.record", ["message", "process"]).rows())
    assert threads == {"paid": threading.current_thread().name, "low stock": others[0].thread.name}


def test_logging_handler_gives_way_as_soon_as_a_telemetry_handler_logs(monkeypatch):
    class Forward(logging.Handler):
        def emit(self, _record):
            is_logging.set()
            telemetry.emit("log.line")

    def audit(_record):
        others.append(started(log.warning, "low stock"))
        assert is_logging.wait(PATIENCE)
        log.warning("paid")

    def look(thread):
        answers.append(logs_from_a_handler(thread))
        return answers[-1]

    logs_from_a_handler, answers = real_time_bus._logs_from_a_handler, []
    monkeypatch.setattr(real_time_bus, "_logs_from_a_handler", look)
    monkeypatch.setattr(real_time_bus, "_POLLS", 5000)
    log, is_logging, others = logging.Logger("shop"), threading.Event(), []  # noqa: LOG001  (not shared)
    log.addHandler(Forward())
    with lab.record() as runs:
        runs.telemetry.attach("audit", "shop.paid", audit, on_error="raise")
        telemetry.emit("shop.paid")
        others[0].result(PATIENCE)
    assert answers.count(True) == 1
    assert runs[0].counts == {"shop.paid": 1, "log.line": 2}


def test_log_events_applies_its_filters():
    handler = telemetry.LogEvents()
    handler.addFilter(lambda record: record.msg == "kept")
    with lab.record() as runs:
        for message in ("kept", "dropped"):
            handler.handle(logging.makeLogRecord({"msg": message}))
    assert runs[0].frame("log.record")["message"].to_list() == ["kept"]


def test_handler_runs_a_model_while_the_holder_of_the_turn_emits():
    alone, is_in, is_handling, results = (
        {function(1), function(2)},
        threading.Event(),
        threading.Event(),
        set(),
    )
    holder = started(function, 1, lambda: (is_in.set(), is_handling.wait(PATIENCE)))
    assert is_in.wait(PATIENCE)
    with EMITTING:
        is_handling.set()
        results.add(function(2))
    assert {*results, holder.result(PATIENCE)} == alone


INNERMOST_LOCKS = [
    (turns, "_SWITCHING"),
    (block, "_CHANGING"),
    (ownership, "_CHANGING"),
    (listeners, "_REMOVING"),
]


def test_nothing_is_locked_or_handled_under_an_innermost_lock(monkeypatch):
    class Observed:
        def __init__(self, lock):
            self.lock, self._is_owned = lock, lock._is_owned

        def __enter__(self):
            taken.add(self.lock)
            note_held_locks()
            self.lock.acquire()

        def __exit__(self, *_):
            self.lock.release()

    def note_held_locks():
        held.extend(each for each in locks if each._is_owned())

    def emitting(seed, midway):
        with lab.record() as runs:
            runs.telemetry.attach("look", "**", lambda _: note_held_locks())
            telemetry.emit("shop.opened")
            return plain_simpy(seed, lambda: (note_held_locks(), midway()))

    locks, taken, held = [getattr(*each) for each in INNERMOST_LOCKS], set(), []
    for place, lock in zip(INNERMOST_LOCKS, locks, strict=True):
        monkeypatch.setattr(*place, Observed(lock))
    crossed(coroutine, emitting)
    assert (taken, held) == (set(locks), [])
