"""Credentials, retries, limits and the cache of requests to a server."""

import gzip
import os
import shutil
import ssl
import subprocess
from pathlib import Path

import pytest

from foundation_lab import formats
from foundation_lab.errors import InvalidFile
from foundation_lab.formats.servers import cache, connection
from foundation_lab.formats.servers.connection import RequestFailed, ServerApi, TooMuch
from foundation_lab.formats.servers.period import QueryPeriod, now
from tests.formats.servers.programs import free_addresses, front

TOKEN = "s3cret-t0ken"


@pytest.fixture
def pauses(monkeypatch):
    taken = []
    monkeypatch.setattr(connection, "sleep", taken.append)
    return taken


def get(url, **options):
    with ServerApi(url) as server:
        return server.get("api/x", int, **options)


@pytest.mark.parametrize(
    "form", ["http://me:{}@{}", "http://me:a/{}@{}", "http://{1}/?key={0}", "http://{1}:{0}"]
)
@pytest.mark.parametrize("kind", [str, Path])
def test_url_with_a_secret_is_refused_without_repeating_it(form, kind):
    with front(lambda _: (200, b"1")) as (url, requests), pytest.raises(InvalidFile) as caught:
        formats.read(kind(form.format(TOKEN, url.removeprefix("http://"))), last="1h")
    assert TOKEN not in str(caught.value)
    assert not requests


def test_headers_reach_the_server_below_its_path_and_not_its_error(monkeypatch):
    monkeypatch.setenv(connection.HEADERS, f"Authorization=Bearer%20{TOKEN}, X-Scope-OrgID=a%2Cb")
    with (
        front(lambda _: (500, f"bad token {TOKEN}".encode())) as (url, requests),
        pytest.raises(RequestFailed, match=r"HTTP 500: bad token \*\*\*$"),
    ):
        get(f"{url}/prometheus/")
    (request,) = requests
    assert request.path == "/prometheus/api/x"
    assert request.headers["Authorization"] == f"Bearer {TOKEN}"
    assert request.headers["X-Scope-OrgID"] == "a,b"


def test_short_credential_that_the_server_repeats_reaches_no_error_and_no_log(monkeypatch, caplog):
    caplog.set_level("DEBUG")
    monkeypatch.setenv(connection.HEADERS, "X-Api-Key=x7Qp2, X-Scope-OrgID=7")
    with (
        front(lambda _: (400, b"x7Qp2 is not of 7", {"X-Key": "x7Qp2"})) as (url, _),
        pytest.raises(RequestFailed, match=r"\*\*\* is not of 7"),
    ):
        get(url)
    assert "x7Qp2" not in caplog.text


@pytest.mark.parametrize(
    "given", [f"Authorization: Bearer {TOKEN}", f"A={TOKEN}%0Ax", f"A=é{TOKEN}"]
)
def test_invalid_headers_are_refused_without_repeating_them(monkeypatch, given):
    monkeypatch.setenv(connection.HEADERS, given)
    with front(lambda _: (200, b"1")) as (url, _), pytest.raises(InvalidFile) as caught:
        get(url)
    assert TOKEN not in str(caught.value)


def test_neither_a_redirect_nor_a_proxy_gets_a_request(monkeypatch):
    with front(lambda _: (200, b"1")) as (other, leaked):
        monkeypatch.setenv("http_proxy", other)
        monkeypatch.setenv("no_proxy", "")
        with (
            front(lambda _: (302, b"", {"Location": other})) as (url, _),
            pytest.raises(RequestFailed, match="redirects are not followed"),
        ):
            get(url)
    assert not leaked


def test_missing_credentials_are_named():
    with (
        front(lambda _: (401, b"")) as (url, _),
        pytest.raises(RequestFailed, match=r"HTTP 401. Set credentials in FOUNDATION_LAB_HEADERS"),
    ):
        formats.read(url, last="1h")


def test_other_server_is_refused():
    with (
        front(lambda _: (200, b"<html>")) as (url, _),
        pytest.raises(RequestFailed, match="neither the Prometheus API nor the Jaeger API"),
    ):
        formats.read(url, last="1h")


def test_busy_server_is_asked_again_when_it_wants(pauses):
    answers = iter([(429, b"", {"Retry-After": 7}), (503, b""), (200, b"5")])
    with front(lambda _: next(answers)) as (url, _):
        assert get(url) == 5
    assert pauses == [7, 1]


