"""A result on partial data never looks like a result on all of it."""

import json
import signal
import warnings
from contextlib import suppress

import polars as pl
import pytest
import simpy
from msgspec.structs import replace

from foundation_lab import (
    Backend,
    Outage,
    Simulation,
    Window,
    Workload,
    analytics,
    formats,
    inject,
    lab,
    poisson,
    telemetry,
)
from foundation_lab.errors import RunInterrupted
from foundation_lab.prose import plain, statement_of
from foundation_lab.recording.missing_data.advisories import advisories_on
from foundation_lab.recording.missing_data.cautions import gaps_in
from foundation_lab.reporting.summary import summarise_aggregates
from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]
pytestmark = [
    pytest.mark.filterwarnings("ignore::foundation_lab.errors.RunInterrupted"),
    pytest.mark.filterwarnings("ignore::foundation_lab.formats.NotAllRead"),
]


@pytest.fixture(autouse=True)
def _ctrl_c_raises():
    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    yield
    signal.signal(signal.SIGINT, before)


def shop(seed=1, ctrl_c_at=None, stop_at=None):
    sim = Simulation(seed)
    db = Backend(sim, "db", service_time=0.02, concurrency=2)
    Workload(sim, "web", poisson(15), db.request)
    inject(sim, db, Outage(), when=Window(start=5, duration=0.1))
    inject(sim, db, Outage(), when=Window(start=40, duration=8))
    sim.add_objectives(at_most={"web.error_rate": "5%"})
    if ctrl_c_at:
        sim.call_at(ctrl_c_at, lambda: signal.raise_signal(signal.SIGINT))
    if stop_at:
        sim.call_at(stop_at, sim.stop)
    return sim


def written(folder, name, lines):
    (folder / name).write_text("\n".join(lines) + "\n")
    return lab.read(folder / name)


def json_lines(count=200):
    return [
        json.dumps({"timestamp": 1772442000 + n, "route": "/a", "latency_ms": 20, "status": 200})
        for n in range(count)
    ]


def k6_lines(*, dropped, slow=0, per_iteration=1):
    """Return 1,000 iterations, of which the first are dropped and the next take a second."""
    lines = ["metric_name,timestamp,metric_value,name,scenario,status,expected_response"]
    for n in range(1000):
        time, latency = 1772442000 + n, 1000 if n < dropped + slow else 100
        if n < dropped:
            lines.append(f"dropped_iterations,{time},1.000000,,steady,,")
        else:
            lines += [f"http_req_duration,{time},{latency},cart,steady,200,true"] * per_iteration
            lines.append(f"iterations,{time},1.000000,,steady,,")
    return lines


def partial_run(kind, folder):
    if kind == "interrupted":
        return lab.run(shop(ctrl_c_at=30), until=60)
    if kind == "unread_records":
        return written(folder, "a.jsonl", [*json_lines(), '{"timestamp": 1772442300, "rou'])
    if kind == "dropped_iterations":
        return written(folder, "k6.csv", k6_lines(dropped=1))
    run = written(folder, "a.jsonl", json_lines())
    run.facts = replace(run.facts, status="incomplete")
    return run


@pytest.mark.filterwarnings("ignore:.*recording is incomplete", "ignore:The gate passed")
@pytest.mark.parametrize(
    "kind", ["interrupted", "unread_records", "dropped_iterations", "checkpoint"]
)
def test_every_result_on_a_saved_run_repeats_the_caution(kind, tmp_path):
    partial_run(kind, tmp_path).save(tmp_path / "run")
    run = lab.load(tmp_path / "run")
    assert list(gaps_in(run.facts)) == [kind]
    wanted = plain(statement_of(gaps_in(run.facts)[kind]))[1:]
    analyses = lab.percentiles, lab.histogram, lab.trends, lab.anomalies, lab.correlations
    results = [analyse(run) for analyse in (*analyses, lab.overview)]
    results += [lab.compare(run, run), lab.gate(run, at_most={"p50": 1})]
    results += [lab.percentiles(run.between(2, 20))]
    assert [wanted in plain(" ".join(each.cautions)) for each in results] == [True] * 9
    for suffix in "md", "html":
        page = lab.report(run, tmp_path / f"report.{suffix}").read_text(encoding="utf-8")
        assert wanted[:25] in page


def test_a_model_that_stops_itself_lacks_nothing(tmp_path):
    run = lab.run(shop, until=60, overrides={"stop_at": 55})
    assert run.facts.status == "interrupted"
    assert not lab.percentiles(run).cautions
    assert "partial" not in lab.report(run, tmp_path / "report.md").read_text(encoding="utf-8")


