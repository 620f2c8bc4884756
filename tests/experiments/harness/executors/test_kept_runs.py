"""A sweep keeps its runs, and its analyses give the same results as if it had not."""

import copy
import gc
import os
import pickle
import shutil
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import SimpleNamespace
from typing import Annotated, ClassVar

import polars as pl
import pytest

from foundation_lab import (
    Backend,
    Crash,
    Simulation,
    Workload,
    analytics,
    exponential,
    lab,
    poisson,
)
from foundation_lab.errors import InvalidRecording
from foundation_lab.experiments.harness.executors import idle_workers, kept_runs
from foundation_lab.experiments.harness.executors.kept_runs import shelves_of
from foundation_lab.experiments.harness.failures import WithDefects
from foundation_lab.experiments.harness.models.scenario import ScenarioModel
from foundation_lab.experiments.harness.run_cache.inputs import InputWatch
from foundation_lab.experiments.sweep.reruns import repeat
from foundation_lab.recording.source_model import obstacle_to_other_seeds
from foundation_lab.telemetry import Event, Measurement
from tests.experiments.full_disk import fill_disk
from tests.experiments.harness.models import sweep_here
from tests.experiments.sweep.reruns.models import clinic
from tests.platforms import needs, not_on_windows


@lab.repeatable
def shop(seed, tally=None, slots=1, row_limit=None):
    if tally is not None:
        with Path(tally).open("ab") as file:
            file.write(b".")
    sim = Simulation(seed, row_limit=row_limit)
    db = Backend(sim, "db", concurrency=slots, service_time=exponential(0.03), error_rate=0.1)
    Workload(sim, "web", poisson(20), db.request)
    return sim


@lab.repeatable
def spilled(seed, tally):
    return shop(seed, tally, row_limit=300)


@lab.repeatable
def in_minutes(seed, tally):
    shop(seed, tally)
    with lab.record(time_unit="minutes") as runs:
        clinic(seed).run(until=8)
    return runs[0]


@lab.repeatable
def as_lists(seed, tally):
    requests = lab.finish(shop(seed, tally), 8).requests
    return {"time": requests["time"], "duration": requests["duration"], "count": len(requests)}


@lab.repeatable
def with_local_event(seed, tally):
    class Packed(Event, frozen=True):
        event_name: ClassVar[str] = "kept_runs.parcel.packed"
        duration: Annotated[float, Measurement("s")]
        weight: Annotated[float, Measurement("kg")]

    sim = shop(seed, tally)
    for time in range(1, 8):
        sim.call_at(
            time, lambda: sim.telemetry.emit(Packed(duration=sim.now / 9, weight=seed + 1.0))
        )
    return sim


@lab.repeatable
def with_declared_failures(seed, tally):
    run = lab.finish(with_local_event(seed, tally), 8)
    return run.with_failures(pl.col("weight") > 2)


@pytest.fixture(autouse=True)
def temporary(tmp_path, monkeypatch):
    """The system's temporary folder, which is empty."""
    folder = tmp_path / "temporary"
    folder.mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(folder))
    monkeypatch.setenv("TMPDIR", str(folder))
    monkeypatch.delenv(kept_runs.SWITCH, raising=False)
    return folder


@pytest.fixture
def swept(tmp_path):
    """A function that sweeps a model. Its `simulations` returns how many have been made so far."""
    tally = tmp_path / "tally"
    tally.touch()

    def sweep(model=shop, **options):
        options = {"seeds": 3, "until": 8, "workers": 0, "progress": False} | options
        return lab.sweep(model, overrides={"tally": str(tally)}, **options)

    sweep.simulations = lambda: tally.stat().st_size
    return sweep


def files_of_runs(folder):
    return sorted(path for path in folder.glob("*/*/*_*") if path.is_file())


def digests(results):
    return repeat(results, digest_of).every


def digest_of(run):
    return run.digest


def answers(results):
    analyses = lab.percentiles, lab.trends, lab.anomalies
    found = [analysis(results) for analysis in analyses]
    return [(str(each), each.frame.write_json()) for each in found]


