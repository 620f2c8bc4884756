"""No figure of imported requests includes the batches of consumers."""

import json

import pytest

from foundation_lab import analytics, formats, lab
from foundation_lab.alerting import AlertRule, RecordingRule, RuleGroup, ThresholdRule, backtest
from foundation_lab.analytics.results.captions import about_of
from foundation_lab.reporting import summarise
from foundation_lab.reporting.over_time.requests import finished_by
from tests.analytics.summaries.reading import rows_of

SERVER, CONSUMER, COUNT = 2, 5, 100
TOTAL = "request_finished_total"
FAILED = f'{TOTAL}{{outcome="error"}}'


def traces(folder, consumer="loader", *, stalls=False):
    """Return a request of `api` in each second, and for each a batch, which fails or is late."""
    resources = []

    def add(service, number, kind, start, **more):
        ids = {"traceId": f"{number:032x}", "spanId": f"{number:016x}"}
        begin = 17 * 10**17 + round(start * 1e9)
        times = {"startTimeUnixNano": begin, "endTimeUnixNano": begin + kind * 10**7 + number}
        span = ids | times | more | {"name": "POST /" if kind == SERVER else "load", "kind": kind}
        name = {"key": "service.name", "value": {"stringValue": service}}
        resources.append({"resource": {"attributes": [name]}, "scopeSpans": [{"spans": [span]}]})
        return ids

    for second in range(1, COUNT + 1):
        request = add("api", second, SERVER, second)
        start = 70 + second / 1000 if stalls and 50 < second < 70 else second + 0.1
        status = {"code": 0 if stalls else 2}
        add(consumer, COUNT + second, CONSUMER, start, links=[request], status=status)
    path = folder / "traces.json"
    path.write_text(json.dumps({"resourceSpans": resources}), encoding="utf-8")
    return formats.read(path)


@pytest.fixture(scope="module")
def recording(tmp_path_factory):
    return traces(tmp_path_factory.mktemp("traces"))


@pytest.mark.parametrize("consumer", ["loader", "api"])
def test_routes_timings_and_charts_have_only_the_requests(tmp_path, consumer):
    recording = traces(tmp_path, consumer)
    summary = summarise(recording)
    assert [(each.route, each.time_share) for each in summary.routes] == [("POST /", 1)]
    assert {each.service: each.duration.count for each in summary.timings}["api"] == COUNT
    assert len(finished_by(recording, None)) == len(finished_by(recording, "api")) == COUNT


def test_tables_of_a_report_do_not_call_batches_requests(recording):
    (failed_batches,) = rows_of(recording, "failures")
    assert "outermost spans" in failed_batches


def test_a_chart_of_a_consumer_has_its_batches(recording):
    assert len(finished_by(recording, "loader")) == COUNT


@pytest.mark.parametrize(
    "rule",
    [
        ThresholdRule(name="Failing", event="request.finished", window=10, threshold=1),
        AlertRule("Failing", f"sum({FAILED}) > 0"),
        RuleGroup("totals", [RecordingRule("failed", FAILED), AlertRule("Failing", "failed > 0")]),
    ],
)
def test_a_backtest_says_that_its_rules_see_the_batches(recording, rule):
    history = backtest(recording, [rule])
    assert len(history.episodes) == 1
    (note,) = history.failures
    assert "includes the work of consumers ('loader')" in note


def test_a_rule_that_selects_by_client_sees_no_batches(recording):
    rule = AlertRule("Failing", f'sum({TOTAL}{{outcome="error", client!="loader"}}) > 0')
    assert backtest(recording, [rule]).episodes.is_empty()


def test_a_backtest_of_other_rules_says_nothing_of_batches(recording):
    rules = [
        AlertRule("Always", "vector(1)"),
        ThresholdRule(name="Disk", event="disk.*", window=10, threshold=1),
    ]
    assert not any("consumers" in note for note in backtest(recording, rules).failures)


def test_heat_map_of_latency_has_only_the_requests(recording):
    assert analytics.heat_map(recording)["count"].sum() == COUNT


def test_analysis_of_another_column_counts_all_spans_and_says_so(recording):
    result = analytics.heat_map(recording, "start")
    assert about_of(result).rows.startswith("200 calls, 100 failed")


def test_anomalies_find_the_messages_of_a_stalled_consumer(tmp_path):
    recording = traces(tmp_path, stalls=True)
    for given in (recording, recording.work("messages")):
        assert lab.anomalies(given).outcome == "found"


def test_anomalies_do_not_warn_of_steady_messages(recording, recwarn):
    assert lab.anomalies(recording).frame.is_empty()
    assert not recwarn
