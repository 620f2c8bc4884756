"""A captured exception loses its passwords, and not a byte more."""

import json
import logging
from contextlib import suppress

import pytest

from foundation_lab import Simulation, lab, telemetry
from foundation_lab.telemetry.masking import shown_text


def recorded(text):
    sim = Simulation()
    with suppress(OSError), sim.telemetry.span("query"):
        raise OSError(text)
    return sim.recording.frame("query.exception")["error"].item()


@pytest.mark.parametrize(
    "text",
    [
        "postgres://shop:{}@db.test:5432/shop?ssl=on",
        "'redis://:{}@cache', then amqp://guest:{}@[::1]/",
        "mysql+pymysql://ann@corp.test:{}@db/shop (ask ops@corp.test)",
        "shop:{}@tcp(db:3306)/shop",
        "shop:{}@unix(/run/db)/shop",
        "jdbc:sqlserver://db;user=ann;Password={};ssl=on",
        "host=db password={} port=5432",
        "https://api.test/pay?page=2&access_token={}&sort=id",
    ],
)
@pytest.mark.parametrize("password", ["s3cret", "4711", "a@b", "a/b?c", "1a:b", "p%40ss"])
def test_password_is_masked(text, password):
    assert recorded(text.replace("{}", password)) == text.replace("{}", "***")


@pytest.mark.parametrize("password", ["/Zq1", "12/Zq15"])
def test_password_that_looks_like_a_path_is_masked(password):
    assert recorded(f"postgres://shop:{password}@db/shop") == "postgres://shop:***@db/shop"


def test_token_in_place_of_the_user_is_masked():
    assert recorded(f"https://{'k3y_' * 6}@code.test/shop") == "https://***@code.test/shop"


@pytest.mark.parametrize("password", ["'a b'", '"a;b"', "{a;b}"])
def test_quoted_password_is_masked(password):
    assert recorded(f"pwd={password};ssl=on") == "pwd=***;ssl=on"


@pytest.mark.parametrize(
    "text",
    [
        "https://shop.test:8080/users/@ann?page=2&mail=ann@corp.test#top",
        "http://shop.test:8080?mail=ann@corp.test",
        "ssh://git@code.test:22/shop and mailto:ann@corp.test",
        "invalid port in http://shop.test:abc",
        "http://db:5432 is down, tell ops@corp.test",
        "stale fencing token=7, has_password=False",
        "postgres://shop:@db.test",
    ],
)
def test_text_without_a_password_is_unchanged(text):
    assert recorded(text) == text


def test_exception_in_a_field_or_a_log_message_loses_its_password():
    sim, log = Simulation(), logging.Logger("shop")  # noqa: LOG001  (it must not outlive the test)
    log.addHandler(telemetry.LogEvents())
    error = OSError("no route to db://ann:s3cret@db.test")
    sim.call_in(1, lambda: telemetry.emit("login.failed", reason=error))
    sim.call_in(2, lambda: log.error("%s", error))
    sim.run()
    texts = (
        sim.recording.frame("login.failed")["reason"],
        sim.recording.frame("log.record")["message"],
    )
    assert [each.item().strip('"') for each in texts] == ["no route to db://ann:***@db.test"] * 2


def test_attribute_of_an_opentelemetry_span_loses_its_password():
    provider = pytest.importorskip("opentelemetry.sdk.trace").TracerProvider(shutdown_on_exit=False)
    provider.add_span_processor(telemetry.SpanEvents())
    sim, attributes = Simulation(), {"url.full": "db://ann:s3cret@db.test", "rows": 7}
    sim.call_in(1, lambda: provider.get_tracer("shop").start_span("q", attributes=attributes).end())
    sim.run()
    stored = json.loads(sim.recording.frame("otel.span")["attributes"].item())
    assert stored == {"url.full": "db://ann:***@db.test", "rows": 7}


@pytest.mark.parametrize(
    "text",
    [
        "PassWord=4711",
        "{'AUTH-KEY': '4711'}",
        '{"privateToken": "4711"}',
        '{"Pwd": 4711}',
        "/cart?X-Signature=4711",
        "/cart?a=1&SESSION_ID=4711",
        "pa\N{LATIN SMALL LETTER LONG S}sword=4711",
        "ap\N{LATIN CAPITAL LETTER I WITH DOT ABOVE}_key: '4711'",
        "ap\N{LATIN SMALL LETTER DOTLESS I}_\N{KELVIN SIGN}ey: '4711'",
        "x='1' Bearer 471147114711",
        "x='1' at redis://ann:4711@cache",
    ],
)
def test_secret_is_masked_in_any_case_and_without_a_name(text):
    assert "4711" not in shown_text(text)


def test_exception_of_a_span_loses_the_secret_arguments_of_its_model():
    def shop(seed=1, password="s3cret"):
        sim = Simulation(seed)
        with suppress(OSError), sim.telemetry.span("query"):
            raise OSError(f"{password} was refused")
        return sim

    assert lab.run(shop, until=1).frame("query.exception")["error"].item() == "*** was refused"
    assert recorded("s3cret was refused") == "s3cret was refused"  # only while that model runs


def test_shown_text_loses_keys_of_a_known_format():
    assert shown_text(f"sk-proj-{'a1B' * 9} was refused") == "*** was refused"
    assert shown_text("xai-recommendations-service") == "xai-recommendations-service"