# -- Results ---------------------------------------------------------------------------------------


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize(
    ("model", "options"),
    [
        (shop, {"vary": {"slots": [1, 2]}}),
        (shop, {"warm_up": 2}),
        (shop, {"inject": [Crash(service="db", start=3, duration=1)]}),
        (spilled, {}),
        (in_minutes, {"until": None}),
        (as_lists, {"until": None}),
        (with_local_event, {}),
        (with_declared_failures, {}),
    ],
)
def test_each_run_is_simulated_once_and_gives_the_same_answers(swept, monkeypatch, model, options):
    results = swept(model, **options)
    kept = answers(results)
    assert swept.simulations() == len(results.frame)
    monkeypatch.setenv(kept_runs.SWITCH, "0")
    again = swept(model, **options)
    assert answers(again) == kept
    assert again.digest == results.digest
    assert swept.simulations() == (1 + 1 + 3) * len(results.frame)


def test_new_workers_read_the_runs_without_their_event_classes(swept):
    results = swept(with_local_event, workers=1)
    idle_workers.close_all()
    found = answers(results)
    assert swept.simulations() == 3
    assert found == answers(copy.deepcopy(results))


def test_an_executor_on_this_machine_keeps_its_runs(swept):
    with ThreadPoolExecutor(1) as executor:
        results = swept(executor=executor, workers=None)
        assert digests(results) == results.frame["digest"].to_list()
    assert swept.simulations() == 3


def test_the_warm_up_analysis_reads_whole_runs(swept):
    curves = [analytics.warm_up(swept(warm_up=time)) for time in (None, 4)]
    assert lab.plot(curves[0]).to_json() == lab.plot(curves[1]).to_json()
    assert swept.simulations() == 6


def test_a_kept_run_still_has_its_function(swept):
    assert repeat(swept(), obstacle_to_other_seeds).every == [None] * 3


@pytest.mark.parametrize(("keep", "simulations"), [("events", 2), ("aggregates", 4)])
def test_a_scenario_is_kept_as_soon_as_it_has_events(monkeypatch, keep, simulations):
    seeds, run = [], ScenarioModel.run
    monkeypatch.setattr(ScenarioModel, "run", lambda *given: seeds.append(given[1]) or run(*given))
    answers(sweep_here("first_run", seeds=2, until=3, keep=keep))
    assert len(seeds) == simulations


def test_an_edited_model_does_not_change_what_is_analysed():
    slots = [1]
    results = sweep_here(lambda seed: shop(seed, slots=slots[0]), seeds=2, until=2)
    slots[0] = 2
    assert digests(results) == results.frame["digest"].to_list()
    with pytest.raises(InvalidRecording):
        digests(copy.deepcopy(results))


def test_a_run_that_cannot_be_pickled_is_simulated_again(swept, monkeypatch):
    monkeypatch.setattr(kept_runs._Pickler, "reducer_override", lambda *_: 1 / 0)
    results = swept()
    assert digests(results) == results.frame["digest"].to_list()
    assert swept.simulations() == 6


def test_lists_are_kept_also_if_the_run_had_defects(swept):
    results = swept()
    (shelf,) = shelves_of(results.runs)
    shelf.put(0, WithDefects({"wait": [1.0, 2.0]}, (), (), {"rule": 1}))
    assert shelf.get(0)["wait"].tolist() == [1.0, 2.0]


def test_a_spilled_column_keeps_the_type_that_it_took_later():
    def model(seed):
        sim = Simulation(seed, row_limit=10)
        for size in [1] * 30 + [2**60 + 1]:
            sim.telemetry.emit("kept_runs.parcel.seen", size=size)
            sim.recorder.flush()
        return sim

    def types(run):
        return {part.schema("kept_runs.parcel.seen")["size"] for part in run._parts[:-1]}

    assert repeat(sweep_here(model, seeds=1, until=1), types).every == [{pl.Int64}]


def test_an_import_is_not_kept(temporary, tmp_path):
    log = tmp_path / "log.csv"
    log.write_text("time,duration,status\n1,0.5s,200\n2,0.7s,200\n", encoding="utf-8")
    results = sweep_here(lambda: lab.read(log), seeds=1)
    assert results.frame["status"].item() == "complete"
    assert files_of_runs(temporary) == []


