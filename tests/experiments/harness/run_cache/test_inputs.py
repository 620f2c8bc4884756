"""A stored run is repeated exactly if a file or environment variable that it read has changed."""

import os
import socket
import sqlite3
import subprocess
import sys
import tempfile
import threading
from contextlib import closing, suppress
from functools import cache
from pathlib import Path

import numpy as np
import pytest

from foundation_lab import lab
from foundation_lab.experiments.harness.run_cache.inputs import InputWatch
from tests.experiments.harness.models import SHOP, sweep_here
from tests.platforms import needs


@pytest.fixture(autouse=True)
def _in_a_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def resume(model):
    results = sweep_here(model, seeds=2, out="out")
    assert results.frame["error"].null_count() == 2
    return results.resumed, *(note.partition("because ")[2] for note in results.notes)


def write(text):
    Path("data").mkdir(exist_ok=True)
    Path("data/rate.txt").write_text(text)


def sql(statement):
    with closing(sqlite3.connect("shop.db")) as database, database:
        return len(database.execute(statement).fetchall())


def size_of_file(seed):
    return Path("data/rate.txt").stat().st_size


def in_a_thread(seed):
    thread = threading.Thread(target=Path("data/rate.txt").read_text)
    thread.start()
    thread.join()
    return seed


@pytest.mark.parametrize(
    ("model", "change", "subject"),
    [
        (lambda _: np.loadtxt("data/rate.txt").item(), lambda: write("2"), "file data/rate.txt"),
        (in_a_thread, lambda: write("2"), "file data/rate.txt"),
        (size_of_file, lambda: write("22"), "file data/rate.txt"),
        (
            lambda _: len(list(Path("data").glob("*"))),
            Path("data/b").touch,
            "list of files in data",
        ),
        (lambda _: Path("extra").exists(), Path("extra").touch, "existence of extra"),
        (lambda _: sql("select * from t"), lambda: sql("insert into t values (1)"), "file shop.db"),
    ],
)
def test_changed_file_repeats_the_runs(model, change, subject):
    write("1")
    sql("create table t (a)")
    assert [resume(model), resume(model)] == [(0,), (2,)]
    change()
    assert [resume(model), resume(model)] == [(0, f"the {subject} has changed"), (2,)]


def test_runs_are_valid_again_when_a_file_has_its_earlier_content():
    def model(seed):
        return Path("data/rate.txt").read_text()

    for text in "121":
        write(text)
        results = sweep_here(model, seeds=1, out="out")
    assert (results.resumed, results.frame["value"][0]) == (1, "1")


def test_file_that_only_the_first_run_reads_counts_for_all():
    for text in "12":
        write(text)
        read = cache(Path("data/rate.txt").read_text)
        results = sweep_here(lambda seed, read=read: read(), seeds=2, out="out")
        assert results.frame["value"].to_list() == [text, text]


def test_scenario_that_a_function_runs_is_an_input(monkeypatch):
    def model(seed):
        return lab.run("shop.yaml", seed=seed, progress=False)

    Path("shop.yaml").write_text(SHOP)
    resume(model)
    monkeypatch.setenv("UNRELATED", "1")
    assert resume(model) == (2,)
    Path("shop.yaml").write_text(SHOP.replace("rate: 15", "rate: 16"))
    assert resume(model) == (0, "the file shop.yaml has changed")


def test_environment_variable_counts_and_its_value_is_not_stored(monkeypatch):
    def model(seed):
        return len(os.getenv("SHOP_TOKEN", "")) + 0 * len(os.getenv("OMP_NUM_THREADS", ""))

    resume(model)
    for token in ("secret", "other secret"):
        monkeypatch.setenv("SHOP_TOKEN", token)
        assert resume(model) == (0, "the environment variable SHOP_TOKEN has changed")
    monkeypatch.setenv("OMP_NUM_THREADS", "77")
    assert resume(model) == (2,)
    assert "secret" not in Path("out/runs.jsonl").read_text()


def test_new_environment_variable_counts_if_the_model_lists_them(monkeypatch):
    resume(lambda seed: len(list(os.environ)))
    monkeypatch.setenv("SHOP_NEW", "1")
    assert resume(lambda seed: len(list(os.environ)))[0] == 0


def test_files_that_a_run_writes_are_not_inputs():
    def model(seed):
        with Path("log").open("a") as log:
            log.write("started\n")
        Path("scratch").write_text(str(seed))
        with tempfile.TemporaryDirectory() as folder:
            np.save(Path(folder, "a"), [1])
            np.load(Path(folder, "a.npy"))
        return Path("scratch").read_text()

    assert [resume(model), resume(model)] == [(0,), (2,)]


def test_module_that_only_the_run_imports_is_an_input_but_what_it_reads_is_not(module):
    write("1")
    source = module("import pathlib; pathlib.Path('data/rate.txt').read_text()").__file__
    del sys.modules["shop_model"]
    watch = InputWatch()
    with watch.run():
        import shop_model  # noqa: F401
    assert [(each.kind, each.name) for each in watch.inputs] == [("file", source)]


