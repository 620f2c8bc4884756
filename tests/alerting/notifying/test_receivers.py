import json

import pytest

from foundation_lab.alerting import Notification, PagerDutyNotifier, Secret, SlackNotifier
from foundation_lab.alerting.notifying.notifiers import grouped

UNUSED = "http://127.0.0.1/unused"  # these tests only make the bodies of requests
FIRING = Notification("firing", "errors/db#1", "errors", "db", "critical", "It <fails>", 0.4, 61.5)
RESOLVED = FIRING._replace(state="resolved", time=90)


def group(number: int, **more: str) -> Notification:
    alerts = [FIRING._replace(alert_id=f"errors/{n}#1", key=str(n), **more) for n in range(number)]
    return grouped(alerts, "{}:{}")


def test_pagerduty_event_has_the_published_format() -> None:
    event = PagerDutyNotifier("KEY", url=UNUSED).body(FIRING)
    dedup_key = event.pop("dedup_key")
    assert len(dedup_key) <= 255
    assert event == {
        "routing_key": "KEY",
        "event_action": "trigger",
        "payload": {
            "summary": "FIRING errors/db (critical) at 61.5 s: It <fails>, value 0.4",
            "source": "foundation-lab",
            "severity": "critical",
            "component": "db",
            "group": "",
            "class": "errors",
            "custom_details": {
                "version": 1,
                "state": "firing",
                "alert_id": "errors/db#1",
                "rule": "errors",
                "key": "db",
                "severity": "critical",
                "description": "It <fails>",
                "value": 0.4,
                "time": 61.5,
                "level": 0,
                "reminder": 0,
            },
        },
    }


def test_resolved_alert_resolves_the_incident_of_the_same_run() -> None:
    pager = PagerDutyNotifier(Secret("KEY\n"), url=UNUSED)
    opened = pager.body(FIRING)["dedup_key"]
    assert pager.body(RESOLVED) == {
        "routing_key": "KEY",
        "event_action": "resolve",
        "dedup_key": opened,
    }
    pager.begin()
    assert pager.body(RESOLVED)["dedup_key"] != opened
    assert PagerDutyNotifier("KEY", url=UNUSED).body(FIRING)["dedup_key"] != opened


def test_pagerduty_event_keeps_the_published_limits() -> None:
    pager = PagerDutyNotifier("KEY", url=UNUSED)
    for notification in (group(3000), FIRING._replace(description="x" * 600_000)):
        event = pager.body(notification)
        assert len(event["payload"]["summary"]) <= 1024
        assert len(json.dumps(event)) <= 512_000
    details = pager.body(group(3000))["payload"]["custom_details"]
    assert len(details["alerts"]) + details["omitted_alerts"] == 3000


def test_unknown_severity_is_an_error_at_pagerduty() -> None:
    event = PagerDutyNotifier("KEY", url=UNUSED).body(FIRING._replace(severity="page"))
    assert event["payload"]["severity"] == "error"


def test_slack_message_lists_the_alerts_of_a_group() -> None:
    slack = SlackNotifier("https://127.0.0.1/services/T0")
    assert slack.body(FIRING)["text"] == (
        "*FIRING errors/db (critical) at 61.5 s: It &lt;fails&gt;, value 0.4*"
    )
    assert slack.body(group(2))["text"].splitlines() == [
        "*FIRING errors, 2 alerts (critical) at 61.5 s: It &lt;fails&gt;*",
        "• FIRING errors/0 (critical) at 61.5 s: It &lt;fails&gt;, value 0.4",
        "• FIRING errors/1 (critical) at 61.5 s: It &lt;fails&gt;, value 0.4",
    ]


def test_a_group_of_one_alert_is_named_in_the_singular() -> None:
    assert ", 1 alert (critical)" in SlackNotifier(UNUSED).body(group(1))["text"]


