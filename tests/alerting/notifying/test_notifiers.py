import logging
import threading
from collections.abc import Iterator
from math import inf, nan
from typing import Any

import httpx
import pytest

from foundation_lab.alerting import (
    AlertmanagerWebhookNotifier,
    InMemoryNotifier,
    Notification,
    Notifier,
    PagerDutyNotifier,
    PatternRule,
    Secret,
    SlackNotifier,
    WebhookNotifier,
    watch,
)
from foundation_lab.alerting.notifying import http_notifier
from foundation_lab.recording.manifest.schema import SentNotification
from foundation_lab.recording.recording import Recording
from foundation_lab.reporting import summarise
from tests.alerting.driving import BREAKER, closed, opened, playing
from tests.alerting.notifying.web_server import Server

FIRING = Notification("firing", "open/db#1", "open", "db", "warning", "It is open", 1.0, 2.5)


@pytest.fixture
def server(monkeypatch: pytest.MonkeyPatch) -> Iterator[Server]:
    monkeypatch.setenv("NO_PROXY", "127.0.0.1")
    found = Server()
    yield found
    found.close()


@pytest.fixture(autouse=True)
def waits(monkeypatch: pytest.MonkeyPatch) -> list[float]:
    """Record the waits between attempts instead of waiting."""
    found: list[float] = []
    monkeypatch.setattr(http_notifier, "wait_for", found.append)
    return found


def recorded(notifier: Notifier) -> Recording:
    """Return the recording of a run (seed 1) in which a breaker opens and closes."""
    sim = playing([(1, opened()), (2, closed())])
    rule = PatternRule(
        name="open",
        event=BREAKER,
        by="service_id",
        where={"to": "open"},
        resolve_where={"to": "closed"},
    )
    alerts = watch(sim, [rule], notifiers=[notifier])
    sim.run()
    alerts.finish()
    return sim.recording


def test_webhook_posts_notifications_as_json_after_the_run(server: Server) -> None:
    hook = WebhookNotifier(server.url, headers={"X-Token": "secret"})
    recorded(hook)
    assert [(token, body["state"]) for token, body in server.received] == [
        ("secret", "firing"),
        ("secret", "resolved"),
    ]
    assert server.received[0][1] == {
        "version": 1,
        "state": "firing",
        "alert_id": "open/db#1",
        "rule": "open",
        "key": "db",
        "severity": "warning",
        "description": "",
        "value": 1.0,
        "time": 1.0,
        "level": 0,
        "reminder": 0,
        "labels": {"alertname": "open", "service_id": "db", "severity": "warning"},
    }
    assert [(posted.status, posted.delivered) for posted in hook.results] == [(200, True)] * 2


def test_digest_does_not_depend_on_the_server(server: Server) -> None:
    well = WebhookNotifier(server.url)
    digest = recorded(well).digest
    server.status = 500
    failing = WebhookNotifier(server.url)
    assert recorded(failing).digest == digest
    server.close()
    down = WebhookNotifier(server.url, timeout=2, patience=1)
    assert recorded(down).digest == digest
    results = [[posted.delivered for posted in hook.results] for hook in (well, failing, down)]
    assert results == [[True, True], [False, False], [False, False]]


def test_notified_event_means_that_the_notifier_accepted(server: Server) -> None:
    server.status = 400
    hook = WebhookNotifier(server.url)
    recording = recorded(hook)
    assert recording.frame("alert.notified")["delivered"].to_list() == [True, True]
    assert not any(posted.delivered for posted in hook.results)


def test_recording_tells_what_was_delivered(server: Server) -> None:
    server.next = [(400, {}, "invalid_payload")]
    recording = recorded(WebhookNotifier(server.url))
    assert recording.facts.sent == (
        SentNotification(
            "webhook", "firing", ("open/db#1",), 1, 1, "HTTP status 400: invalid_payload"
        ),
        SentNotification("webhook", "resolved", ("open/db#1",), 2, 1),
    )
    summary = summarise(recording)
    assert [(alert.notified, alert.undelivered) for alert in summary.alerts] == [(1, 1)]
    (notifier,) = summary.notifiers
    assert (notifier.delivered, notifier.undelivered) == (1, 1)
    assert notifier.error == "HTTP status 400: invalid_payload"


