"""Pages show known labels and `keep_fields`; made-up secrets in all other places stay out."""

import io
import json
import re
import zipfile

import pytest

from foundation_lab import formats, lab
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.texts.redaction import is_label, shown_error, shown_operation
from foundation_lab.reporting import charts, export, views, write_report
from foundation_lab.reporting.run_report.source import unquoted

START = 1_767_225_600
MARK = "qqz"
"""A part of every secret."""

KEYS = [
    *("db.query.parameter.0", "db.query.parameter.region", "db.statement", "db.query.text"),
    *("http.request.header.ocp-apim-subscription-key", "http.request.header.x-version"),
    *("http.response.header.location", "rpc.grpc.request.metadata.tenant", "baggage.plan"),
    *("app.storage", "user.id", "enduser.id", "user.name", "customer", "patient.name"),
    *("blood.type", "oauth.state", "verification.code", "process.command_line", "url.fragment"),
    *("messaging.kafka.message.key", "graphql.document", "aws.s3.key", "pin", "Kennwort"),
    *("name", "code", "state", "device.id", "client_id", "marital.status"),
    *("feature_flag.context.id", "process.environment"),
]
ERRORS = [
    'password authentication failed for user "qqzann"',
    "duplicate key: Key (login)=(qqzbob) already exists",
    "no mailbox for qqz.eve@shop.test",
    "login failed, AccountKey=qqzkey;",
    "invalid key sk_live_qqz4eC39",
    "Access denied for 'qqzcarl'",
]
OPERATIONS = [
    "ALTER USER shop WITH PASSWORD 'qqzpassword'",
    "GET /users/qqzdora@shop.test",
    "POST /hooks/qqzA1b2C3d4E5",
    "GET /reset/qqzplain",
]


def pairs(attributes):
    return [{"key": key, "value": {"stringValue": value}} for key, value in attributes.items()]