def test_a_comparison_reports_no_new_verdict_for_an_interrupted_run():
    whole = lab.run(shop, until=60)
    stopped, interrupted = (
        lab.replay(whole, overrides={how: 30}) for how in ("stop_at", "ctrl_c_at")
    )
    assert lab.compare(whole, stopped)._objectives.flips
    for pair in (whole, interrupted), (interrupted, whole):
        comparison = lab.compare(*pair)
        assert not comparison._objectives.flips
        assert {*comparison.objective_table()["verdict"]} == {"undecided", "missed"}


def test_the_impact_on_an_interrupted_run_is_that_of_its_faults_so_far():
    whole = lab.run(shop, until=30)

    def signalled_once(seed=1, ctrl_c=iter([30])):  # noqa: B008  (so that no rerun is interrupted)
        return shop(seed, next(ctrl_c, None))

    found = lab.impact(lab.run(signalled_once, until=60))
    assert found.table["error_rate"].equals(lab.impact(whole).table["error_rate"])
    assert len(found.cautions) == 1


def test_resource_usage_and_an_investigation_repeat_the_caution():
    run = lab.run(shop(ctrl_c_at=30), until=60)
    wanted = statement_of(gaps_in(run.facts)["interrupted"])
    assert wanted in str(analytics.resource_usage(run)).lower()
    assert wanted in lab.investigate(run).other_work.lower()


def test_ctrl_c_marks_aggregates_and_simpy_models():
    def press_ctrl_c(env):
        yield env.timeout(5)
        signal.raise_signal(signal.SIGINT)

    totals = lab.aggregate(shop, until=60, overrides={"ctrl_c_at": 30})
    with suppress(KeyboardInterrupt), lab.record(seed=1) as runs:
        env = simpy.Environment()
        env.process(press_ctrl_c(env))
        env.run(until=10)
    assert [list(gaps_in(each.facts)) for each in (totals, runs[-1])] == [["interrupted"]] * 2


def test_a_simulation_that_is_resumed_after_ctrl_c_is_whole_again():
    sim = shop(ctrl_c_at=30)
    with suppress(KeyboardInterrupt):
        sim.run(until=60)
    assert list(gaps_in(sim.recording.facts)) == ["interrupted"]
    sim.run(until=60)
    assert not gaps_in(sim.recording.facts)


def test_an_interrupted_sweep_warns():
    with pytest.warns(RunInterrupted) as caught:
        results = lab.sweep(shop, {"ctrl_c_at": [None, 10]}, seeds=1, until=20, workers=0)
    assert (results.interrupted, len(caught)) == (True, 1)


def test_an_interrupted_sweep_fails_no_strict_test(pytester):
    pytester.makepyfile("""
        from foundation_lab import lab

        def model(seed):
            raise KeyboardInterrupt

        def test_it():
            assert lab.sweep(model, seeds=2, workers=0).interrupted
    """)
    run_pytest(pytester, "--lab-strict").assert_outcomes(passed=1, warnings=1)


ACCESS = '10.0.0.{n} - - [02/Mar/2026:09:00:{n:02} +0000] "GET /a HTTP/1.1" 200 12'
GOOD = {
    "a.jsonl": json_lines(40),
    "a.log": [ACCESS.format(n=n) for n in range(40)],
    "a.csv": ["timestamp,route,latency_ms", *(f"{1772442000 + n},/a,20" for n in range(40))],
    "pairs.log": [f"time={1772442000 + n} path=/a status=200 duration=20ms" for n in range(40)],
    "ltsv.log": [f"time:{1772442000 + n}\turi:/a\tstatus:200\treqtime:0.02" for n in range(40)],
    "hosts.log": [ACCESS.format(n=n).replace("10.0.0.", "gateway") for n in range(40)],
    "w3c.log": [
        "#Fields: date time cs-uri-stem sc-status time-taken",
        *(f"2026-03-02 09:00:{n:02} /a 200 20" for n in range(40)),
    ],
}
TRACEBACK = [
    "Traceback (most recent call last):",
    '  File "app.py", line 3, in handle',
    '    send({"id": order})',
    "KeyError: 'id'",
]