@pytest.mark.parametrize(
    ("response", "reason"),
    [
        (
            '{"message": "Bad event", "errors": ["no source", 7, "KEY7"]}',
            ": Bad event; no source; ***",
        ),
        ("Unknown key\x1b[0m\n", ": Unknown key [0m"),
        ("x" * 297 + " KEY7 and more", ": " + "x" * 297 + " **"),
        ("<html>Bad Request</html>", ""),
        ("[]", ""),
    ],
    ids=["object", "sentence", "long", "page", "list"],
)
def test_refusal_by_pagerduty_has_its_reason(server: Server, response: str, reason: str) -> None:
    server.next = [(400, {}, response)]
    pager = PagerDutyNotifier("KEY7", url=server.url)
    pager.notify(FIRING)
    pager.flush()
    assert [posted.error for posted in pager.results] == [f"HTTP status 400{reason}"]


def test_refused_notification_is_not_repeated(server: Server, waits: list[float]) -> None:
    server.status = 404
    hook = WebhookNotifier(server.url)
    hook.notify(FIRING)
    hook.flush()
    assert [(posted.error, posted.attempts) for posted in hook.results] == [("HTTP status 404", 1)]
    assert waits == []


def test_notification_is_repeated_after_failures_of_the_server(
    server: Server, waits: list[float]
) -> None:
    server.next = [(503, {}, ""), (500, {}, ""), (502, {}, "")]
    hook = WebhookNotifier(server.url)
    for number in range(6):
        hook.notify(FIRING._replace(reminder=number))
    hook.flush()
    assert [posted.attempts for posted in hook.results] == [4, 1, 1, 1, 1, 1]
    assert all(posted.delivered for posted in hook.results)
    assert waits == [0.5, 1, 2]


def test_server_decides_when_a_notification_is_repeated(server: Server, waits: list[float]) -> None:
    server.next = [(429, {"Retry-After": "3"}, ""), (429, {"Retry-After": "soon"}, "")]
    hook = WebhookNotifier(server.url)
    hook.notify(FIRING)
    hook.flush()
    assert waits == [3, 1]
    assert hook.results[0].delivered


def test_notification_is_given_up_if_the_server_asks_for_too_much_patience(
    server: Server, waits: list[float]
) -> None:
    server.next = [(429, {"Retry-After": "600"}, "")]
    hook = WebhookNotifier(server.url)
    hook.notify(FIRING)
    hook.notify(FIRING._replace(state="resolved"))
    hook.flush()
    assert [posted.error for posted in hook.results] == ["HTTP status 429, retry after 600 s", None]
    assert waits == []


def test_redirects_are_not_followed(server: Server) -> None:
    server.status = 302
    hook = WebhookNotifier(server.url)
    hook.notify(FIRING)
    hook.flush()
    assert len(server.received) == 1
    assert hook.results[0].status == 302
    assert not hook.results[0].delivered


def test_flush_stops_sending_when_three_notifications_have_failed(
    server: Server, waits: list[float]
) -> None:
    server.status = 500
    hook = WebhookNotifier(server.url, patience=2)
    for _ in range(5):
        hook.notify(FIRING)
    hook.flush()
    assert waits == [0.5, 1]
    assert [posted.attempts for posted in hook.results] == [3, 1, 1, 0, 0]
    assert hook.results[-1].error == "given up after 3 failures"


def test_second_flush_does_not_post_again(server: Server) -> None:
    hook = WebhookNotifier(server.url)
    hook.notify(FIRING)
    hook.flush()
    hook.flush()
    assert len(server.received) == 1
    assert repr(hook) == "<WebhookNotifier 'webhook' to 127.0.0.1: 0 pending, 1 of 1 delivered>"


def test_repr_of_a_webhook_hides_secrets_in_its_url() -> None:
    hook = WebhookNotifier("https://user:password@example.org/hook?token=secret")
    assert "secret" not in repr(hook)
    assert "password" not in repr(hook)