def test_date_in_retry_after_is_obeyed_up_to_a_minute(pauses):
    later = {"Retry-After": "Fri, 01 Jan 2100 00:00:00 GMT"}
    answers = iter([(429, b"", later), (200, b"5")])
    with front(lambda _: next(answers)) as (url, _):
        assert get(url) == 5
    assert pauses == [60]


def test_attempts_end(pauses):
    with front(lambda _: (502, b"")) as (url, requests), pytest.raises(RequestFailed, match="502"):
        get(url)
    assert (len(requests), len(pauses)) == (5, 4)


def test_closed_port_fails_at_once(pauses):
    with pytest.raises(RequestFailed, match="cannot connect"):
        get(f"http://{free_addresses(1)[0]}")
    assert not pauses


@pytest.mark.server
@pytest.mark.skipif(not shutil.which("openssl"), reason="needs openssl")
def test_errors_of_certificates_name_a_remedy_that_works(tmp_path, monkeypatch):
    key, certificate = tmp_path / "key.pem", tmp_path / "certificate.pem"
    command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test"
    files = ["-addext", "subjectAltName=DNS:localhost", "-keyout", key, "-out", certificate]
    subprocess.run([*command.split(), *files], check=True, capture_output=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificate, key)
    monkeypatch.setenv("no_proxy", "*")
    with front(lambda _: (200, b"1"), tls) as (url, _):
        with pytest.raises(RequestFailed, match="set SSL_CERT_FILE"):
            get(url)
        monkeypatch.setenv("SSL_CERT_FILE", str(certificate))
        with pytest.raises(RequestFailed, match="matches the server's certificate"):
            get(url)
        assert get(url.replace("127.0.0.1", "localhost")) == 1


@pytest.mark.parametrize("name", ["missing.pem", "empty.pem"])
def test_unusable_file_of_certificates_is_named(tmp_path, monkeypatch, name):
    (tmp_path / "empty.pem").touch()
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / name))
    with pytest.raises(InvalidFile, match=f"SSL_CERT_FILE=.*{name}: .*PEM"):
        get(f"https://{free_addresses(1)[0]}")


def test_limit_applies_to_the_unpacked_answer(monkeypatch):
    monkeypatch.setattr(connection, "LARGEST_ANSWER", 1000)
    packed = 200, gzip.compress(b" " * 1000 + b"1"), {"Content-Encoding": "gzip"}
    with front(lambda _: packed) as (url, _), pytest.raises(TooMuch, match="1,000 bytes"):
        get(url)


def test_only_settled_answers_are_kept_and_only_for_the_same_headers(monkeypatch, tmp_path):
    numbers, old = iter(range(9)), now() - 3600
    with front(lambda _: (200, b"%d" % next(numbers))) as (url, _):
        assert [get(url, newest=time) for time in (old, old, now(), now())] == [0, 0, 1, 2]
        monkeypatch.setenv(connection.HEADERS, f"Authorization={TOKEN}")
        assert [get(url, newest=old), get(url, newest=old)] == [3, 3]
        for file in (tmp_path / "cache").iterdir():
            assert file.read_text() in ("0", "3")
            file.write_text("{")
        assert get(url, newest=old) == 4
        monkeypatch.setenv(cache.CACHE, "off")
        assert get(url, newest=old) == 5


def test_cache_removes_its_old_answers_and_nothing_else(tmp_path):
    kept = cache.AnswerCache()
    kept.put("old", b"1")
    (tmp_path / "cache" / "mine").touch()
    for file in (tmp_path / "cache").iterdir():
        os.utime(file, (0, 0))
    kept.put("new", b"2")
    kept.prune()
    assert (kept.get("old", int), kept.get("new", int)) == (None, 2)
    assert (tmp_path / "cache" / "mine").exists()


def test_period_has_a_length_or_a_start():
    noon = 1_772_452_800_000
    assert QueryPeriod.of("1h", None, "2026-03-02T13:00") == (noon, noon + 3_600_000)
    assert QueryPeriod.of(None, "2026-03-02T13:00+01:00", "2026-03-02T12:01") == (
        noon,
        noon + 60_000,
    )
    assert QueryPeriod.of("1h", None, "2200-01-01").end <= now() * 1000


@pytest.mark.parametrize(
    ("last", "start"),
    [
        (None, None),
        ("1h", "2026-03-02"),
        (0, None),
        ("soon", None),
        (None, 5),
        (None, "2200-01-01"),
    ],
)
def test_other_periods_are_refused(last, start):
    with pytest.raises(InvalidFile):
        QueryPeriod.of(last, start, None)
