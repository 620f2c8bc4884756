"""Clues in logs and metrics, alone and beside traces."""

from __future__ import annotations

import json
import random
from datetime import UTC, datetime, timedelta

import polars as pl
import pytest

from foundation_lab import formats
from foundation_lab.analytics.series.counters import levels
from foundation_lab.investigation.chart import investigation
from foundation_lab.investigation.clues import Clue, is_conclusive, scores
from foundation_lab.lab import investigate
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.findings.opening import answer

PERIOD = {"start": 450, "end": 600}


def at(seconds):
    return (datetime(2026, 3, 2, 12, tzinfo=UTC) + timedelta(seconds=seconds)).isoformat()


def log(folder, more=lambda _: (), usual=("web", "cart")):
    """Write ten minutes of messages; `more` gives the further records of each second."""
    lines = []
    for second in range(600):
        records = [(service, "INFO", f"served item {second}") for service in usual]
        for service, level, message in [*records, *more(second)]:
            record = {"time": at(second), "service": service, "level": level, "message": message}
            lines.append(json.dumps(record))
    (path := folder / "app.jsonl").write_text("\n".join(lines))
    return path


def metrics(folder, name, changes, label="service", owners=("web", "cart", "stock")):
    """Write a series near 10 for each owner; `changes` has the start and level of some."""
    draw, rows = random.Random(1), [f"time,{label},{name}"]
    for second in range(0, 601, 10):
        for owner in owners:
            start, level = changes.get(owner, (0, 10))
            value = (level if second >= start else 10) + draw.uniform(-0.5, 0.5)
            rows.append(f"{at(second)},{owner},{value:.2f}")
    (path := folder / "metrics.csv").write_text("\n".join(rows))
    return path


def spans(folder, slow_from=600):
    rows = ["trace_id,span_id,parent_span_id,service,operation,start_time,duration_ms"]
    for n in range(600):
        inner = (100 if n >= slow_from else 10) + n % 3
        rows.append(f"t{n},a{n},,web,GET /,{at(n)},{inner + 5}")
        rows.append(f"t{n},b{n},a{n},cart,read,{at(n + 0.002)},{inner}")
    (path := folder / "spans.csv").write_text("\n".join(rows))
    return path


def failing(second):
    noise = [("web", "ERROR", f"no icon for item {second}")] * (second % 2)
    message = f"cannot reach https://ann:hunter@db.test/x for order {second}"
    return noise + [("cart", "ERROR", message)] * (second >= 450 and second % 3 == 0)


@pytest.mark.parametrize("period", [PERIOD, {}, {"at": 500}])
def test_new_error_names_its_service_although_another_logs_more_errors(tmp_path, period):
    found = investigate(formats.read(log(tmp_path, failing)), **period)
    assert (found.service, found.evidence, found.examined) == ("cart", "strong", ("logs",))
    assert found.start == pytest.approx(450, abs=5)
    (text,) = found.clues["text"]
    assert text.startswith('new error in cart: "cannot reach https://db.test/x for order *" (in 50')


def test_usual_errors_are_not_a_change(tmp_path):
    recording = formats.read(log(tmp_path, lambda second: failing(second)[: second % 2]))
    assert repr(investigate(recording, **PERIOD)).splitlines() == [
        "Nothing stands out in this period.",
        "Examined: logs.",
    ]
    assert investigate(recording).status == "unchanged"


def test_log_of_errors_alone_is_measured_by_time(tmp_path):
    def errors(second):
        return [("cart", "ERROR", "no stock")] * (second % 50 == 0 or second >= 450)

    found = investigate(formats.read(log(tmp_path, errors, usual=())), **PERIOD)
    assert (found.service, found.evidence) == ("cart", "strong")
    assert "150 times in 149 s instead of 9 in 450 s" in repr(found)


def test_message_that_is_not_an_error_is_weak_evidence(tmp_path):
    path = log(tmp_path, lambda second: [("cart", "INFO", "warming up")] * (second >= 450))
    found = investigate(formats.read(path), **PERIOD)
    assert (found.service, found.evidence) == ("cart", "weak")


def test_single_new_error_is_listed_without_a_period(tmp_path):
    path = log(tmp_path, lambda second: [("cart", "ERROR", "disk full")] * (second == 300))
    found = investigate(formats.read(path))
    assert found.start is None
    assert 'new error in cart: "disk full" (first at 12:05:00, 1 in all)' in repr(found)


