"""The checks and the gRPC calls of k6. The points have the form that k6 1.2 writes."""

import json

import polars as pl
import pytest

from foundation_lab import Recording, formats, lab
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.findings.opening import answer

pytestmark = pytest.mark.filterwarnings("ignore:The gate passed")

TAGS = ("check", "expected_response", "method", "name", "status")


def request(second):
    tags = {
        "expected_response": "true",
        "method": "GET",
        "name": "http://shop/cart",
        "status": "200",
    }
    return "http_req_duration", second, 20, tags


def checked(failures):
    """Return ten requests, each with a check a moment later."""
    checks = [("checks", n + 1, int(n >= failures), {"check": "has items"}) for n in range(10)]
    return [*map(request, range(10)), *checks]


def as_json(points):
    for metric in dict.fromkeys(metric for metric, *_ in points):
        yield {"type": "Metric", "data": {"name": metric, "type": "rate"}, "metric": metric}
    for metric, second, value, tags in points:
        data = {"time": f"2026-03-02T12:00:{second:02}Z", "value": value}
        yield {
            "metric": metric,
            "type": "Point",
            "data": data | {"tags": {"scenario": "buy"} | tags},
        }


@pytest.fixture(params=["json", "csv"])
def read(request, tmp_path):
    def read(points, **options):
        path = tmp_path / f"results.{request.param}"
        if request.param == "json":
            path.write_text("\n".join(map(json.dumps, as_json(points))), encoding="utf-8")
        else:
            rows = [
                {"metric_name": metric, "timestamp": 1_772_452_800 + second, "scenario": "buy"}
                | {"metric_value": f"{value:.6f}", **{tag: tags.get(tag) for tag in TAGS}}
                for metric, second, value, tags in points
            ]
            pl.DataFrame(rows).write_csv(path)
        return formats.read(path, **options)

    return read


@pytest.mark.parametrize("failures", [0, 4, 10])
@pytest.mark.parametrize("workers", [None, 0])
def test_checks_are_a_stream_without_latency(read, failures, workers, tmp_path):
    recording = Recording.load(read(checked(failures), workers=workers).save(tmp_path / "saved"))
    streams = lab.percentiles(recording).frame.sort("stream")
    assert streams["stream", "count", "error_rate"].rows() == [
        ("buy", 10, 0),
        ("checks", 10, failures / 10),
    ]
    assert streams["p50"].to_list() == [pytest.approx(0.02), None]
    assert recording.work("checks")["check"].to_list() == ["has items"] * 10


def test_checks_change_no_figure_of_the_requests(read):
    def figures(points):
        limits = {"count": 100, "throughput": 100, "p99": 1}
        return lab.gate(read(points), at_most=limits).frame["value"].to_list()

    assert figures(checked(4)) == figures([*map(request, range(10))])


@pytest.mark.parametrize(
    ("limits", "is_met"),
    [
        ({"at_most": {"error_rate": "30%"}}, False),
        ({"at_most": {"error_rate": "40%"}}, True),
        ({"at_most": {"failed": 3}}, False),
        ({"at_least": {"success": 0.7}}, False),
        ({"at_most": {"buy.error_rate": 0}}, True),
        ({"at_most": {"error_rate": 0}, "at_least": {"checks.success": 0.5}}, True),
    ],
)
def test_limit_on_errors_covers_the_checks_unless_they_have_their_own(read, limits, is_met):
    recording = read(checked(4))
    assert bool(lab.gate(recording, **limits)) is is_met
    assert bool(lab.gate(recording.with_objectives(**limits))) is is_met


def test_checks_that_all_hold_pass_a_gate(read):
    assert lab.gate(read(checked(0)), at_most={"error_rate": 0})


@pytest.mark.parametrize(
    ("stream", "points"),
    [
        (
            "ws_handshakes",
            [("ws_connecting", 1, 3, tags) for tags in ({"status": "101"}, {}, {"status": "403"})],
        ),
        ("browser_requests", [("browser_http_req_failed", 1, value, {}) for value in (0, 1, 1)]),
    ],
)
def test_failures_of_other_protocols_count(read, stream, points):
    recording = read([request(0), request(2), *points])
    assert sorted(recording.work(stream)["outcome"]) == ["error", "error", "ok"]
    assert not lab.gate(recording, at_most={"error_rate": "1%"})


def test_calls_of_grpc_have_its_codes(read):
    tags = {"method": "Get", "name": "/shop.Cart/Get"}
    calls = [("grpc_req_duration", n, 5, tags | {"status": str(n)}) for n in (0, 2, 4, 5, 14)]
    no_response = request(20)[3] | {"status": "0", "expected_response": "false"}
    recording = read([*calls, ("http_req_duration", 20, 0, no_response)])
    outcomes = ["ok", "error", "timeout", "error", "rejected", "error"]
    assert recording.calls["outcome"].to_list() == outcomes


@pytest.mark.parametrize("failures", [0, 4])
def test_report_opens_with_the_failed_checks(read, failures):
    recording = read(checked(failures))
    assert answer(Evidence(recording)).is_trouble is bool(failures)