def test_timeout_limits_the_whole_request(server: Server) -> None:
    server.endless = True  # the response starts immediately but never ends
    hook = WebhookNotifier(server.url, timeout=0.2, patience=0)
    hook.notify(FIRING)
    hook.flush()
    assert [posted.error for posted in hook.results] == ["no complete response within 0.2 s"]


def test_notification_that_cannot_be_encoded_does_not_block_others(server: Server) -> None:
    hook = WebhookNotifier(server.url)
    for key in ("a", object(), "b"):
        hook.notify(FIRING._replace(key=key))
    hook.flush()
    assert [posted.delivered for posted in hook.results] == [True, False, True]
    assert str(hook.results[1].error).startswith("TypeError: ")
    assert [body["key"] for _, body in server.received] == ["a", "b"]


def test_value_without_a_number_in_json_is_sent_as_text(server: Server) -> None:
    hook = WebhookNotifier(server.url)
    for value in (inf, -inf, nan):
        hook.notify(FIRING._replace(value=value))
    hook.flush()
    assert all(posted.delivered for posted in hook.results)
    assert [body["value"] for _, body in server.received] == ["+Inf", "-Inf", "NaN"]


def test_interrupted_flush_keeps_unsent_notifications(monkeypatch: pytest.MonkeyPatch) -> None:
    def interrupted(*_: object, **__: object) -> None:
        raise KeyboardInterrupt

    hook = WebhookNotifier("http://127.0.0.1:1/hook")
    for number in range(3):
        hook.notify(FIRING._replace(reminder=number))
    monkeypatch.setattr(threading.Thread, "join", interrupted)
    with pytest.raises(KeyboardInterrupt):
        hook.flush()
    assert [posted.error for posted in hook.results] == ["interrupted"]
    assert [notification.reminder for notification in hook.pending] == [1, 2]


@pytest.mark.parametrize("url", ["ftp://a/b", "file:///etc/passwd", "example.org/hook", "http://"])
def test_webhook_accepts_only_http_urls(url: str) -> None:
    with pytest.raises(ValueError, match="http:// or https://"):
        WebhookNotifier(url)


@pytest.mark.parametrize(
    "url",
    [
        "http://127.0.0.1:abc/S3CRET",
        "http://127.0.0.1:99999/S3CRET",
        "http://127.0.0.1:0/S3CRET",
        "hooks.slack.com/services/T0/B0/S3CRET",
        "http://user:S3CRET@:80/",
        "http://[S3CRET/",
    ],
)
def test_invalid_url_is_rejected_without_its_secret(url: str) -> None:
    for given in (url, Secret(url)):
        with pytest.raises(ValueError, match="Notifier 'webhook'") as caught:
            WebhookNotifier(given)
        assert "S3CRET" not in str(caught.value)
        assert caught.value.__cause__ is None


@pytest.mark.parametrize(
    "headers",
    [
        {"X-Name": "Jürgen"},
        {"Größe": "1"},
        {"X-Count": 5},
        {"X-Name": "to\nken"},
        {"X Name": "token"},
    ],
)
def test_invalid_headers_are_rejected_at_construction(headers: dict[str, Any]) -> None:
    (name,) = headers
    with pytest.raises(ValueError, match=f"Invalid header '{name}'") as caught:
        WebhookNotifier("http://a/b", headers=headers)
    assert str(headers[name]) not in str(caught.value)


def test_line_end_after_a_token_is_not_sent(server: Server) -> None:
    hook = WebhookNotifier(server.url, headers={"X-Token": "S3CRET\n"})
    hook.notify(FIRING)
    hook.flush()
    assert [token for token, _ in server.received] == ["S3CRET"]
    assert hook.results[0].delivered


