"""Notifiers and routes in scenario files."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab import lab
from foundation_lab.alerting import HttpNotifier, InMemoryNotifier
from foundation_lab.errors import InvalidFile
from foundation_lab.scenario.load import load_scenario

if TYPE_CHECKING:
    from pathlib import Path

FILE = """
name: paged
description: Who hears of a crash?
seed: 1
horizon: 100
services:
  db: {kind: backend, service_time: 0.1}
workloads:
  web: {arrivals: {kind: constant, rate: 1}, call: [db]}
faults:
  - {kind: outage, service: db, start: 10, duration: 20}
alerts:
  - {kind: pattern, name: failed, event: request.finished, where: {outcome: {not: ok}},
     by: [client], quiet_period: 5, severity: critical}
notifiers:
  chat: {kind: slack, url: {env: SLACK_URL}}
  pager: {kind: pagerduty, routing_key: {file: KEY}}
  hook: {kind: webhook, url: {env: SLACK_URL}, headers: {X-Token: {env: SLACK_URL}}}
routes:
  - notifiers: [chat]
    group_wait: 5
    group_interval: 30
    routes:
      - {matchers: ['severity="critical"'], notifiers: [pager], continue: true,
         escalation: [{after: 8, notifiers: [hook]}]}
inhibit:
  - {source: [alertname=failed], target: [alertname=slow], equal: [client]}
silences:
  - {matchers: [client=app], start: 5, end: 10}
"""


@pytest.fixture
def path(tmp_path: Path) -> Path:
    file = tmp_path / "paged.yaml"
    file.write_text(FILE.replace("KEY", str(tmp_path / "key")), encoding="utf-8")
    return file


def test_routes_of_a_scenario_apply_without_sending(path: Path) -> None:
    recording = lab.run(path)
    notified = recording.frame("alert.notified").select("time", "notifier", "state", "delivered")
    assert notified.rows() == [
        (15, "pager", "firing", True),
        (23, "hook", "firing", True),
        (45, "pager", "resolved", True),
        (45, "hook", "resolved", True),
    ]
    assert recording.facts.sent == ()
    assert lab.reproduce(recording).identical
    rules = [spec.rule() for spec in load_scenario(path).alerts]
    assert lab.replay(recording, rules=rules).alerts.counts["notified"].to_list() == [4]


def test_notifiers_of_a_scenario_send_if_the_run_is_asked_to_notify(
    path: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with pytest.raises(
        InvalidFile, match=r"notifiers\.chat: The environment variable SLACK_URL is"
    ):
        lab.run(path, notify=True)
    sent: list[tuple[str, Any]] = []

    def deliver(self: HttpNotifier) -> None:
        sent.extend((self.name, self.body(notification)) for notification in self.pending)

    monkeypatch.setattr(HttpNotifier, "flush", deliver)
    monkeypatch.setenv("SLACK_URL", "https://127.0.0.1/S3CRET")
    (tmp_path / "key").write_text("S3CRET\n")
    recording = lab.run(path, notify=True)
    assert {name for name, _ in sent} == {"pager", "hook"}
    assert sent[0][1]["routing_key"] == "S3CRET"
    assert "S3CRET" not in str(recording.facts)
    assert recording.digest == lab.run(path).digest


def test_notifier_that_the_run_lacks_counts_as_undelivered(path: Path) -> None:
    ops = InMemoryNotifier("ops")
    changes = ["notifiers={}", "routes=[{notifiers: [ops, boss]}]"]
    recording = lab.run(path, overrides=changes, notifiers=[ops])
    assert [each.state for each in ops.notifications] == ["firing", "resolved"]
    notified = recording.frame("alert.notified").select("notifier", "delivered")
    assert set(notified.rows()) == {("ops", True), ("boss", False)}


@pytest.mark.parametrize(
    ("change", "problem"),
    [
        (
            "routes=[{notifiers: [chta]}]",
            r"routes\[0\].notifiers\[0\]: Unknown notifier 'chta'",
        ),
        ("alerts[0].notifiers=[boss]", r"alerts\[0\].notifiers\[0\]: Unknown notifier 'boss'"),
        ("routes=[{matchers: [severity]}]", "Invalid matcher 'severity'"),
        ("notifiers.chat.url=https://a/S3CRET", r"notifiers\.chat"),
        ("notifiers.chat.url={}", "'env' or 'file'"),
        ("silences[0].end=5", "must end after it starts"),
        ("inhibit[0].source=[a=~*]", "is not a valid regular expression"),
    ],
)
def test_invalid_notifications_are_refused(path: Path, change: str, problem: str) -> None:
    with pytest.raises(InvalidFile, match=problem):
        load_scenario(path, overrides=[change])
