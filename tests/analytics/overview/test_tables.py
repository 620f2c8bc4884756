"""The headline lists every missed objective, and the tables have each limit beside its value."""

import re

import polars as pl
import pytest
from msgspec.structs import replace

import foundation_lab as fl
from foundation_lab import formats, lab, telemetry
from foundation_lab.charts.drawing.marks import Rule
from foundation_lab.documents.cells import is_strong
from foundation_lab.recording.manifest.schema import Defect
from foundation_lab.recording.missing_data.cautions import on_unread_records
from tests.analytics.overview.models import (
    depot_run,
    kiosk,
    kiosk_run,
    of_durations,
    rows_of,
    tables_of,
    values,
)


def names_in(headline):
    return re.findall(r"`(.+?)`", headline)


def numbers_in(text):
    return [float(each) for each in re.findall(r"(?<!\w)\d+(?:\.\d+)?", text)]


def test_headline_lists_every_missed_objective_and_no_other():
    headline = lab.overview(depot_run()).headline
    assert numbers_in(headline)[:2] == [2, 3]
    assert names_in(headline) == ["lookups", "parcels"]


def test_headline_has_a_clause_for_each_run():
    runs = {
        name: kiosk_run(seconds=s, at_most={"web.p99": 0.3}) for name, s in (("a", 1), ("b", 0.1))
    }
    headline = lab.overview(runs).headline
    assert (names_in(headline), numbers_in(headline)) == (
        ["a", "web", "b", "web"],
        [1, 1, 1, 1, 2, 20],
    )  # b loses work


def test_an_objective_without_a_verdict_is_listed_too():
    found = lab.overview(
        kiosk_run(at_most={"till.utilisation": 0.9}).with_objectives(
            at_most={"web.p99": 1}, start=5.1, until=5.2
        )
    )
    assert (numbers_in(found.headline), names_in(found.headline)) == ([1, 2, 5.1, 5.2], ["web"])


@pytest.mark.parametrize(
    ("facts", "start"),
    [
        ({"defects": (Defect("violation", "Stock is negative."),)}, "An invariant"),
        ({"defects": (Defect("bug", "A task died."),)}, "The model has a defect"),
        ({"status": "failed"}, "The run ended with an error"),
        ({"status": "incomplete"}, "The recording is incomplete"),
        ({"cautions": (on_unread_records(1),)}, "Some records"),
    ],
)
def test_a_defect_or_missing_data_comes_first(facts, start):
    run = kiosk_run(until=5)
    run.facts = replace(run.facts, **facts)
    assert lab.overview(run).headline.startswith(start)


def test_each_limit_and_its_verdict_are_in_the_cell_that_it_limits():
    at_most = {"web.p99": 0.4, "web.p50": 1, "till.utilisation": 0.1}
    found = lab.overview(kiosk_run(at_most=at_most, at_least={"web.success": 0.75}))
    (stream,), (resource,) = rows_of(found), rows_of(found, "Resources")
    assert (stream["p99"], stream["p50"]) == ("500 ms ✗ ≤ 400 ms", "500 ms ✓ ≤ 1 s")
    assert (stream["error rate"], stream["p95"]) == ("20 % ✓ ≤ 25 %", "500 ms")
    assert resource["utilisation"] == "20 % ✗ ≤ 10 %"
    assert [cell[:3] for cell in tables_of(found)[""].layout().rows[0] if is_strong(cell)] == [
        "500"
    ]
    assert "Other objectives" not in tables_of(found)


def test_failing_fast_does_not_count_as_succeeding_in_time():
    found = lab.overview(kiosk_run(at_most={"web.p99": 0.5}))
    assert rows_of(found)[0]["p99"] == "500 ms ✓ ≤ 500 ms"
    assert tables_of(found)[""].notes[0].endswith("`web` 80 % within 500 ms")


def test_a_verdict_on_another_value_is_never_put_beside_the_shown_one():
    run = kiosk_run(at_most={"web.error_rate": 0.1, "web.mean": 1})
    whole, excerpt = lab.overview(run), lab.overview(run, end=8)
    assert [row["observed"] for row in rows_of(whole, "Other objectives")] == ["500 ms"]
    assert rows_of(excerpt)[0]["error rate"] == "0 %"
    assert [(row["observed"], row["verdict"]) for row in rows_of(excerpt, "Other objectives")] == [
        ("20 %", "missed"),
        ("500 ms", "met"),
    ]


def test_failures_are_counted_by_error_with_their_first_and_last_time():
    run = of_durations([0.5, "Rare", "Usual", 0.5, "Usual", "Usual", 0.5], until=8)
    (row,) = rows_of(lab.overview(run), "Peaks and failures")
    assert row["failures"] == "3 Usual (2–5 s), 1 Rare (1 s)"
    assert (
        rows_of(lab.overview(run, start=2, end=5), "Peaks and failures")[0]["failures"]
        == "2 Usual (2–4 s)"
    )


@pytest.mark.filterwarnings("ignore:Some figures only have bounds")
def test_work_that_looks_stuck_bounds_the_failures():
    run = of_durations([0.1, 999, *[0.1] * 98], until=100)
    frame = lab.overview(run).frame.select(
        "failed", "failed_at_least", "failed_at_most", "in_flight"
    )
    assert frame.rows() == [(None, 0, 1, 1)]
    assert (
        rows_of(lab.overview(run), "Peaks and failures")[0]["failures"] == "1 possibly stuck (1 s)"
    )
    assert "no requests failed" not in lab.overview(run).headline.lower()