def test_flush_does_not_raise_if_the_settings_of_a_proxy_are_invalid(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setenv("ALL_PROXY", "nonsense://127.0.0.1")
    hook = WebhookNotifier("http://127.0.0.1/hook")
    hook.notify(FIRING)
    hook.flush()
    assert hook.pending == []
    assert "check the settings of proxies" in str(hook.results[0].error)


def test_errors_hide_secrets(monkeypatch: pytest.MonkeyPatch) -> None:
    def fails(*_: object, **__: object) -> None:
        raise httpx.ConnectError("no route to http://a/T0/S3CRET for TOKEN")

    monkeypatch.setattr(httpx.Client, "post", fails)
    hook = WebhookNotifier("http://a/T0/S3CRET", headers={"X-Token": "TOKEN"}, patience=0)
    hook.notify(FIRING)
    hook.flush()
    assert hook.results[0].error == "ConnectError: no route to *** for ***"


@pytest.mark.parametrize(
    "notifier",
    [WebhookNotifier, SlackNotifier, lambda url: PagerDutyNotifier("KEY", url=url)],
    ids=["webhook", "slack", "pagerduty"],
)
def test_url_reaches_no_log_even_if_the_server_repeats_it(server, caplog, notifier):
    caplog.set_level(logging.DEBUG)
    server.next = [(404, {"Link": "/hook/S3CRET"}, "")]
    hook = notifier(Secret(f"{server.url}/S3CRET"))
    hook.notify(FIRING)
    hook.flush()
    assert hook.results[0].status == 404
    assert "S3CRET" not in caplog.text


def test_other_requests_are_logged_during_and_after_a_notification(server, caplog, monkeypatch):
    caplog.set_level(logging.INFO)
    post = httpx.Client.post

    def post_beside_another_thread(*arguments, **options):
        other = threading.Thread(target=logging.getLogger("httpx").info, args=["during"])
        other.start()
        other.join()
        return post(*arguments, **options)

    monkeypatch.setattr(httpx.Client, "post", post_beside_another_thread)
    hook = WebhookNotifier(server.url)
    hook.notify(FIRING)
    hook.flush()
    logging.getLogger("httpx").info("after")
    assert caplog.messages == ["during", "after"]


def test_timeout_must_be_above_0() -> None:
    with pytest.raises(ValueError, match=r"timeout .* got 0"):
        WebhookNotifier("http://a/b", timeout=0)


def test_repr_of_in_memory_notifier_has_the_number_of_notifications() -> None:
    mail = InMemoryNotifier("mail")
    mail.notify(FIRING)
    assert repr(mail) == "<InMemoryNotifier 'mail': 1 notifications>"


@pytest.mark.parametrize(
    ("status", "headers", "patience", "waited"),
    [
        (429, {}, None, 255.5),
        (503, {}, None, 15.5),
        (429, {}, 2, 1.5),
        (429, {"Retry-After": "0"}, 2, 0),
    ],
)
def test_patience_is_minutes_after_status_429(
    *,
    server: Server,
    waits: list[float],
    status: int,
    headers: dict[str, str],
    patience: float | None,
    waited: float,
) -> None:
    server.next = [(status, headers, "")] * 20
    hook = WebhookNotifier(server.url, patience=patience)
    hook.notify(FIRING)
    hook.flush()
    assert (sum(waits), hook.results[0].delivered) == (waited, False)


def test_webhook_in_the_format_of_alertmanager(server: Server) -> None:
    hook = AlertmanagerWebhookNotifier(server.url, name="team")
    recorded(hook)
    (_, firing), (_, resolved) = server.received
    assert (firing["version"], firing["receiver"], firing["status"]) == ("4", "team", "firing")
    assert firing["groupKey"] == resolved["groupKey"]
    assert firing["alerts"][0]["endsAt"] == "0001-01-01T00:00:00Z"
    assert resolved["alerts"] == [
        {
            "status": "resolved",
            "labels": {"alertname": "open", "service_id": "db", "severity": "warning"},
            "annotations": {},
            "startsAt": "1970-01-01T00:00:01.000Z",
            "endsAt": "1970-01-01T00:00:02.000Z",
            "generatorURL": "",
            "fingerprint": firing["alerts"][0]["fingerprint"],
        }
    ]
    assert hook.body(FIRING)["commonAnnotations"] == {"summary": "It is open"}


@pytest.mark.parametrize(("response", "reason"), [("no_text\n", ": no_text"), ("Bad: /hook", "")])
def test_refusal_by_another_server_has_only_a_code(
    server: Server, response: str, reason: str
) -> None:
    server.next = [(400, {}, response)]
    hook = WebhookNotifier(server.url)
    hook.notify(FIRING)
    hook.flush()
    assert [posted.error for posted in hook.results] == [f"HTTP status 400{reason}"]
