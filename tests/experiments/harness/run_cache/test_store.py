"""Finished runs are used again exactly if the model is the same."""

import math
import re
import sys
from pathlib import Path

import polars as pl
import pytest

from foundation_lab.errors import InvalidFile
from foundation_lab.experiments.sweep import experiment
from tests.experiments.failing import with_failing_runs
from tests.experiments.full_disk import fill_disk
from tests.experiments.harness.models import queue, shop, sweep_here
from tests.platforms import only_on_linux


def test_more_seeds_and_values_add_runs_and_a_changed_scenario_starts_anew(tmp_path):
    def run(block, **more):
        return sweep_here(shop(tmp_path, f"sweep: {block}"), out=tmp_path, **more)

    run("{seeds: 2, vary: {services.db.concurrency: [1]}}")
    more = run("{seeds: 3, vary: {services.db.concurrency: [2, 1]}}")
    assert (len(more), more.resumed) == (6, 2)
    assert pl.read_parquet(tmp_path / "results.parquet").equals(more.frame)
    assert run("{seeds: 1}", until=1).resumed == 0


@with_failing_runs
def test_every_kind_of_result_survives_and_failed_runs_are_repeated_on_request(tmp_path):
    def model(seed):
        return {"x": 1 / seed, "far": math.inf, "no": math.nan, "n": 1, "ok": True, "empty": []}

    first, again = (sweep_here(model, seeds=3, out=tmp_path) for _ in range(2))
    assert (again.resumed, again.digest) == (3, first.digest)
    assert again.summary()["estimate"].to_list() == [0.75, math.inf, None, 1, 1, None]
    assert sweep_here(model, seeds=3, out=tmp_path, retry_failed=True).resumed == 2


def test_run_of_a_torn_line_is_repeated(tmp_path):
    whole, file = sweep_here(queue, seeds=3, out=tmp_path), tmp_path / "runs.jsonl"
    file.write_bytes(file.read_bytes()[:-50])
    for resumed in (2, 3):
        results = sweep_here(queue, seeds=3, out=tmp_path)
        assert (results.resumed, results.digest) == (resumed, whole.digest)
    file.write_text(file.read_text().replace('"format_version": 1', '"format_version": 2'))
    with pytest.raises(InvalidFile, match="Upgrade"):
        sweep_here(queue, out=tmp_path)


@pytest.mark.parametrize("name", ["runs.jsonl", "results.parquet"])
def test_files_of_the_user_are_not_changed(tmp_path, name):
    (tmp_path / name).write_text("mine")
    with pytest.raises(FileExistsError, match="different folder"):
        sweep_here(queue, out=tmp_path)
    assert [each.read_text() for each in tmp_path.iterdir()] == ["mine"]


def test_folder_serves_one_experiment_at_a_time(tmp_path):
    with pytest.raises(FileExistsError, match="Another process"):
        sweep_here(queue, out=tmp_path, progress=lambda *_: sweep_here(queue, out=tmp_path))


@pytest.mark.parametrize(
    ("before", "after", "resumed"),
    [
        (b'"value":1', b'"value":7', 1),
        (b'"seed":1', b'"seed":0', 1),
        (b'"checksum":', b'"checksum":1', 0),
        (b"foundation-lab", b"\0\0", 2),
    ],
)
def test_damaged_line_costs_only_its_run(tmp_path, before, after, resumed):
    file = tmp_path / "runs.jsonl"
    sweep_here(abs, seeds=2, out=tmp_path)
    damaged = file.read_bytes().replace(before, after)
    file.write_bytes(damaged)
    again = sweep_here(abs, seeds=2, out=tmp_path)
    assert (again.frame["value"].to_list(), again.resumed) == ([0, 1], resumed)
    assert (f"{2 - resumed} damaged line" in repr(again)) == (resumed < 2)
    assert file.read_bytes().startswith(damaged)
    assert sweep_here(abs, seeds=2, out=tmp_path).notes == []