@pytest.mark.parametrize(
    ("name", "lines", "records"),
    [
        *((name, ["Listening on port 8080"], 0) for name in GOOD),
        *((name, TRACEBACK, 0) for name in ("a.jsonl", "a.log", "w3c.log")),
        ("hosts.log", ["KeyError: -1", "  errno: -111,"], 0),
        ("pairs.log", ["time=1772442100 path=/a", "time=1772442101 uptime=3"], 1),
        ("ltsv.log", ["time:1772442100\turi:/a"], 1),
        ("a.csv", ["2026-03-02T09:0"], 1),
        ("a.log", [ACCESS.format(n=1).replace("200", "000")], 0),
        ("a.csv", ["Total,,800"], 0),
        ("a.csv", ["1772442100,/a,", ",/a,20", "Total,,800"], 2),
        ("a.jsonl", ['{"timestamp": 1772442100, "error": "no "cart""}', *TRACEBACK], 1),
        ("a.jsonl", ['web-1 | {"timestamp": 17724'], 1),
        ("a.log", [ACCESS.format(n=1)[:30], ACCESS.format(n=2)[:8], *TRACEBACK], 2),
        ("w3c.log", ["2026-03-02 09:00:59 /a 200"], 1),
    ],
)
def test_only_lines_that_begin_like_a_record_are_missing_data(name, lines, records, tmp_path):
    with warnings.catch_warnings(record=True, action="always") as caught:
        run = written(tmp_path, name, [*GOOD[name][:30], *lines, *GOOD[name][30:]])
    assert len(run.facts.unread) == len(lines)
    assert [each.category for each in caught] == [formats.NotAllRead]
    counts = [int(next(filter(str.isdigit, each.split()))) for each in gaps_in(run.facts).values()]
    assert counts == [records] * bool(records)
    assert sum("facts.unread" in text for text in advisories_on(run)) == (not records)


@pytest.mark.parametrize(
    ("load", "limits", "is_open"),
    [
        ({"dropped": 0}, {"at_most": {"error_rate": 0, "max": 1}}, False),
        ({"dropped": 5}, {"at_most": {"error_rate": "1%", "p95": 0.3}}, False),
        ({"dropped": 20}, {"at_most": {"error_rate": "1%"}}, True),
        ({"dropped": 20, "per_iteration": 4}, {"at_most": {"error_rate": "1%"}}, True),
        ({"dropped": 20}, {"at_least": {"success": "99%"}}, True),
        ({"dropped": 20}, {"at_least": {"success": "97%", "throughput": 0.5}}, False),
        ({"dropped": 20}, {"at_most": {"p95": 0.3}}, False),
        ({"dropped": 20}, {"at_most": {"p99": 0.3}}, True),
        ({"dropped": 20, "slow": 40}, {"at_most": {"p95": 0.3}}, True),
        ({"dropped": 1}, {"at_most": {"max": 0.3}}, True),
    ],
)
def test_no_verdict_if_dropped_iterations_could_change_it(load, limits, is_open, tmp_path):
    run = written(tmp_path, "k6.csv", k6_lines(**load))
    assert verdicts_on(run, **limits) == {"undecided" if is_open else "met"}


def verdicts_on(run, **limits):
    """Return the verdicts on some limits, as objectives and in a gate."""
    gate = lab.gate(run, **limits)
    tables = run.with_objectives(**limits).objective_table(), gate.objective_table()
    found = {verdict for table in tables for verdict in table["verdict"]}
    assert bool(gate) == (found == {"met"})
    return found


def log_with_gaps(folder, **options):
    """Return a log of 200 requests, of which 8 failed and 4 others lack a timestamp."""
    rows = (
        f"{1772442000 + n if n % 50 != 7 else ''},20,{200 if n % 25 else 500}" for n in range(200)
    )
    (folder / "a.csv").write_text("\n".join(["timestamp,latency_ms,status", *rows]))
    return lab.read(folder / "a.csv", **options)


@pytest.mark.parametrize(
    ("limits", "verdict"),
    [
        ({"at_most": {"error_rate": 0.039}}, "missed"),
        ({"at_most": {"error_rate": 0.059}}, "undecided"),
        ({"at_most": {"error_rate": 0.06, "p95": 0.03, "failed": 12}}, "met"),
        ({"at_most": {"p99": 0.03, "mean": 0.03, "failed": 11, "count": 199}}, "undecided"),
        ({"at_least": {"success_within_1s": 0.95, "count": 200}}, "undecided"),
        ({"at_least": {"success_within_1s": 0.94, "count": 196, "throughput": 0.9}}, "met"),
    ],
)
def test_a_limit_must_hold_whatever_the_unread_records_contain(limits, verdict, tmp_path):
    assert verdicts_on(log_with_gaps(tmp_path), **limits) == {verdict}


def test_any_period_may_contain_all_unread_records(tmp_path):
    run = log_with_gaps(tmp_path).with_objectives(at_most={"error_rate": 0.1}, start=10, until=20)
    assert run.objective_table()["verdict"].to_list() == ["undecided"]


def test_unread_records_can_be_accepted(tmp_path):
    run = log_with_gaps(tmp_path, unread="accept")
    assert verdicts_on(run, at_most={"error_rate": 0.041, "max": 0.03}) == {"met"}
    assert (len(run.facts.unread), gaps_in(run.facts)) == (4, {})


