"""`lab.record(out=...)`: what is on disk during the block, after it, and after a signal."""

import errno
import os
import signal
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import chdir, suppress
from pathlib import Path
from types import SimpleNamespace

import pytest
import simpy

from foundation_lab import Simulation, lab, telemetry, testing
from foundation_lab.lab.application import autosave, termination
from foundation_lab.lab.models import ROW_LIMIT_WITH_OUT
from foundation_lab.recording.manifest.schema import CHECKPOINT
from foundation_lab.recording.storage.checkpoints import CheckpointFolder
from foundation_lab.recording.storage.columns import ColumnTypeError
from foundation_lab.simulation.simpy_recording.run import NotRecorded
from foundation_lab.telemetry.application.listeners import recorders
from tests.platforms import needs

pytestmark = pytest.mark.filterwarnings("ignore:.*recording is incomplete")


@pytest.fixture(autouse=True)
def _manual_checkpoints(monkeypatch):
    monkeypatch.setattr(autosave, "INTERVAL", 1e5)


def checkpoint():
    termination._SAVERS[-1].checkpoint()


def saved(folder):
    run = lab.load(folder)
    return run.events.height, run.facts.status


def pay():
    telemetry.emit("shop.paid")


def terminate(*_):
    signal.raise_signal(signal.SIGTERM)


@pytest.fixture
def at_sigterm(tmp_path):
    """The recordings on disk when the application's own, earlier handler was called."""
    found = []
    before = signal.signal(signal.SIGTERM, lambda *_: found.append(lab.load(tmp_path)))
    yield found
    signal.signal(signal.SIGTERM, before)


def bank(env, after_each=int, customers=4):
    till = simpy.Resource(env)

    def customer():
        with till.request() as turn:
            yield turn
            yield env.timeout(1)
        after_each()

    for _ in range(customers):
        env.process(customer())
    env.run()


def test_block_saves_its_recording_despite_an_exception_or_a_new_directory(tmp_path):
    with chdir(tmp_path), suppress(KeyError), lab.record(out="a/b") as runs:
        assert saved("a/b") == (0, "incomplete")
        assert runs._application.recorder.row_limit == ROW_LIMIT_WITH_OUT
        os.chdir("a")
        pay()
        raise KeyError
    loaded = lab.load(tmp_path / "a/b")
    assert (loaded.digest, loaded.facts) == (runs[0].digest, runs[0].facts)
    assert (tmp_path / "a/b/spine.parquet").exists()


def test_idle_application_is_saved_in_the_background(tmp_path, monkeypatch):
    has_event, write = threading.Event(), CheckpointFolder.checkpoint

    def write_and_tell(folder, recording):
        write(folder, recording)
        if len(recording):
            has_event.set()

    monkeypatch.setattr(autosave, "INTERVAL", 0.01)
    monkeypatch.setattr(CheckpointFolder, "checkpoint", write_and_tell)
    with lab.record(out=tmp_path):
        pay()
        assert has_event.wait(60)
        assert saved(tmp_path) == (1, "incomplete")


def test_incomplete_recording_says_so(tmp_path):
    with lab.record(out=tmp_path):
        with telemetry.span("shop.order"):
            pass
        checkpoint()
        with pytest.warns(UserWarning, match="incomplete"):
            run = lab.load(tmp_path)
    caution = CHECKPOINT.text[1:]  # it is capitalised
    assert "incomplete" in repr(run)
    assert caution in run._repr_html_()
    assert caution in " ".join(str(lab.percentiles(run)).split())


def test_folder_of_a_running_or_earlier_block_is_refused(tmp_path):
    with lab.record(out=tmp_path):
        pay()
        with pytest.raises(FileExistsError), lab.record(out=tmp_path):
            pass
    for path in (tmp_path, tmp_path / "manifest.json"):
        with pytest.raises(FileExistsError), lab.record(out=path):
            pass
    assert (saved(tmp_path), recorders()) == ((1, "complete"), [])


def test_full_disk_warns_at_once_and_at_the_end(tmp_path, monkeypatch, recwarn):
    def fail(*_):
        raise OSError(errno.ENOSPC, "full")

    with lab.record(out=tmp_path) as runs:
        pay()
        checkpoint()
        monkeypatch.setattr(Path, "write_bytes", fail)
        for _ in range(2):
            pay()
            checkpoint()
    assert [each.category for each in recwarn] == [NotRecorded] * 2
    assert (len(runs[0]), saved(tmp_path)) == (3, (1, "incomplete"))


def test_block_may_be_in_another_thread(tmp_path):
    with ThreadPoolExecutor() as pool:
        pool.submit(lab.record(out=tmp_path)(pay)).result()
    assert saved(tmp_path) == (1, "complete")


# -- Models ----------------------------------------------------------------------------------------


@pytest.mark.parametrize("environment", [simpy.Environment, Simulation])
def test_checkpoints_leave_a_model_unchanged(environment, tmp_path):
    with lab.record() as plain:
        bank(environment())
    with lab.record(out=tmp_path) as runs:
        bank(env := environment(), checkpoint)
        assert ("step" in vars(env)) is (environment is simpy.Environment)  # keeps the fast loop
        checkpoint()
        assert lab.load(tmp_path).facts.until == 4
    assert plain[0].digest == runs[0].digest == lab.load(tmp_path).digest
    assert plain[0].facts == runs[0].facts
    assert not {"step", "_process"} & vars(env).keys()