def test_slack_message_is_shortened_to_one_message() -> None:
    slack = SlackNotifier("https://127.0.0.1/services/T0")
    text = slack.body(group(200, description="&" * 1000))["text"]
    assert len(text) <= 4000
    assert text.endswith("more alerts")
    assert len(slack.body(FIRING._replace(description="&" * 9000))["text"]) <= 4000


def test_notifiers_hide_their_secrets() -> None:
    slack = SlackNotifier(Secret("https://127.0.0.1/services/S3CRET"))
    assert repr(slack) == "<SlackNotifier 'slack' to 127.0.0.1: 0 pending, 0 of 0 delivered>"
    pager = PagerDutyNotifier("S3CRET", url=UNUSED)
    assert "S3CRET" not in f"{pager!r} {vars(pager)}"
    assert pager._without_secrets("bad key S3CRET") == "bad key ***"


def test_notifications_have_labels_and_the_runbook_as_a_link() -> None:
    texts = {"dashboard": "https://example.org/d?a=1&b=<2>", "runbook_url": "https://example.org/r"}
    alert = FIRING._replace(
        labels={"job": "db", "team": "<!here>"}, annotations=texts, epoch=86_400
    )
    event = PagerDutyNotifier("KEY", url=UNUSED).body(alert)
    assert event["links"][0] == {"href": "https://example.org/r", "text": "Runbook"}
    assert event["payload"]["source"] == "db"
    assert event["payload"]["timestamp"] == "1970-01-02T00:01:01.500Z"
    assert event["payload"]["custom_details"]["annotations"] == texts
    first, *links = (each["text"]["text"] for each in SlackNotifier(UNUSED).body(alert)["blocks"])
    assert first.endswith("job=db, team=&lt;!here&gt;")
    assert links == [
        "<https://example.org/r|Runbook>",
        "<https://example.org/d?a=1&amp;b=%3C2%3E|Dashboard>",
    ]


def test_huge_annotations_stay_within_the_limits() -> None:
    texts = {f"text{n}": "&ü" * 1000 for n in range(200)}
    texts |= {f"link{n}": f"https://example.org/{n}" for n in range(60)}
    many = grouped([FIRING._replace(annotations=texts)] * 12, "all")
    assert len(json.dumps(PagerDutyNotifier("KEY", url=UNUSED).body(many))) <= 512_000
    blocks = SlackNotifier(UNUSED).body(many)["blocks"]
    assert len(blocks) <= 50
    assert all(0 < len(each["text"]["text"]) <= 3000 for each in blocks)


def test_group_has_the_highest_severity_of_its_firing_alerts() -> None:
    for severity in ("error", "page", "P1"):
        alerts = [FIRING._replace(severity=each) for each in ("warning", severity, "info")]
        together = grouped([*alerts, RESOLVED], "all")
        assert together.severity == severity
        assert PagerDutyNotifier("KEY", url=UNUSED).body(together)["payload"]["severity"] == "error"


@pytest.mark.parametrize("letter", ["x", "&", "語", "🔥"])
def test_slack_blocks_stay_below_the_total_limit(letter: str) -> None:
    shared = {f"graph{n}": f"https://graphs.example/{n}/{'q' * 1900}" for n in range(9)}
    shared |= {"runbook_url": "https://wiki.example/db"} | dict.fromkeys("abc", letter * 2000)
    alerts = [
        each._replace(annotations=shared | dict.fromkeys("def", each.key + letter * 900))
        for each in group(12).alerts
    ]
    blocks = SlackNotifier(UNUSED).body(grouped(alerts, "{}:{}"))["blocks"]
    _, runbook, *texts = (block["text"]["text"] for block in blocks)
    assert 6_000 < len(json.dumps(blocks)) < 12_000
    assert "https://wiki.example/db" in runbook
    links, details = (sum(text.startswith(mark) for text in texts) for mark in "<*")
    assert [int(text.split()[2]) for text in texts[-2:]] == [9 - links, 12 - details]
