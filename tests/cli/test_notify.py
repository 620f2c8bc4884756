"""``foundation-lab run --notify``."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING

import pytest

from foundation_lab.alerting.notifying import http_notifier
from tests.alerting.notifying.web_server import Server
from tests.cli.running import command_line

if TYPE_CHECKING:
    from pathlib import Path

FILE = """
name: paged
description: Who hears of a crash?
seed: 1
horizon: 20
services:
  db: {kind: backend, service_time: 0.1}
workloads:
  web: {arrivals: {kind: constant, rate: 1}, call: [db]}
faults:
  - {kind: outage, service: db, start: 5, duration: 5}
alerts:
  - {kind: pattern, name: failed, event: request.finished, where: {outcome: {not: ok}},
     quiet_period: 5}
notifiers:
  hook: {kind: webhook, url: {env: HOOK}}
"""


def test_run_sends_notifications_only_on_request(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("NO_PROXY", "127.0.0.1")
    monkeypatch.setattr(http_notifier, "wait_for", lambda _: None)
    (tmp_path / "paged.yaml").write_text(FILE)
    server = Server()
    try:
        arguments = ("run", "paged.yaml", "--no-report", "--force", "--json")
        assert command_line(*arguments, folder=tmp_path).returncode == 0
        assert server.received == []
        done = command_line(*arguments, "--notify", folder=tmp_path, HOOK=server.url)
        assert done.returncode == 0
        assert "note: hook: 2 notifications delivered" in done.stderr
        assert [body["state"] for _, body in server.received] == ["firing", "resolved"]
        server.status = 403
        done = command_line(*arguments, "--notify", folder=tmp_path, HOOK=server.url)
        assert "error: hook: 2 of 2 notifications lost: HTTP status 403" in done.stderr
        (notifier,) = json.loads(done.stdout)["notifiers"]
        assert (notifier["delivered"], notifier["undelivered"]) == (0, 2)
    finally:
        server.close()


@pytest.mark.parametrize(
    ("arguments", "problem"),
    [
        (["--set", "notifiers={}"], "error: --notify: paged has no notifiers"),
        (["--set", "alerts=[]"], "error: --notify: paged has no alerts"),
        ([], "error: notifiers.hook: The environment variable HOOK is not set"),
    ],
)
def test_notify_is_refused_if_nothing_can_be_sent(
    tmp_path: Path, arguments: list[str], problem: str
) -> None:
    (tmp_path / "paged.yaml").write_text(FILE)
    done = command_line("run", "paged.yaml", "--notify", *arguments, folder=tmp_path)
    assert done.returncode == 2
    assert problem in done.stderr