@pytest.mark.parametrize("period", [PERIOD, {}, {"start": 480}])
def test_metric_far_outside_its_range_names_the_service_of_a_pod(tmp_path, period):
    pods = ("web-7d9f8b6c5-x2x4z", "cart-5b67c48447-mv5hb")
    path = metrics(tmp_path, "cpu_percent", {pods[1]: (450, 98)}, "pod", pods)
    found = investigate(formats.read(path), **period)
    assert (found.service, found.evidence) == ("cart", "strong")
    assert f"cpu_percent of {pods[1]} was 98" in found.clues["text"][0]
    assert found.start == period.get("start", 450)


@pytest.mark.parametrize(
    ("name", "level", "evidence"),
    [("cpu_percent", 1, None), ("success_ratio", 1, "weak"), ("widgets", 9000, "weak")],
)
def test_name_of_a_metric_gives_its_direction_and_weight(tmp_path, name, level, evidence):
    path = metrics(tmp_path, name, {"cart": (450, level)})
    assert investigate(formats.read(path), **PERIOD).evidence == evidence


def test_series_that_was_unusual_before_the_period_is_listed_but_not_blamed(tmp_path):
    path = metrics(tmp_path, "cpu_percent", {"web": (380, 900), "cart": (450, 98)})
    found = investigate(formats.read(path), **PERIOD)
    assert found.service == "cart"
    assert found.clues.filter(service="web")["strength"].to_list() == [0]
    assert "already unusual before the period" in repr(found)


def test_metrics_that_cannot_be_searched_are_not_called_unchanged(tmp_path):
    path = metrics(tmp_path, "widgets", {"cart": (450, 9000)})
    found = investigate(formats.read(spans(tmp_path), path))
    assert (found.examined, found.unexamined) == (("traces",), ("metrics",))
    assert "did not change" not in repr(found)
    assert "Not examined, for lack of suitable data: metrics." in repr(found)


def test_counter_of_errors_that_begins_in_the_period_counts_from_zero(tmp_path):
    rows = ["time,service,status,requests_total"]
    for second in range(0, 601, 10):
        rows += [f"{at(second)},{each},2xx,{20 * second}" for each in ("web", "cart")]
        rows += [f"{at(second)},cart,5xx,{3 * (second - 450)}"] * (second >= 450)
    (path := tmp_path / "metrics.csv").write_text("\n".join(rows))
    found = investigate(formats.read_series(path), **PERIOD)
    assert (found.service, found.evidence) == ("cart", "strong")
    assert found.clues["text"].to_list() == [
        "requests_total{status=5xx} of cart was 3/s instead of 0/s"
    ]


def test_counters_become_rates_and_histograms_means():
    series = {
        ("hits_total", "{}"): [0, 20, 40],
        ("replica_count", "{}"): [2, 2, 2],
        ("wait_sum", "{}"): [0, 5, 25],
        ("wait_count", "{}"): [0, 10, 20],
        ("wait_bucket", '{"le":"+Inf"}'): [0, 10, 20],
        ("size_bucket", '{"a":"b","le":"2"}'): [0, 10, 10],
        ("size_bucket", '{"a":"b","le":"10"}'): [0, 10, 20],
        ("size_bucket", '{"a":"b","le":"+Inf"}'): [0, 10, 20],
    }
    rows = [(10.0 * n, *key, float(each[n])) for n in range(3) for key, each in series.items()]
    found = levels(pl.DataFrame(rows, ["time", "metric", "labels", "value"], orient="row"))
    assert dict(found.group_by("metric").agg("value").rows()) == {
        "hits_total": [2, 2],
        "replica_count": [2, 2, 2],
        "wait_count": [1, 1],
        "wait": [0.5, 2],
        "size": [1, 6],
    }


@pytest.mark.parametrize(("slow_from", "service"), [(450, "cart"), (600, "stock")])
def test_metrics_decide_only_if_the_traces_do_not(tmp_path, slow_from, service):
    path = metrics(tmp_path, "cpu_percent", {"stock": (450, 980)})
    found = investigate(formats.read(spans(tmp_path, slow_from), path), **PERIOD)
    assert (found.service, found.evidence) == (service, "strong")
    assert found.services["service"][0] == service
    assert "cpu_percent of stock was 980" in repr(found)


def test_errors_of_a_caller_count_half_and_equal_clues_are_not_conclusive():
    clues = [
        Clue("web", "logs", 7, "a", propagates=True),
        Clue("db", "logs", 6, "b", propagates=True),
    ]
    assert scores(clues, {"web": {"db"}}) == {"db": 6, "web": 4}
    assert not is_conclusive("web", clues, {})


