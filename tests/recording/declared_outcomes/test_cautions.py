"""A failure is counted, or a caution shows the line that counts it."""

import enum
import re
from contextlib import suppress

import polars as pl
import pytest

from foundation_lab import Simulation, analytics, formats, lab, telemetry
from foundation_lab.analytics.results.captions import about_of
from tests.recording.declared_outcomes.jobs import (
    events,
    frame,
    imported,
    lines_in,
    pasted,
    rate,
    rows_of,
    spans,
)

Result = enum.Enum("Result", "SUCCESS FAILED")

MARKINGS = [
    ({"status": 404}, {"status": 500}),
    ({"status": 200}, {"status": 429}),
    ({"status": 200}, {"status": None}),
    ({"status": None}, {"status": 502}),
    ({"httpStatus": "200"}, {"httpStatus": "ECONNRESET"}),
    ({"code": 200}, {"code": 503}),
    ({"status": "OK"}, {"status": "UNAVAILABLE"}),
    ({"status": "ok"}, {"status": "db_error"}),
    ({"status": "ok"}, {"status": "crashed"}),
    ({"status": "ok"}, {"status": "not_found_error"}),
    ({"result": "done"}, {"result": "failed"}),
    ({"state": "SUCCESS"}, {"state": "FAILURE"}),
    ({"success": True}, {"success": False}),
    ({"ok": 1}, {"ok": 0}),
    ({"failed": None}, {"failed": True}),
    ({"exception": ""}, {"exception": "hunter2"}),
    ({"grpc_status": 5}, {"grpc_status": 13}),
    ({"status": 200, "Timed Out": False}, {"status": 200, "Timed Out": True}),
    ({"outcome": "ok", "status": 200}, {"outcome": "ok", "status": 500}),
]


@pytest.mark.parametrize(
    ("carrier", "usual", "other"),
    [
        *((carrier, *marking) for marking in MARKINGS for carrier in (events, spans)),
        (events, {"error": False}, {"error": True}),
        (events, {"outcome": True}, {"outcome": False}),
        (events, {"outcome": "success"}, {"outcome": "declined"}),
        (events, {"status": 200}, {"status": 504, "duration": None}),
        (spans, {"status": Result.SUCCESS}, {"status": Result.FAILED}),
        (imported, *MARKINGS[-1]),
        (imported, *MARKINGS[-2]),
        (imported, {"timed_out": 0}, {"timed_out": 1, "duration": None}),
        (imported, {"status": 200, "error": None}, {"status": 200, "error": "hunter2"}),
    ],
)
def test_pasted_line_counts_the_marked_rows(carrier, usual, other):
    run = carrier(rows_of(usual, other))
    result = lab.percentiles(run)
    (caution,) = (each for each in result.cautions if lines_in([each]))
    assert not result.frame["error_rate"].item()
    assert re.findall(r"\d+", caution.split(";")[0]) == ["3"]
    assert any(f"`{name}`" in caution for name in other)
    assert "hunter2" not in caution
    assert carrier is imported or f"`{result.frame['stream'].item()}`" in caution
    corrected = lab.percentiles(pasted(run))
    assert corrected.frame["error_rate"].item() == 0.3
    assert not lines_in(corrected.cautions)


@pytest.mark.filterwarnings("ignore:.*is not a known outcome")
@pytest.mark.parametrize("convert", [pl.DataFrame.clone, pl.DataFrame.to_pandas])
@pytest.mark.parametrize(
    ("usual", "other"),
    [each for each in MARKINGS if each[0] != {"status": None}],  # in a log, that is a failure
)
def test_marked_rows_of_a_dataframe_are_counted_or_get_a_caution(convert, usual, other):
    result = lab.percentiles(convert(frame(rows_of(usual, other))), kind="requests")
    assert result.frame["error_rate"].item() == 0.3 or "`failed=`" in " ".join(result.cautions)


@pytest.mark.parametrize(
    ("carrier", "usual", "other"),
    [
        (events, {"error": "none"}, {"error": "reset"}),
        (spans, {"outcome": True}, {"outcome": False}),
        (spans, {"outcome": 200}, {"outcome": 500}),
    ],
)
def test_pasted_line_excuses_errors_that_mean_success(carrier, usual, other):
    run = carrier(rows_of(usual, other))
    assert (rate(run), rate(pasted(run))) == (None, 0.3)


@pytest.mark.parametrize(
    ("usual", "other"),
    [
        ({"status": "shipped"}, {"status": "cancelled"}),
        ({"status": "completed"}, {"status": "pending"}),
        ({"outcome": "approved"}, {"outcome": "refused"}),
        ({"status": 200}, {"status": 404}),
        ({"status": "ok"}, {"status": "no_error"}),
        ({"status": 0}, {"status": 2}),
        ({"status": 200, "upstream_status": 200}, {"status": 200, "upstream_status": 502}),
        ({"status": 200, "success": True}, {"status": 503, "success": True}),
        ({"status": 200, "grpc_status": None}, {"status": None, "grpc_status": 0}),
        ({"code": 212}, {"code": 503}),
        ({"state": "OK"}, {"state": "TX"}),
        ({"result": "ok"}, {"result": None}),
        ({"result": True}, {"result": False}),
        ({"result": 200}, {"result": 7}),
        ({"timeout": 0}, {"timeout": 1}),
        ({"failed": 0}, {"failed": 3}),
        ({"error": 0.25}, {"error": 1.0}),
    ],
)
def test_look_alikes_get_no_caution(usual, other):
    result = lab.percentiles(events(rows_of(usual, other)))
    assert (result.frame["error_rate"].item(), list(result.cautions)) == (None, [])