def test_snapshot_leaves_a_type_error_to_the_block_which_still_saves(tmp_path):
    @lab.record(out=tmp_path)
    def model():
        sim = Simulation()
        for price in (True, "free"):
            sim.telemetry.emit("shop.paid", metadata={"price": price})
        sim.process(seconds for seconds in [1])
        termination._SAVERS[-1].save(is_final=False)

    with pytest.raises(ColumnTypeError):
        model()
    assert saved(tmp_path) == (3, "interrupted")


def test_each_model_and_the_application_get_a_folder(tmp_path):
    with lab.record(out=tmp_path) as runs:
        for _ in range(99):
            pay()
        checkpoint()
        bank(simpy.Environment(), customers=25)
        bank(simpy.Environment())
        checkpoint()
        with pytest.warns(UserWarning, match="subfolders|incomplete") as caught:
            assert lab.load(tmp_path).digest == runs[0].digest
        assert len(caught) == 2
        assert lab.load(tmp_path / "run-2").digest == runs[1].digest
    assert saved(tmp_path / "application") == (99, "complete")
    assert saved(tmp_path / "run-2") == (len(runs[1]), "complete")


def test_application_in_virtual_time_is_saved_once(tmp_path):
    with testing.virtual_time(Simulation()), lab.record(out=tmp_path) as runs:
        pay()
        threading.Event().wait(5)  # lab: allow-sleep in virtual time
    assert lab.load(tmp_path).digest == runs[0].digest
    assert not (tmp_path / "application").exists()


# -- Signals ---------------------------------------------------------------------------------------


def test_earlier_handler_runs_after_a_checkpoint_and_recording_continues(tmp_path, at_sigterm):
    handler = signal.getsignal(signal.SIGTERM)
    with lab.record(out=tmp_path):
        for _ in range(2):
            pay()
            terminate()
        pay()
    assert list(map(len, at_sigterm)) == [1, 2]
    assert saved(tmp_path) == (3, "complete")
    assert signal.getsignal(signal.SIGTERM) is handler


@pytest.mark.usefixtures("at_sigterm")
def test_later_handler_stays_and_an_ignored_signal_stays_ignored(tmp_path):
    with lab.record(out=tmp_path / "first"):
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
    with lab.record(out=tmp_path / "second"):
        assert signal.getsignal(signal.SIGTERM) is signal.SIG_IGN


@pytest.mark.parametrize(("signals", "events"), [(1, [2]), (2, [0, 2])])
def test_only_the_first_signal_waits_for_the_end_of_an_emit(signals, events, tmp_path, at_sigterm):
    def audit(_record):
        for _ in range(signals):
            terminate()
        pay()

    with lab.record(out=tmp_path) as runs:
        runs.telemetry.attach("audit", "shop.ordered", audit)
        telemetry.emit("shop.ordered")
        assert (list(map(len, at_sigterm)), sys.getprofile()) == (events, None)


def test_signal_takes_effect_although_a_handler_is_stuck(tmp_path, at_sigterm, monkeypatch):
    monkeypatch.setattr(termination, "LOCK_TIMEOUT", 0)
    meeting = threading.Barrier(2, timeout=60)
    with lab.record(out=tmp_path) as runs, ThreadPoolExecutor() as pool:
        runs.telemetry.attach("stuck", "shop.paid", lambda _: (meeting.wait(), meeting.wait()))
        pool.submit(pay)
        meeting.wait()
        terminate()
        meeting.wait()
    assert list(map(len, at_sigterm)) == [0]


@pytest.mark.usefixtures("at_sigterm")
def test_first_process_of_a_container_survives_and_keeps_recording(tmp_path, monkeypatch):
    monkeypatch.setattr(termination, "os", SimpleNamespace(getpid=lambda: 1))
    monkeypatch.setattr(signal, "raise_signal", int)
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    with lab.record(out=tmp_path):
        for events in (1, 2):
            pay()
            signal.getsignal(signal.SIGTERM)(signal.SIGTERM, None)
            assert saved(tmp_path) == (events, "incomplete")


def test_signal_saves_a_running_model(tmp_path, at_sigterm):
    with lab.record(out=tmp_path):
        bank(simpy.Environment(), terminate)
    assert [run.work("resource_uses").height for run in at_sigterm] == [1, 2, 3, 4]


def test_signal_waits_for_a_change_to_a_resource_and_keeps_the_profiler(tmp_path, at_sigterm):
    def is_wanted(_item):
        terminate()
        return not at_sigterm

    sys.setprofile(profiler := lambda *_: None)
    try:
        with lab.record(out=tmp_path):
            store = simpy.FilterStore(simpy.Environment())
            store.put("pear")
            assert store.get(is_wanted).triggered
        assert (len(at_sigterm), sys.getprofile()) == (1, profiler)
    finally:
        sys.setprofile(None)


PROGRAM = """
import os, signal, sys
from foundation_lab import lab, telemetry, testing

blocks = [lab.record(out=name, row_limit=3) for name in "ab"]
for block in blocks:
    block.__enter__()
if (child := os.fork()) == 0:
    assert signal.getsignal(signal.SIGTERM) is signal.SIG_DFL
    blocks[1].__exit__(None, None, None)
    sys.exit()
assert os.waitpid(child, 0)[1] == 0
for _ in range(10):
    telemetry.emit("shop.paid")
os.kill(os.getpid(), int(sys.argv[1]))
"""


@needs("os.fork")
@pytest.mark.parametrize("number", [int(signal.SIGTERM), 0], ids=["SIGTERM", "exit"])
def test_end_of_the_process_keeps_every_event_of_every_block(number, tmp_path):
    command = [sys.executable, "-c", PROGRAM, str(number)]
    assert subprocess.run(command, cwd=tmp_path, check=False, timeout=60).returncode == -number
    assert saved(tmp_path / "a") == saved(tmp_path / "b") == (10, "interrupted")