def test_peaks_are_exact_and_dated():
    run = of_durations([1, 1, 2.5, 1.5, 0.25, 1], until=8)
    (row,) = rows_of(lab.overview(run, window=2), "Peaks and failures")
    assert (row["highest p99"], row["most in flight"]) == ("2.49 s in 2–4 s", "3 at 4 s")
    back_to_back = lab.overview(of_durations([0.1] * 9, until=2, gap=0.1))
    assert rows_of(back_to_back, "Peaks and failures")[0]["most in flight"] == "1 at 0 s"


def test_work_in_flight_is_unknown_without_durations():
    log = formats.read_calls(pl.DataFrame({"time": [1.0, 9.0], "status": 200}), duration="none")
    found = lab.overview(log)
    assert set(values(found, found.frame["stream"][0], "in_flight")) == {None}
    assert not numbers_in(rows_of(found, "Peaks and failures")[0]["most in flight"])


def test_a_secret_in_an_error_reaches_no_output():
    log = pl.DataFrame({"time": [1.0, 2.0], "duration": 0.5, "outcome": ["ok", "error"]})
    found = lab.overview(log.with_columns(error=pl.lit("denied: password=hunter2hunter2")))
    assert "denied" in str(found)
    assert "hunter2" not in str(found) + found._repr_html_()


def test_a_limit_on_several_streams_together_is_in_none_of_their_cells():
    sim = fl.Simulation(1)
    for name in ("a", "b"):
        fl.Workload(sim, name, fl.constant_rate(1), lambda: sim.sleep(0.5))
    sim.add_objectives(at_most={"p99": 0.1})
    found = lab.overview(lab.run(sim, until=10))
    assert [row["p99"] for row in rows_of(found)] == ["500 ms"] * 2
    assert [row["verdict"] for row in rows_of(found, "Other objectives")] == ["missed"]


def test_a_slow_failure_is_dated_by_when_it_failed():
    log = pl.DataFrame({"time": [1.0, 30.0], "duration": [0.5, 20], "outcome": ["ok", "timeout"]})
    assert rows_of(lab.overview(log), "Peaks and failures")[0]["failures"] == "1 timeout (30 s)"


def test_an_objective_with_its_own_period_has_a_row_and_a_line_but_no_cell():
    sim = kiosk()
    sim.add_objectives(at_most={"web.p99": 1}, start=15)
    found = lab.overview(lab.run(sim, until=20))
    (row,) = rows_of(found)
    assert (row["p99"], tables_of(found)[""].notes) == ("500 ms", [])
    assert [row["verdict"] for row in rows_of(found, "Other objectives")] == ["met"]
    rules = (guide for guide in found._chart().guides if isinstance(guide, Rule))
    assert [(rule.start.x, rule.end.x) for rule in rules] == [(15, 20)]


def test_resources_count_retries_redeliveries_and_callers_who_gave_up():
    sim = fl.Simulation(1)
    db, timeout = fl.Backend(sim, "db", service_time=100), fl.Timeout(sim, "timeout", 1)
    retry, jobs = fl.Retry(sim, "retry", max_attempts=3), fl.Queue(sim, "jobs", max_deliveries=4)

    def fail(message):
        yield 0.1
        raise fl.BackendError

    fl.Workload(sim, "hog", fl.timestamps([0]), db.request)
    fl.Workload(
        sim, "web", fl.timestamps([1]), lambda: retry.call(lambda: timeout.call(db.request))
    )
    fl.Workload(sim, "cron", fl.timestamps([0, 1]), lambda: jobs.publish("job"))
    fl.Consumer(sim, "worker", jobs, fail)
    rows = rows_of(lab.overview(lab.run(sim, until=20)), "Resources")
    counts = {row["resource"]: (row["requests"], row["gave up waiting"]) for row in rows}
    assert counts == {"db": ("4", "3"), "jobs": ("8", "0")}


def test_tables_name_the_runs_only_if_there_are_several():
    runs = {"slow": kiosk_run(at_most={"web.mean": 1}), "fast": kiosk_run(seconds=0.1)}
    found = lab.overview(runs)
    for title in ("", "Peaks and failures", "Resources"):
        assert [row["run"] for row in rows_of(found, title)] == ["slow", "fast"]
    assert [row["run"] for row in rows_of(found, "Other objectives")] == ["slow"]
    assert "run" not in rows_of(lab.overview(kiosk_run()))[0]


def test_the_footer_refers_to_impact_for_faults_and_to_compare_for_several_runs():
    calm = kiosk_run(until=5)
    subjects = calm, kiosk_run(), {"a": calm, "b": calm}
    found = [re.findall(r"lab\.(\w+)", str(lab.overview(each))) for each in subjects]
    assert found == [[], ["impact"], ["compare"]]


def test_times_are_as_precise_as_the_windows():
    run = of_durations([0.01] * 1002 + [0.05], until=201, gap=0.2)
    (row,) = rows_of(lab.overview(run, start=200, window=0.2), "Peaks and failures")
    assert row["highest p99"] == "50 ms in 200.4–200.6 s"


def test_a_log_does_not_claim_that_nothing_was_in_flight_at_its_end():
    rows = pl.DataFrame({"time": [1.0, 2.0], "duration": 0.5, "outcome": "ok"})
    with lab.record() as runs, telemetry.span("shop.pay"):
        pass
    subjects = rows, formats.read_calls(rows, unit="s"), runs[0], kiosk_run(until=19.5)
    shown = [rows_of(lab.overview(each))[0]["in flight"] for each in subjects]
    assert shown == ["unknown", "unknown", "0", "1"]
