"""Saved sweeps get today's definitions from their counts, or say how they were measured."""

import json
import tarfile

import polars as pl
import pytest

import foundation_lab as fl
from foundation_lab import lab
from tests.released.releases import HERE

HERE_ONLY = {"seeds": 2, "workers": 0, "progress": False}


def unpacked(release, folder):
    with tarfile.open(HERE / release / "sweeps.tar.xz") as archive:
        archive.extractall(folder, filter="data")
    return folder


@pytest.fixture
def earlier(tmp_path):
    return unpacked("0.10.0", tmp_path)


def kinds_of_cautions(results):
    return {caution.kind for run in results.runs[0].finished for caution in run.cautions}


def test_throughput_and_its_verdicts_leave_out_the_failures(earlier):
    stored = pl.read_parquet(earlier / "failing" / "results.parquet")
    results = lab.load(earlier / "failing")
    assert stored["met"].to_list() == [True, False]
    assert results.frame["met"].to_list() == [False, False]
    assert results.frame["throughput"].to_list() == pytest.approx(stored["goodput"].to_list())
    assert results.objective_table()["highest"].to_list() == pytest.approx([2.8, 2.8])
    assert results.frame["p99"].equals(stored["p99"])
    assert kinds_of_cautions(results) == set()


def test_warm_up_by_the_end_is_declared_and_a_window_of_throughput_has_no_verdict(earlier):
    results = lab.load(earlier / "warmed_up")
    assert results.objective_table()["verdict"].to_list() == ["missed", "undecided"]
    assert kinds_of_cautions(results) == {"dated_by_end"}
    assert sum("earlier version" in each for each in results.cautions) == 1
    assert results.over_time()["ok"].sum() > 0


def test_backlog_that_was_left_out_is_declared_also_after_saving_again(earlier):
    results = lab.load(earlier / "overloaded")
    again = lab.load(results.save(earlier / "again"))
    assert kinds_of_cautions(results) == kinds_of_cautions(again) == {"unfollowed_work"}
    assert again.frame.equals(results.frame)


@pytest.mark.parametrize(("refused", "kinds"), [(0, set()), (3, {"uncounted_refusals"})])
def test_queue_that_refused_messages_says_that_they_were_left_out(earlier, refused, kinds):
    file = earlier / "failing" / "last_results.json"
    content = json.loads(file.read_bytes())
    for outcome in content["settings"][0]["outcomes"]:
        outcome["consumers"] = [outcome["clients"][0] | {"name": "jobs"}]
        outcome["events"]["foundation.queue.refused"] = refused
    file.write_text(json.dumps(content), encoding="utf-8")
    assert kinds_of_cautions(lab.load(earlier / "failing")) == kinds


@pytest.mark.parametrize(("restarts", "kinds"), [(1, set()), (0, {"utilisation_until_crash"})])
def test_utilisation_that_ended_with_a_crash_says_so(earlier, restarts, kinds):
    file = earlier / "failing" / "last_results.json"
    content = json.loads(file.read_bytes())
    for outcome in content["settings"][0]["outcomes"]:
        outcome["events"]["foundation.service.stopped"] = 1
        outcome["events"]["foundation.service.restarted"] = restarts
    file.write_text(json.dumps(content), encoding="utf-8")
    assert kinds_of_cautions(lab.load(earlier / "failing")) == kinds


@pytest.mark.parametrize("ending", [None, "service.restarted", "replica.stopped"])
def test_utilisation_is_unknown_if_a_service_stayed_down(earlier, ending):
    before = lab.load(earlier / "failing")
    (metric,) = (name for name in before.runs[0].finished[0].usage if name.endswith("utilisation"))
    file = earlier / "failing" / "last_results.json"
    content = json.loads(file.read_bytes())
    content["limits"] = [[metric, 1.0, True]]
    for outcome in content["settings"][0]["outcomes"]:
        outcome["events"] |= {
            f"foundation.{name}": 1 for name in ("service.stopped", ending) if name
        }
    file.write_text(json.dumps(content), encoding="utf-8")
    results = lab.load(earlier / "failing")
    stored = before.summary(metric)["estimate"].item()
    assert results.summary(metric)["estimate"].item() == (stored if ending else None)
    assert results.objective_table()["verdict"][-1] == ("met" if ending else "undecided")
    assert results.frame["p99"].equals(before.frame["p99"])


@pytest.mark.parametrize(
    ("version", "slot_seconds", "expected"), [("0.10.0", 10, None), ("0.11.0", 20, 0.25)]
)
def test_stored_aggregates_have_no_utilisation_that_ended_with_a_crash(
    tmp_path, version, slot_seconds, expected
):
    sim = fl.Simulation(1, keep="aggregates")
    db, cache = (fl.Backend(sim, name, service_time=5) for name in ("db", "cache"))
    for service in (db, cache):
        fl.Workload(sim, f"{service.name}_users", fl.timestamps([0]), service.request)
    fl.inject(sim, db, fl.Crash(start=10))
    sim.run(until=20)
    file = sim.aggregates.save(tmp_path / "aggregates.json")
    content = json.loads(file.read_bytes())
    content["versions"]["foundation-lab"] = version
    content["facts"]["resources"][0]["slot_seconds"] = slot_seconds
    file.write_text(json.dumps(content), encoding="utf-8")
    results = lab.sweep(lambda seed: lab.Aggregates.load(file), seeds=1, workers=0)
    summary = results.summary(["db.utilisation", "cache.utilisation"])
    assert summary["estimate"].to_list() == [expected, 0.25]


def test_resuming_repeats_the_runs_with_earlier_definitions(earlier):
    options = {"warm_up": 5, "out": earlier / "warmed_up"} | HERE_ONLY
    results = lab.sweep(earlier / "shop.yaml", **options)
    assert (results.resumed, kinds_of_cautions(results)) == (0, set())
    assert results.notes == ["2 stored runs not reused, because foundation-lab has changed"]
    assert lab.sweep(earlier / "shop.yaml", **options).resumed == 2


@pytest.mark.parametrize("name", ["failing", "overloaded", "warmed_up"])
def test_format_3_opens_with_the_figures_of_its_table(tmp_path, name):
    folder = unpacked("0.11.0", tmp_path) / name
    assert json.loads((folder / "last_results.json").read_bytes())["format_version"] == 3
    stored = pl.read_parquet(folder / "results.parquet")
    assert lab.load(folder).frame.select(stored.columns).equals(stored)


def test_window_takes_the_verdict_by_the_start_if_that_was_stored(earlier):
    file = earlier / "failing" / "last_results.json"
    content = json.loads(file.read_bytes())
    by_end = {"client": "web", "metric": "p99", "at_least": None, "at_most": 1, "start": 5}
    by_start = by_end | {"observed": 19.0, "met": False, "dated_by": "start"}
    for outcome in content["settings"][0]["outcomes"]:
        outcome["verdicts"] = [by_end | {"observed": 0.5, "met": True, "by_start": by_start}]
    file.write_text(json.dumps(content), encoding="utf-8")
    table = lab.load(earlier / "failing").objective_table()
    assert table.select("verdict", "worst").row(0) == ("missed", 19)