@pytest.mark.parametrize(
    ("carrier", "usual", "other"),
    [
        *((each, {"outcome": "Success"}, {"outcome": "failure"}) for each in (events, spans)),
        *(
            (each, {"outcome": Result.SUCCESS}, {"outcome": Result.FAILED})
            for each in (events, spans)
        ),
        (events, {"outcome": "OK"}, {"outcome": "error"}),
        (events, {"outcome": "done"}, {"outcome": "failed"}),
        (events, {"outcome": "success"}, {"outcome": "success", "error": "reset"}),
        (events, {"outcome": "ok"}, {"outcome": "timeout", "duration": None}),
        (imported, {"status": 200}, {"status": 504, "duration": None}),
        (pl.DataFrame, {"outcome": "success"}, {"outcome": "failure"}),
    ],
)
def test_plain_outcomes_are_counted_without_a_caution(carrier, usual, other):
    result = lab.percentiles(carrier(rows_of(usual, other)))
    assert (result.frame["count", "error_rate"].row(0), list(result.cautions)) == ((10, 0.3), [])


@pytest.mark.filterwarnings("ignore:.*missing timestamp or duration")
@pytest.mark.parametrize("carrier", [events, imported])
@pytest.mark.parametrize(("last", "count"), [("ok", 7), ("timeout", 11)])
def test_untimed_successes_count_only_beside_an_untimed_failure(carrier, last, count):
    rows = rows_of({"outcome": "ok"}, {"outcome": "ok", "duration": None})
    rows += [{"duration": None, "outcome": outcome} for outcome in (None, last)]
    assert len(carrier(rows).work()) == count


def test_line_from_a_run_without_successes_suits_a_later_run():
    cautions = lab.percentiles(spans([{"status": "failed"}] * 3)).cautions
    assert rate(pasted(spans(rows_of({"status": "ok"}, {"status": "failed"})), cautions)) == 0.3


def test_failure_without_an_end_is_imported():
    log = pl.DataFrame({"start": [1.5, 2.5], "end": [2.0, None], "status": [200, 504]})
    assert formats.read_calls(log).calls["duration", "outcome"].rows() == [
        (0.5, "ok"),
        (None, "timeout"),
    ]


def test_one_line_corrects_each_stream_and_keeps_other_failures():
    with lab.record() as runs:
        for n in range(4):
            with suppress(OSError), telemetry.span("web", status=500 if n == 0 else 200):
                if n == 1:
                    raise OSError
            telemetry.emit("mail", duration=1, status="ok" if n else "failed")
            telemetry.emit("order", duration=1, status="shipped", outcome="ok")
    rates = lab.percentiles(pasted(runs[0])).frame["stream", "error_rate"]
    assert dict(rates.rows()) == {"web": 0.5, "mail": 0.25, "order": 0}
    assert not lines_in(lab.percentiles(runs[0], stream="order").cautions)


def test_partial_declaration_keeps_the_caution_and_is_not_undone():
    run = spans([{"status": status} for status in (200, 200, 500, 503)])
    assert rate(pasted(run.with_failures(pl.when(status=503).then(pl.lit(value=False))))) == 0.25


@pytest.mark.parametrize("carrier", [spans, imported])
def test_cell_report_comparison_and_gate_each_have_the_caution(carrier, tmp_path):
    run = carrier(rows_of(*MARKINGS[-2]))
    judged = run.with_objectives(at_most={"error_rate": "1%"})
    texts = [each._repr_html_() for each in (run, judged)]
    texts.append(lab.report(run, tmp_path / "run.md").read_text(encoding="utf-8"))
    assert [text.count("despite") for text in texts] == [1, 1, 1]
    assert len(lines_in(lab.compare(run, pasted(run)).cautions)) == 1
    assert len(lines_in(about_of(analytics.time_series(run)).cautions)) == 1
    assert "with_failures" in str((lab.breakdown if carrier is spans else lab.investigate)(run))
    with pytest.warns(UserWarning, match="with_failures") as warned:
        verdicts = lab.gate(run, at_most={"error_rate": "1%"})
    assert len(warned) == 1
    assert not verdicts
    assert not lab.gate(pasted(judged, verdicts.cautions))


@pytest.mark.parametrize(
    ("usual", "other", "success"),
    [
        ({"outcome": "success"}, {"outcome": "failure"}, 0.7),
        ({"outcome": "ok"}, {"outcome": "timeout", "duration": None}, 0.7),
        ({"outcome": "ok", "status": 200}, {"outcome": "error", "status": 500}, 0.7),
        ({"status": 200}, {"status": 500}, None),
        ({"success": True}, {"success": False}, None),
    ],
)
def test_aggregates_count_or_caution_too(usual, other, success):
    def model(seed):
        sim = Simulation(seed, keep="aggregates")
        for row in rows_of(usual, other):
            sim.telemetry.emit("shop.job", **row)
        return sim

    results = lab.sweep(model, seeds=1, workers=0, until=1)
    assert results.runs[0].outcomes[0].columns["success"] == success
    assert ("with_failures" in " ".join(results.cautions)) == (success is None)