@pytest.mark.parametrize("length", [0, 2, 300])
def test_table_that_is_cut_short_is_written_again(tmp_path, length):
    first, table = sweep_here(abs, seeds=2, out=tmp_path), tmp_path / "results.parquet"
    table.write_bytes(table.read_bytes()[:length])
    assert sweep_here(abs, seeds=2, out=tmp_path).resumed == 2
    assert pl.read_parquet(table).equals(first.frame)


def test_table_of_the_user_beside_the_runs_is_not_changed(tmp_path):
    table = tmp_path / "results.parquet"
    sweep_here(abs, seeds=1, out=tmp_path)
    for write in (pl.DataFrame({"mine": [1]}).write_parquet, pl.DataFrame({"a": [1]}).write_csv):
        write(table)
        with pytest.raises(FileExistsError, match="not written by an experiment"):
            sweep_here(abs, seeds=1, out=tmp_path)


def test_lines_of_other_formats_are_kept_and_not_used(tmp_path):
    lines = (
        '{"format": "foundation-lab experiment", "format_version": 1}\n'
        '{"model":"c0","setting":"baseline","seed":0,"outcome":{"figures":{"value":9}}}\n'
        '{"line_format":4}\n'
    )
    (tmp_path / "runs.jsonl").write_text(lines)
    results = sweep_here(abs, seeds=2, out=tmp_path)
    assert results.frame["value"].to_list() == [0, 1]
    assert results.notes == ["1 stored run not reused, because foundation-lab has changed"]
    assert (tmp_path / "runs.jsonl").read_text().startswith(lines + '{"line_format":3,')


@pytest.mark.parametrize(
    ("name", "reason"),
    [
        ("product_digest", "foundation-lab has changed"),
        ("packages_digest", "installed packages have changed"),
        ("versions", "installed packages have changed"),
    ],
)
def test_runs_of_another_installation_are_repeated(tmp_path, monkeypatch, name, reason):
    sweep_here(abs, seeds=2, out=tmp_path)
    monkeypatch.setattr(experiment, name, lambda: "other")
    again = sweep_here(abs, seeds=2, out=tmp_path)
    assert again.resumed == 0
    assert re.search(f"2 stored runs not reused, because .*{reason}", repr(again))


def test_changed_function_setting_or_measure_is_run_again(tmp_path):
    def notes(model, *arguments, **options):
        results = sweep_here(model, *arguments, seeds=1, out=tmp_path, **options)
        return results.resumed, *results.notes

    changed = (
        0,
        "1 stored run not reused, because the model, or a value that it uses, has changed",
    )
    assert notes(lambda seed, x: 1, [{"x": lambda: 1}]) == (0,)
    assert notes(lambda seed, x: 1, [{"x": lambda: 1}]) == (1,)
    assert notes(lambda seed, x: 2, [{"x": lambda: 1}]) == changed
    assert notes(lambda seed, x: 1, [{"x": lambda: 2}]) == changed
    assert notes(lambda seed, x: 1, [{"x": lambda: 1}], measure=abs) == changed


@with_failing_runs
def test_last_line_of_a_run_counts(tmp_path):
    answers = iter([None, 5])

    def model(seed):
        return next(sys.answers)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(sys, "answers", answers, raising=False)  # where no fingerprint looks
        sweep_here(model, seeds=1, out=tmp_path)
        sweep_here(model, seeds=1, out=tmp_path, retry_failed=True)
    assert sweep_here(model, seeds=1, out=tmp_path).frame["value"].to_list() == [5]


@pytest.mark.filterwarnings("ignore:.* which outlives its runs")
def test_model_that_cannot_be_checked_is_never_reused(tmp_path):
    numbers = (n for n in range(9))
    first = sweep_here(lambda seed: next(numbers), seeds=2, out=tmp_path)
    assert "cannot be reused, because the model contains a generator" in repr(first)
    with pytest.warns(RuntimeWarning, match="will be rerun, because .* generator") as warned:
        again = sweep_here(lambda seed: next(numbers), seeds=2, out=tmp_path)
    assert (again.frame["value"].to_list(), len(again.notes)) == ([2, 3], 1)
    assert sum("will be rerun" in str(each.message) for each in warned) == 1