def test_report_and_chart_show_the_clues(tmp_path):
    path = metrics(tmp_path, "cpu_percent", {"cart": (450, 98)})
    recording = formats.read(log(tmp_path, failing), path)
    evidence = Evidence(recording)
    card = answer(evidence).card
    cause, clue = card.details[0], card.findings[0]
    assert cause.startswith("The cause is probably cart: cpu_percent of cart was 98")
    assert clue.startswith("Clue: new error in cart")
    bars = {
        each.name: max(each.lengths.tolist(), key=lambda x: x > 0)
        for each in investigation(evidence.search.found).marks
    }
    assert bars == dict(evidence.search.found.clues["source", "strength"].rows())
    assert (
        investigation(evidence.search.found).bars == "overlay"
    )  # so that labels stay beside the bars


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("one.jsonl", json.dumps({"time": at(0), "level": "ERROR", "message": "no stock"})),
        (
            "one.prom",
            'hits_total{job="web"} 1 1772452800000\nhits_total{job="web"} NaN 1772452860000',
        ),
    ],
)
def test_too_little_data_is_not_called_unchanged(tmp_path, name, text):
    (tmp_path / name).write_text(f"{text}\n")
    recording = formats.read(tmp_path / name)
    assert "cannot be searched for a period; give start and end" in repr(investigate(recording))
    assert "have too little data in this period" in repr(investigate(recording, start=0))


@pytest.mark.parametrize("label", ["PodName", "Service Name", "kubernetes_pod_name", "component"])
def test_label_of_a_service_has_many_spellings(tmp_path, label):
    path = metrics(tmp_path, "cpu_percent", {"cart": (450, 98)}, label)
    assert investigate(formats.read(path), **PERIOD).service == "cart"


@pytest.mark.parametrize(
    ("headings", "service"),
    [
        ("cart-db_cpu,cart-db_mem,cart_cpu,cart_mem", "cart-db"),
        ("cart-5b67c48447-mv5hb&cpu,a&cpu,b&cpu,c&cpu", "cart"),
        ("max_cpu,max_mem,avg_cpu,avg_mem", None),
        ("process_cpu,system_cpu,threads,files", None),
    ],
)
def test_headings_of_a_wide_table_name_services(tmp_path, headings, service):
    rows = [f"{at(each)},{98 if each >= 450 else 5},5,5,5" for each in range(0, 601, 30)]
    (path := tmp_path / "wide.csv").write_text("\n".join([f"time,{headings}", *rows]))
    found = investigate(formats.read(path), **PERIOD)
    assert (found.status, found.service) == ("changed", service)


@pytest.mark.parametrize(("level", "service"), [(98, "cart"), (5, None)])
def test_new_pod_is_compared_with_the_one_that_it_replaced(tmp_path, level, service):
    rows = ["time,pod,cpu"]
    for second in range(0, 601, 30):
        pod, value = ("7d9f8b6c5-x2x4z", 5) if second < 450 else ("5b67c48447-mv5hb", level)
        rows.append(f"{at(second)},cart-{pod},{value}")
    (path := tmp_path / "pods.csv").write_text("\n".join(rows))
    found = investigate(formats.read(path), **PERIOD)
    assert (found.service, found.examined) == (service, ("metrics",))


def test_few_usual_samples_are_weak_evidence(tmp_path):
    path = metrics(tmp_path, "cpu_percent", {"cart": (40, 98)})
    found = investigate(formats.read(path), start=40, end=600)
    assert (found.service, found.evidence) == ("cart", "weak")


def test_slight_change_of_a_metric_gives_a_candidate_but_is_not_a_change(tmp_path):
    found = investigate(
        formats.read(metrics(tmp_path, "latency_p99", {"cart": (450, 12)})), **PERIOD
    )
    assert (found.status, found.service, found.evidence) == ("unchanged", "cart", "weak")
    assert "start with cart: latency_p99 of cart reached 12" in found.sentences[1]
    beside_calls = formats.read(spans(tmp_path), tmp_path / "metrics.csv")
    assert investigate(beside_calls, **PERIOD).service is None


def test_burst_of_a_usual_error_gives_a_candidate(tmp_path):
    def errors(second):
        return [("cart", "ERROR", "no stock")] * (80 if second == 500 else second % 150 == 50)

    found = investigate(formats.read(log(tmp_path, errors)), **PERIOD)
    assert (found.status, found.service) == ("unchanged", "cart")
    assert "80 lines in 149 s instead of 3 in 450 s" in repr(found)


def test_single_new_error_ranks_above_a_new_harmless_message(tmp_path):
    def more(second):
        harmless = [("web", "INFO", "rebuilding the index")] * (second >= 450)
        return harmless + [("cart", "ERROR", "disk full")] * (second == 500)

    found = investigate(formats.read(log(tmp_path, more)), **PERIOD)
    assert (found.service, found.runner_up) == ("cart", "web")
