"""Queries on a recording or its path."""

import pytest

from foundation_lab import (
    Backend,
    ErrorRate,
    Simulation,
    Workload,
    alerting,
    constant_rate,
    formats,
    inject,
    poisson,
)

RATE = "sum(rate(request_finished_total[1m]))"


@pytest.fixture(scope="module")
def run():
    sim = Simulation(seed=1)
    db = Backend(sim, "db", service_time=0.01)
    Workload(sim, "web", poisson(1), db.request)
    inject(sim, db, ErrorRate(rate=0.3))
    sim.run(until=90)
    return sim.recording


def test_query_reads_a_run_to_its_end_by_default(run):
    expected = alerting.query(RATE, run.samples(), until=90)
    assert expected["time"][-1] == 90
    assert alerting.query(RATE, run).equals(expected)
    assert alerting.query(RATE, run, until=75).equals(expected[:-1])


def test_path_stands_for_its_run(run, tmp_path):
    run.save(path := tmp_path / "run")
    assert alerting.query(RATE, str(path)).equals(alerting.query(RATE, run))
    assert alerting.known_faults(path) == alerting.known_faults(run) != []
    assert alerting.alert_causes(path).equals(alerting.alert_causes(run))


def test_import_has_its_own_metrics_and_clock(tmp_path):
    path = tmp_path / "depth.prom"
    path.write_text("# TYPE depth gauge\ndepth 3 1700000000000\ndepth 5 1700000060000\n", "utf-8")
    imported = formats.read(path)
    assert alerting.query("depth", imported, every=60).rows() == [(0, 3), (60, 5)]
    assert alerting.query("timestamp(depth)", imported)["value"][0] == 1_700_000_000
    assert (
        len(alerting.backtest(str(path), [alerting.AlertRule("Deep", "depth > 1")]).episodes) == 1
    )


def test_error_budget_of_a_short_run_has_a_row_at_its_end(run):
    name = "request_finished_total"
    good, total = alerting.selector(name, {"outcome": "ok"}), alerting.selector(name)
    slo = {"good": good, "total": total, "objective": 0.5}
    expected = alerting.error_budget(run.samples(), until=90, every=45, **slo)
    assert alerting.error_budget(run, **slo).rows() == [expected.row(-1)]
    assert alerting.error_budget(run, every=45, **slo).equals(expected)


def test_series_need_an_end_and_are_not_recordings(run):
    with pytest.raises(TypeError, match="until="):
        alerting.query(RATE, [])
    with pytest.raises(TypeError, match=r"alerting\.backtest\("):
        alerting.backtest_series(run, [], until=1)


def test_imported_calls_have_a_rate(tmp_path):
    sim = Simulation(seed=1)
    Workload(sim, "web", constant_rate(2), Backend(sim, "db", service_time=0.01).request)
    sim.run(until=100)
    imported = formats.read(formats.write_otlp(sim.recording, tmp_path / "traces.jsonl"))
    rates = alerting.query("sum(rate(call_finished_total[1m]))", imported)
    assert rates["value"][-1] == pytest.approx(2, rel=0.05)