def test_results_are_returned_if_their_table_does_not_fit_on_the_disk(tmp_path, monkeypatch):
    monkeypatch.setattr(pl.DataFrame, "write_parquet", fill_disk)
    with pytest.warns(RuntimeWarning, match="results.parquet.* is full.* runs were saved"):
        assert len(sweep_here(abs, seeds=2, out=tmp_path)) == 2


@only_on_linux("/dev/full, a device that is always full")
def test_full_disk_is_named_when_a_run_is_saved(tmp_path, monkeypatch):
    sweep_here(abs, seeds=1, out=tmp_path)
    original = Path.open

    def appending_fails(path, mode="r", *arguments, **options):
        return original(Path("/dev/full") if "a" in mode else path, mode, *arguments, **options)

    monkeypatch.setattr(Path, "open", appending_fails)
    with pytest.raises(OSError, match=r"runs.jsonl.*: the disk .* is full"):
        sweep_here(abs, seeds=2, out=tmp_path)


def test_newest_run_names_the_reason_and_a_new_seed_has_none(tmp_path):
    files = [tmp_path / "a", tmp_path / "b"]

    def notes(*texts, seeds=1):
        for file, text in zip(files, texts, strict=True):
            file.write_text(text)
        return sweep_here(
            lambda _: len(files[0].read_text() + files[1].read_text()),
            seeds=seeds,
            out=tmp_path / "out",
        ).notes

    notes("1", "1")
    notes("2", "1")
    reason = f"1 stored run not reused, because the file {files[1]} has changed"
    assert notes("2", "2", seeds=2) == [reason]


def test_scenario_runs_depend_on_numpy_but_not_on_other_packages(tmp_path, monkeypatch):
    def resumed():
        return sweep_here(shop(tmp_path), seeds=1, until=1, out=tmp_path).resumed

    resumed()
    monkeypatch.setattr(experiment, "packages_digest", lambda: "other")
    assert resumed() == 1
    monkeypatch.setattr(experiment.np, "__version__", "0")
    assert resumed() == 0


def test_interrupted_sweep_keeps_its_runs_and_the_earlier_table(tmp_path):
    def interrupt(_done, _planned):
        raise KeyboardInterrupt

    first = sweep_here(abs, seeds=1, out=tmp_path)
    partial = sweep_here(abs, seeds=3, out=tmp_path, progress=interrupt)
    assert (partial.interrupted, len(partial)) == (True, 2)
    assert pl.read_parquet(tmp_path / "results.parquet").equals(first.frame)
    counts = []
    sweep_here(abs, seeds=4, out=tmp_path, progress=lambda *each: counts.append(each))
    assert counts == [(1, 2), (2, 2)]


def test_emptied_file_of_runs_does_not_block_the_folder(tmp_path):
    sweep_here(abs, seeds=2, out=tmp_path)
    (tmp_path / "runs.jsonl").write_bytes(b"")
    assert [sweep_here(abs, seeds=2, out=tmp_path).resumed for _ in range(2)] == [0, 2]


def test_table_of_zeros_is_replaced_only_beside_runs(tmp_path):
    table = tmp_path / "results.parquet"
    table.write_bytes(bytes(99))
    with pytest.raises(FileExistsError, match="not written by an experiment"):
        sweep_here(abs, seeds=1, out=tmp_path)
    table.unlink()
    sweep_here(abs, seeds=1, out=tmp_path)
    table.write_bytes(bytes(99))
    assert sweep_here(abs, seeds=1, out=tmp_path).resumed == 1


def test_runs_stay_valid_if_another_variant_changes(tmp_path):
    file = shop(tmp_path)
    sweep_here(file, seeds=1, until=1, out=tmp_path)
    file.write_text(file.read_text().replace("error_rate=0.5", "error_rate=0.6"))
    assert sweep_here(file, seeds=1, until=1, out=tmp_path).resumed == 1