def test_a_second_attempt_replaces_the_first_even_if_it_has_no_room(swept, monkeypatch):
    results = swept()
    (shelf,) = shelves_of(results.runs)
    monkeypatch.setattr(kept_runs, "MOST_BYTES", 0)
    shelf.put(0, [1.0])
    assert shelf.get(0) is None


# -- Limits ----------------------------------------------------------------------------------------


@pytest.mark.parametrize("workers", [0, pytest.param(2, marks=pytest.mark.trials)])
def test_all_sweeps_share_one_limit_and_dropped_ones_leave_room(swept, temporary, workers):
    first = swept(workers=workers)
    size = sum(path.stat().st_size for path in files_of_runs(temporary))
    (used,) = temporary.glob("*/*/used")
    # Workers would not see a patched limit, so the first sweep claims all but half its size.
    limit = min(kept_runs.MOST_BYTES, shutil.disk_usage(temporary).free // 4)
    os.truncate(used, (limit - size // 2) // 4096)
    second = swept(workers=workers)
    assert len(files_of_runs(temporary)) == 3 + 1
    del first
    assert digests(second) == second.frame["digest"].to_list() == digests(second)
    assert swept.simulations() == 3 + 3 + 2


@pytest.mark.parametrize("model", [shop, spilled])
def test_runs_take_at_most_a_quarter_of_the_free_space(swept, temporary, monkeypatch, model):
    def taken():
        return sum(path.stat().st_size for path in temporary.glob("*/*/*_*/**/*.parquet")) + sum(
            path.stat().st_size for path in files_of_runs(temporary)
        )

    results = swept(model)
    disk = 4 * taken() * 0.55
    del results
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=disk - taken()))
    results = swept(model)
    assert len(files_of_runs(temporary)) == 1
    assert digests(results) == results.frame["digest"].to_list()


def test_the_free_space_is_counted_without_the_kept_runs(temporary, monkeypatch):
    def usage(_):
        return SimpleNamespace(free=4 * 850_000 - 400_000 * len(files_of_runs(temporary)))

    monkeypatch.setattr(shutil, "disk_usage", usage)
    results = sweep_here(lambda seed: [seed + 0.5] * 50_000, seeds=3)  # 400 kB each
    assert len(files_of_runs(temporary)) == len(results.frame) - 1


def test_room_that_another_worker_has_just_taken_is_not_used(swept, temporary, monkeypatch):
    monkeypatch.setattr(kept_runs, "_room_in", lambda _, rooms=[-1, 1e9]: rooms.pop())
    results = swept(seeds=1)
    assert files_of_runs(temporary) == []
    assert results.frame["status"].item() == "complete"


@pytest.mark.parametrize(
    "failing", ["tempfile.mkstemp", "tempfile.mkdtemp", "shutil.disk_usage", "hmac.digest"]
)
def test_a_full_disk_costs_only_time(swept, temporary, monkeypatch, failing):
    monkeypatch.setattr(failing, fill_disk)
    results = swept()
    assert digests(results) == results.frame["digest"].to_list()
    assert files_of_runs(temporary) == []


def test_the_switch_keeps_nothing(swept, temporary, monkeypatch):
    monkeypatch.setenv(kept_runs.SWITCH, "off")
    results = swept()
    digests(results)
    assert list(temporary.iterdir()) == []


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize(
    "experiment",
    [
        lambda **options: lab.gate(shop, **options),
        lambda seeds, **options: lab.find(shop, "slots", [1, 2], **options),
        lambda **options: lab.fault_sweep(shop, faults=[Crash()], durations=[1], **options),
    ],
    ids=["gate", "find", "fault_sweep"],
)
def test_other_experiments_keep_nothing(swept, temporary, experiment):
    found = experiment(seeds=2, until=6, at_most={"p50": 9}, workers=0)
    assert found is not None
    assert list(temporary.iterdir()) == []
    later = swept()
    assert len(files_of_runs(temporary)) == len(later.frame)


# -- The folder ------------------------------------------------------------------------------------


def test_the_files_go_with_the_results_without_a_collection(swept, temporary):
    gc.disable()
    try:
        first, second = swept(), swept(seeds=2)
        answers(first)
        del first
        assert len(files_of_runs(temporary)) == len(second.frame)
        del second
        assert list(temporary.iterdir()) == []
    finally:
        gc.enable()


def test_removing_files_during_a_run_is_no_input_of_that_run(swept):
    earlier, watch = [swept()], InputWatch()
    with watch.run():
        earlier.clear()
    assert watch.inputs == []


def test_a_removed_folder_is_replaced_for_later_sweeps(swept, temporary):
    first = swept()
    shutil.rmtree(files_of_runs(temporary)[0].parents[1])
    assert digests(first) == digests(swept())
    assert swept.simulations() == 9


@needs("os.fork")
@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_a_fork_has_its_own_folder_and_leaves_that_of_its_parent(swept):
    results = [swept()]
    if not (child := os.fork()):
        is_separate = False
        try:
            own = kept_runs._SweepFolder()
            is_separate = own.path.parent != shelves_of(results[0].runs)[0].folder.parent
            results.clear()
        finally:
            os._exit(0 if is_separate else 1)
    assert os.waitpid(child, 0)[1] == 0
    digests(results[0])
    assert swept.simulations() == 3


def test_only_the_folder_of_a_killed_process_is_removed(swept, temporary):
    program = (
        "from foundation_lab import lab\n"
        "results = lab.sweep(lambda seed: [seed, 0.5], seeds=2, workers=0)\n"
        "print(flush=True); input()"
    )
    (temporary / "foundation-lab-notes").mkdir()
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen([sys.executable, "-c", program], **pipes) as child:
        child.stdout.readline()
        swept(seeds=1)
        assert len(files_of_runs(temporary)) == 2
        child.kill()
    swept(seeds=1)
    assert [path.name for path in temporary.iterdir()] == ["foundation-lab-notes"]


# -- Trust -----------------------------------------------------------------------------------------


class Trap:
    """Creates a folder when it is unpickled."""

    def __init__(self, path):
        self.path = path

    def __reduce__(self):
        return os.mkdir, (self.path,)


def test_changed_files_are_never_loaded(swept, temporary, tmp_path):
    results = swept(seeds=4)
    replaced, cut, swapped, intact = files_of_runs(temporary)
    replaced.write_bytes(replaced.read_bytes()[:32] + pickle.dumps(Trap(tmp_path / "loaded")))
    os.truncate(cut, 1000)
    shutil.copy(intact, swapped)
    assert digests(results) == results.frame["digest"].to_list()
    assert swept.simulations() == 4 + 3
    assert not (tmp_path / "loaded").exists()


def test_a_spilled_run_with_a_missing_part_is_simulated_again(swept, temporary):
    results = swept(spilled)
    next(temporary.glob("*/*/0_1.parts/0/spine.parquet")).unlink()
    assert digests(results) == results.frame["digest"].to_list() == digests(results)
    assert swept.simulations() == 3 + 1


@not_on_windows("the temporary folder itself is private")
def test_only_the_user_can_read_the_files(swept, temporary):
    results = swept()
    paths = list(temporary.rglob("*"))
    assert len(paths) > len(results.frame)
    assert [path for path in paths if path.stat().st_mode & 0o077] == []


@needs("os.geteuid")
def test_nothing_is_written_to_a_folder_of_another_user(swept, temporary, monkeypatch):
    monkeypatch.setattr(os, "geteuid", lambda: temporary.stat().st_uid + 1)
    results = swept()
    assert files_of_runs(temporary) == []
    assert digests(results) == results.frame["digest"].to_list()


def test_stored_results_know_nothing_of_the_files(temporary, tmp_path):
    options = {"seeds": 2, "until": 2, "out": tmp_path / "out"}
    results = sweep_here(shop, **options)
    (shelf,) = shelves_of(results.runs)
    results.save(tmp_path / "saved")
    files = [*(tmp_path / "out").iterdir(), *(tmp_path / "saved").iterdir()]
    for content in (pickle.dumps(results), *(path.read_bytes() for path in files)):
        assert shelf.folder.parent.name.encode() not in content
        assert shelf.key not in content
    assert sweep_here(shop, **options).resumed == 2  # the files were no inputs of the runs