def connect(seed):
    with socket.create_server(("127.0.0.1", 0)) as server:
        socket.create_connection(server.getsockname()).close()
    return seed


@pytest.mark.parametrize(
    ("model", "reason"),
    [(lambda _: subprocess.call("exit 0", shell=True), "another program"), (connect, "network")],
)
def test_run_that_reaches_outside_the_process_is_not_reused(model, reason):
    assert reason in resume(model)[1]
    with pytest.warns(RuntimeWarning, match=reason):
        assert resume(model)[0] == 0


def test_watch_sees_nothing_after_its_block_or_of_other_threads():
    write("1")
    before, watch, may_read = (os.stat, type(os.environ)), InputWatch(), threading.Event()
    other = threading.Thread(target=lambda: may_read.wait() and Path("data/rate.txt").read_text())
    other.start()
    with watch.run():
        may_read.set()
        other.join()
    Path("data/rate.txt").read_text()
    assert (watch.inputs, (os.stat, type(os.environ))) == ([], before)


def inputs_of(action):
    watch = InputWatch()
    with watch.run(), suppress(OSError):
        action()
    return {(each.kind, each.name) for each in watch.inputs if each.kind != "path"}


@pytest.mark.parametrize(
    ("name", "mode", "is_input"),
    [
        ("data/rate.txt", "r+", True),
        ("data/rate.txt", "a+", True),
        ("data/rate.txt", "a", False),
        ("data/rate.txt", "w+", False),
        ("new.txt", "a+", False),
        ("missing.txt", "r", True),
        ("data", "r", False),
        (os.devnull, "r", False),
        (np.__file__, "r", False),
    ],
)
def test_file_is_an_input_if_its_earlier_content_can_be_read(name, mode, is_input):
    write("1")
    expected = {("file", str(Path(name)))} if is_input else set()
    assert inputs_of(lambda: Path(name).open(mode).close()) == expected


def test_folder_is_not_an_input_if_the_run_makes_it():
    def action():
        for name in ("data", "new"):
            Path(name).mkdir(exist_ok=True)
            list(Path(name).iterdir())

    write("1")
    assert inputs_of(action) == {("folder", "data")}


def test_file_that_changes_during_an_experiment_counts_in_both_versions():
    watch = InputWatch()
    for text in ("1", "22"):
        write(text)
        with watch.run():
            Path("data/rate.txt").read_text()
    assert len(watch.inputs) == 2


@needs("os.mkfifo")
@pytest.mark.skipif(not hasattr(os, "mkfifo"), reason="needs named pipes")
def test_pipe_cannot_be_checked():
    os.mkfifo("pipe")
    ((kind, _),) = inputs_of(lambda: os.close(os.open("pipe", os.O_RDONLY | os.O_NONBLOCK)))
    assert kind == "unchecked"


def test_content_does_not_count_if_a_run_only_checks_that_a_file_exists():
    def model(seed):
        file = Path("data/rate.txt")
        return file.exists() and file.is_file() and not os.path.isdir(file)  # noqa: PTH112

    write("1")
    resume(model)
    write("22")
    assert resume(model) == (2,)


def test_replayed_file_is_an_input_although_an_earlier_run_has_read_it():
    def model(seed):
        return lab.run("shop.yaml", seed=seed, progress=False)

    replay = SHOP.replace("arrivals: {kind: poisson, rate: 15}", "kind: replay, recording: a.csv")
    Path("shop.yaml").write_text(replay)
    for count in (2, 3):
        rows = "".join(f"170000000{second}.5,7\n" for second in range(count))
        Path("a.csv").write_text(f"start,duration_ms\n{rows}")
        model(0)
        assert sweep_here(model, seeds=1, out="out").frame["started"][0] == count


@pytest.mark.parametrize(
    ("code", "reason"),
    [
        ("load = partial(pl.read_csv, 'a.csv')", "read_csv from polars"),
        ("def load(read=pl.scan_csv): read('a.csv')", "scan_csv from polars"),
        ("def outer(pl): return lambda: pl.read_csv('a.csv')\nload = outer(pl)", "read_csv from"),
        ("def load(): import pandas; pandas.read_parquet('a')", "read_parquet from pandas"),
        ("def load(): return dict.__subclasses__()", "subclasses"),
    ],
)
def test_input_that_is_read_out_of_sight_is_named(module, code, reason):
    imports = "import polars as pl\nfrom functools import partial"
    shop = module(f"{imports}\n{code}\ndef model(seed): return int(seed and load())")
    (note,) = sweep_here(shop.model, seeds=1, out="out").notes
    assert reason in note


def test_reader_that_a_module_uses_only_during_its_import_is_harmless(module):
    shop = module("from polars import read_csv\nRATE = 1")
    assert sweep_here(lambda seed: shop.RATE, seeds=1, out="out").notes == []


def test_existence_is_an_input_also_where_windows_tests_it_in_c():
    def model(seed):
        Path(os.devnull).write_text("unwanted output")
        return os.path.isfile("extra")  # noqa: PTH113  (the subject)

    assert [resume(model), resume(model)] == [(0,), (2,)]
    Path("extra").touch()
    assert resume(model) == (0, "the existence of extra has changed")