def test_unread_records_count_in_a_recording_that_stored_only_their_caution(tmp_path):
    run = log_with_gaps(tmp_path)
    run.facts = replace(run.facts, _unread_records=0)
    assert verdicts_on(run, at_most={"failed": 11}) == {"undecided"}
    assert verdicts_on(run, at_most={"failed": 12}) == {"met"}


@pytest.mark.parametrize("name", GOOD)
def test_a_last_line_that_was_cut_off_is_not_missing(name, tmp_path):
    *lines, last = GOOD[name]
    cut = last[: last.index("/a") + 2]
    for end, is_missing in ("", False), ("\n", True):
        (tmp_path / name).write_text("\n".join([*lines, cut]) + end)
        assert bool(gaps_in(lab.read(tmp_path / name).facts)) == is_missing


@pytest.mark.parametrize("units", [",text,ms", "s,,ms", "-,-,[ms]"])
def test_a_row_of_units_is_not_missing(units, tmp_path):
    header, *rows = GOOD["a.csv"]
    run = written(tmp_path, "a.csv", [header, units, *rows])
    assert verdicts_on(run, at_most={"max": 0.03}) == {"met"}


@pytest.mark.parametrize("time", ["Invalid Date", "undefined", "NaT", "null"])
def test_a_row_with_a_word_for_its_time_is_missing_unless_it_is_a_footer(time, tmp_path):
    header, *rows = GOOD["a.csv"]
    among_rows = written(tmp_path, "a.csv", [header, *rows[:9], f"{time},/a,900", *rows[9:]])
    assert verdicts_on(among_rows, at_most={"max": 0.03}) == {"undecided"}
    with_footer = written(tmp_path, "b.csv", [header, *rows, "Total,all,800", "Mean,all,20"])
    assert verdicts_on(with_footer, at_most={"max": 0.03}) == {"met"}


def test_a_run_without_its_end_meets_no_limit(tmp_path):
    assert partial_run("interrupted", tmp_path).objective_table()["verdict"].item() == "undecided"
    assert verdicts_on(partial_run("checkpoint", tmp_path), at_most={"p50": 1}) == {"undecided"}
    totals = lab.aggregate(shop, until=60, overrides={"ctrl_c_at": 30})
    assert [each.verdict for each in summarise_aggregates(totals).objectives] == ["undecided"]


def test_a_gate_does_not_pass_the_part_of_a_run_before_ctrl_c():
    def signalled_once(seed=1, ctrl_c=iter([30])):  # noqa: B008  (so that no rerun is interrupted)
        return shop(seed, next(ctrl_c, None))

    assert not lab.gate(lab.run(signalled_once, until=60), seeds=1, workers=0)


def test_an_interrupted_sweep_meets_no_objective():
    results = lab.sweep(lambda seed: shop(seed, 10 * seed), seeds=2, until=20, workers=0)
    assert results.objective_table()["verdict"].to_list() == ["undecided"]
    assert any("interrupted" in each for each in results.cautions)
    assert results.summary()["met"].is_null().all()


def test_an_interrupted_gate_meets_no_objective():
    verdicts = lab.gate(lambda seed: shop(seed, 10 * seed), seeds=2, until=20, workers=0)
    assert [each.verdict for each in verdicts.objectives] == ["undecided"]
    assert not verdicts.frame["met"].any()


def test_spans_with_a_sign_of_failure_have_no_error_rate_until_it_is_declared():
    with lab.record() as runs:
        for order in range(20):
            with telemetry.span("checkout") as span:
                span.set(status=200 if order % 4 else 503)
    limits = {"success": 0.7, "success_within_1s": 0.7, "throughput": 0.1}
    with warnings.catch_warnings(action="ignore"):
        assert verdicts_on(runs[0], at_least=limits) == {"undecided"}
        assert "with_failures" in lab.gate(runs[0], at_least=limits).objectives[0].observed
    assert lab.percentiles(runs[0]).frame["error_rate"].item() is None
    assert verdicts_on(runs[0].with_failures(pl.col("status") >= 500), at_least=limits) == {"met"}


def test_both_lists_of_cautions_in_a_stored_manifest_are_read(tmp_path):
    folder = lab.run(shop, until=2).save(tmp_path / "run")
    manifest = json.loads((folder / "manifest.json").read_text("utf-8"))
    assert [each["kind"] for each in manifest["facts"]["cautions"]] == ["late_fault"]
    manifest["facts"]["further_cautions"] = [{"kind": "interrupted", "text": "a", "advice": "b"}]
    (folder / "manifest.json").write_text(json.dumps(manifest), "utf-8")
    for run in (lab.load(folder), lab.load(lab.load(folder).save(tmp_path / "again"))):
        assert [each.kind for each in run.facts.cautions] == ["late_fault", "interrupted"]