def traces(path, *, slow_from):
    """Write 1,200 requests; from one on, each third is slow or fails. Only these have secrets."""
    spans = []
    for n in range(1200):
        is_marked = n % 3 == 0
        is_bad = is_marked and slow_from <= n < slow_from + 400
        start = (START * 1000 + n * 200) * 10**6
        attributes = {key: f"{MARK}-{key}" if is_marked else "other" for key in KEYS}
        attributes["k8s.pod.name"] = f"pod-{n % 2}"
        operation = OPERATIONS[n % 4]
        stated = {"http.route": "/reset/{token}"} if "reset" in operation else {}
        for number, name, own in ((1, "GET /", attributes), (2, operation, stated)):
            span = {
                "traceId": f"{n + 1:032x}",
                "spanId": f"{2 * n + number:016x}",
                "parentSpanId": f"{2 * n + 1:016x}" * (number - 1),
                "name": name,
                "kind": 1 + number,
                "startTimeUnixNano": start,
                "endTimeUnixNano": start + (20 + n % 7 + 400 * is_bad) * 10**6,
                "attributes": pairs(own),
            }
            if is_bad and n % 2:
                span["status"] = {"code": 2, "message": ERRORS[n // 6 % len(ERRORS)]}
            spans.append(span)
    part = {
        "resource": {"attributes": pairs({"service.name": "shop"})},
        "scopeSpans": [{"spans": spans}],
    }
    path.write_text(json.dumps({"resourceSpans": [part]}) + "\n")
    return path


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return tmp_path_factory.mktemp("private")


@pytest.fixture(scope="module")
def incident(folder):
    return formats.read(traces(folder / "after.jsonl", slow_from=800))


def text_of(path):
    content = path.read_bytes()
    if path.suffix != ".xlsx":
        return content.decode()
    with zipfile.ZipFile(io.BytesIO(content)) as archive:
        return b"".join(map(archive.read, archive.namelist())).decode()


def leaks(text):
    return {text[max(each.start() - 40, 0) : each.end() + 30] for each in re.finditer(MARK, text)}


def test_report_of_traces_has_labels_and_no_secrets(incident, tmp_path):
    page = text_of(write_report(incident, tmp_path / "r.html"))
    assert leaks(page) == set()
    for shown in ("pod-1", "= ***", "password authentication failed for user ***", "keep_fields"):
        assert shown in page


def test_workbooks_views_figures_and_cells_have_no_secrets(incident, tmp_path):
    failed = incident.calls.filter(outcome="error")["correlation_id"].unique().sort().head(4)
    texts = [
        text_of(write_report(incident, tmp_path / "r.xlsx")),
        text_of(export(incident, tmp_path / "export", "xlsx") / "summary.xlsx"),
        views.explore(incident).page(),
        views.playback(incident).page(),
        incident._repr_html_(),
        lab.investigate(incident)._repr_html_(),
        *(charts.waterfall(incident, each).to_json() for each in failed),
    ]
    assert leaks("".join(texts)) == set()
    assert "ALTER USER" in texts[2]


def test_comparison_names_the_field_and_hides_its_value_unless_it_was_asked_for(incident, folder):
    before = formats.read(traces(folder / "before.jsonl", slow_from=1200))
    after = formats.read(traces(folder / "all.jsonl", slow_from=0)).between(0, 79)
    changes = lab.compare(before, after)
    assert MARK in changes.findings[0].slice
    assert leaks(str(changes) + changes.headline + changes._repr_html_()) == set()
    pages = [text_of(write_report(changes, folder / name)) for name in ("c.html", "c.xlsx")]
    assert leaks("".join([*pages, charts.plot(changes).to_json()])) == set()
    assert all("may be private" in each for each in pages)
    asked = lab.compare(before, after, by="customer")
    assert "qqz-customer" in str(asked)
    assert "customer = qqz-customer" in text_of(write_report(asked, folder / "c.html"))


def test_keep_fields_shows_a_field_also_after_saving(folder, tmp_path):
    kept = formats.read(traces(folder / "kept.jsonl", slow_from=800), keep_fields="cust*")
    kept.save(tmp_path / "run")
    page = views.explore(Recording.load(tmp_path / "run")).page()
    assert "qqz-customer" in page
    assert leaks(page.replace("qqz-customer", "")) == set()


def test_report_of_a_log_hides_fields_and_damaged_lines(tmp_path):
    lines = [
        json.dumps(
            {
                "time": START + n,
                "duration_ms": 20,
                "status": 200,
                "path": "/",
                "region": f"r{n % 2}",
                "holder": f"{MARK}{n % 2}",
            }
        )
        for n in range(200)
    ]
    lines[50] = '{"holder": "qqzcut", "time": '
    lines[60] = lines[60].replace('"duration_ms": 20', '"duration_ms": "qqzvalue"')
    lines[70] = "the passphrase is qqzwords"
    (tmp_path / "app.jsonl").write_text("\n".join(lines))
    with pytest.warns(formats.NotAllRead):
        recording = formats.read(tmp_path / "app.jsonl")
    page = text_of(write_report(recording, tmp_path / "r.html"))
    assert leaks(page) == set()
    assert "line 71: expected a JSON object, got ***" in page
    assert "r1" in page


@pytest.mark.parametrize("entry", ["qqzwords", "qqz" * 50, ["soon", "qqzwords"]])
def test_report_hides_a_malformed_entry_of_loki(tmp_path, entry):
    values = [[str(START * 10**9), "started"], entry]
    (tmp_path / "push.json").write_text(json.dumps({"streams": [{"stream": {}, "values": values}]}))
    with pytest.warns(formats.NotAllRead, match=MARK):
        recording = formats.read(tmp_path / "push.json")
    page = text_of(write_report(recording, tmp_path / "r.html"))
    assert "entry 2" in page
    assert leaks(page) == set()


@pytest.mark.parametrize(
    "reason",
    [
        "no JSON object: {}",  # as saved by version 0.8.0
        "expected a JSON object, got {}",
        "{} is not a pair of a time in seconds and a value",  # as saved by version 0.8.0
        "the server's response may be incomplete: {}",
    ],
)
def test_quotations_are_hidden_whatever_the_wording_around_them(reason):
    assert unquoted(reason.format(repr("ann's qqzwords"))) == reason.format("***")


def test_labels_of_metrics_are_numbered_unless_they_are_known_or_kept(tmp_path):
    lines = [
        f'errors{{pod="db-{k}",login="{MARK}{k}"}} {100 * (n > 80 and k) + n % 3} '
        f"{(START + 15 * n) * 1000}"
        for k in (0, 1)
        for n in range(120)
    ]
    (tmp_path / "metrics.prom").write_text("# TYPE errors gauge\n" + "\n".join(lines) + "\n")
    page = text_of(write_report(formats.read(tmp_path / "metrics.prom"), tmp_path / "r.html"))
    assert leaks(page) == set()
    assert "login=***2, pod=db-1" in page
    assert "errors{login=***}" in page
    kept = formats.read(tmp_path / "metrics.prom", keep_fields="login")
    assert "no further field" not in str(kept.facts.notes)
    assert "login=qqz1" in text_of(write_report(kept, tmp_path / "r.html"))


def test_usual_labels_are_known():
    usual = """service.version k8s.pod.name cloud.availability_zone deployment.environment.name
        host.name http.request.method http.response.status_code server.address db.system.name
        db.namespace rpc.method messaging.destination.name gen_ai.request.model user_agent.original
        http_user_agent upstream_addr upstream_cache_status feature_flag.result.variant X-Cache
        appVersion build_id instance job le mountpoint"""
    assert [each for each in usual.split() if not is_label(each)] == []


@pytest.mark.parametrize(
    "text",
    [
        *("HTTP 503", "ORA-00942: table or view does not exist", "io.netty.Http2StreamError"),
        *("can't connect, timeout after 30000ms", "rpc error: code = Unavailable", "status=503"),
    ],
)
def test_errors_without_values_stay_whole(text):
    assert shown_error(text) == text


@pytest.mark.parametrize(
    "text",
    [
        *("Authorization: Bearer qqzab", "Authorization: Basic qqzab", "wrong login qqzabcde=="),
        *("token `qqzab` expired", "rejected, password = qqzab"),
    ],
)
def test_errors_lose_short_credentials(text):
    assert MARK not in shown_error(text)


@pytest.mark.parametrize("text", ["AUTH ann qqz", 'find {"pin": "qqz"}', 'WHERE name = "qqz"'])
def test_operations_lose_logins_and_values_in_double_quotes(text):
    assert MARK not in shown_operation(text)


def test_usual_operations_stay_whole():
    usual = [
        'ON "a"."id" = "b"."id"',
        "GET /v1/k8s/x86_64/{id}",
        "S3.ListObjectsV2",
        'SELECT "users"."id"',
        "oauth2/token",
    ]
    assert [shown_operation(each) for each in usual] == usual
