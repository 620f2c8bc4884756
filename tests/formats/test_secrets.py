"""Tokens and passwords reach no name, error or note."""

import json

import polars as pl
import pytest

from foundation_lab import formats
from foundation_lab.errors import InvalidFile
from foundation_lab.recording.texts.secrets import column_without_secrets, without_secrets


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("/pay?key=4711", "/pay"),
        ("/pay?4711", "/pay"),
        ("pay?debug&key=4711", "pay"),
        ("/back#access_token=4711&state=1", "/back"),
        ("/cart;JSESSIONID=4711", "/cart"),
        ("/find?q=it's&key=4711 HTTP/1.1", "/find HTTP/1.1"),
        ("line 3: '/a?key=4711'", "line 3: '/a'"),
        ('Get "http://shop/a?k=4711": EOF', 'Get "http://shop/a": EOF'),
        ("https://4711@shop/a", "https://shop/a"),
        ("redis://:4711@cache:6379/0", "redis://cache:6379/0"),
        ("amqp://ann:p@ss@queue/", "amqp://queue/"),
        ("postgres://ann:a/b?c@db/shop", "postgres://db/shop"),
        ("cut: 'GET http://ann:s3cr'", "cut: 'GET http://ann:***'"),
        ("open ann:4711@tcp(db:3306)/shop", "open tcp(db:3306)/shop"),
        ("GET /pay key=4711 443", "GET /pay *** 443"),
        ("GET\t/pay\tid=1&k=4711\t443", "GET\t/pay\t***\t443"),
        ("api_key=4711 status=200", "api_key=*** status=200"),
        ('{"Authorization": "Basic 4711", "a', '{"Authorization": "***", "a'),
        ("{'password': '47 11'}", "{'password': '***'}"),
        ("sent Bearer 4711-4711-4711 twice", "sent Bearer *** twice"),
        ("/verify/eyJhbGciOiJub25lIn0.e30.c2ln/done", "/verify/***/done"),
        ("POST /bot4711:AA-b/sendMessage", "POST /bot***/sendMessage"),
        ("/services/T01/B02/4711", "/services/T01/B02/***"),
    ],
)
def test_a_secret_is_removed(text, expected):
    assert without_secrets(text) == expected
    assert column_without_secrets(pl.Series([text])).item() == expected


@pytest.mark.parametrize(
    "text",
    [
        "SELECT * FROM users WHERE name=? AND password=? OR token=$1",
        "GET {controller=Home}/{id?}",
        "GET /users/:id?/edit",
        r"^api/(?P<id>\d+)/?$",
        "http://shop:8080/users/ann@shop.test",
        "dial http://[::1]:8080",
        "connect to http://shop:8080",
        "CartController#show",
        "invalid token: expired",
        "missing bearer token",
        "was it cut short? (set unit=ms)",
        "path=/cart status=200",
    ],
)
def test_a_text_without_secrets_is_kept(text):
    assert without_secrets(text) == text
    assert column_without_secrets(pl.Series([text])).item() == text


def test_a_column_keeps_its_order_and_its_gaps():
    texts = pl.Series(["/a?k=1", None, "/b", "/a?k=2"])
    assert column_without_secrets(texts).to_list() == ["/a", None, "/b", "/a"]


URL = "https://ann:SECRET@shop.test/pay?key=SECRET"
SPAN = {"traceId": "a" * 16, "id": "b" * 16, "timestamp": 1767225600000000, "duration": 5}
ACCESS = f'::1 - - [02/Mar/2026:12:00:01 +0000] "GET {URL} HTTP/1.1" 200 612 0.250\n'
FILES = {
    "table": f"time,duration_ms,service,url,error\n1,5,{URL},{URL},Get {URL}: EOF\n",
    "logfmt": f'time=1767225600 path="{URL}" status=500 duration=12ms\n',
    "line that was cut": ACCESS * 3 + ACCESS.partition(" HTTP")[0],
    "spans": json.dumps([SPAN | {"name": f"GET {URL}", "tags": {"error": f"no {URL}"}}]),
}


@pytest.mark.filterwarnings("ignore::foundation_lab.formats.NotAllRead")
@pytest.mark.parametrize("kind", FILES)
def test_no_format_passes_a_secret_on(tmp_path, kind):
    (path := tmp_path / "shop.txt").write_text(FILES[kind])
    recording = formats.read(path)
    names = recording.calls.select("service", "client", "operation", "error").rows()
    assert "/pay" in str(names)
    assert "SECRET" not in f"{names} {recording.facts}"


def test_a_refusal_quotes_no_secret(tmp_path):
    (path := tmp_path / "shop.txt").write_text(f"{URL}\n")
    with pytest.raises(InvalidFile, match=r"begins with 'https://shop\.test/pay'"):
        formats.read(path)


def test_headings_of_metrics_lose_their_secrets_and_stay_distinct():
    rows = pl.DataFrame({"time": [0], "/a?key=SECRET1": [1], "/a?key=SECRET2": [2]})
    samples = formats.read(rows).frame("metric.sample")
    assert "SECRET" not in str(samples.rows())
    assert samples["labels"].n_unique() == 2


def test_query_string_may_be_percent_encoded():
    assert without_secrets("GET /go/pay%3Fkey%3D4711%26a%3D1 x") == "GET /go/pay x"
    assert without_secrets("GET /wiki/Why%3F") == "GET /wiki/Why%3F"


@pytest.mark.parametrize(
    "text",
    [
        "cannot reach postgres://shop:{}@db/shop",
        "login with password={} failed",
        "login with password: {} failed",
        "ALTER USER ann PASSWORD '{}'",
        "Authorization: Bearer {}",
        "the key ghp_{} was refused",
        "the path /v1/key%3Dsk-{}/items was refused",
        "the path /v1%2Fghp_{} was refused",
        "the path /v1/npm_{}/items was refused",
        "the path /v1/ya29.{}/items was refused",
    ],
)
def test_messages_and_attributes_lose_their_secrets(tmp_path, text):
    secret = "a1B" * 9
    quoting = text.format(secret)
    lines = {
        "app.log": f"2026-03-02 12:00:00,000 ERROR shop: {quoting}",
        "calls.json": json.dumps({"time": 1_772_452_800, "duration_ms": 5, "detail": quoting}),
    }
    for name, line in lines.items():
        (tmp_path / name).write_text(line + "\n", encoding="utf-8")
    run = formats.read(tmp_path)
    kept = [run.frame("log.record")["message"].item(), run.with_attributes()["detail"].item()]
    assert all(text.split()[0] in each and secret not in each for each in kept)
