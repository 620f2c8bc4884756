"""Rule files of Prometheus and configurations of Alertmanager, in scenarios and backtests."""

import json
from base64 import b64encode
from dataclasses import replace
from datetime import datetime
from pathlib import Path
from textwrap import indent

import pytest
from typer.testing import CliRunner

from foundation_lab import formats, lab
from foundation_lab.alerting import (
    AlertRule,
    InMemoryNotifier,
    Recipients,
    Route,
    TimeInterval,
    backtest,
    backtest_series,
)
from foundation_lab.cli.app import app
from foundation_lab.errors import InvalidFile
from foundation_lab.scenario.load import load_scenario

CONFIG = """
global: {smtp_auth_password: S3CRET}
route:
  receiver: mail
  group_by: [alertname]
  labels: {about: "{{ .GroupLabels.alertname }}", other: "{{ join 1 }}"}
  routes:
    - {match: {severity: page}, receiver: on call, group_by: [], continue: yes}
    - {match_re: {severity: p.*}, active_time_intervals: [office], labels: {desk: 1}}
receivers:
  - {name: mail, email_configs: [{auth_password: S3CRET}]}
  - {name: on call, opsgenie_configs: [{api_key: S3CRET}]}
inhibit_rules:
  - {source_matchers: [severity = page], target_match: {severity: warning}}
time_intervals:
  - name: office
    time_intervals:
      - times: [{start_time: 09:00, end_time: 17:00}]
        weekdays: [monday:friday]
        location: Europe/Berlin
"""
RULES = """
groups:
  - name: shop
    interval: 10s
    rules:
      - {record: failed, expr: 'sum(rate(request_finished_total{outcome!="ok"}[30s]))'}
      - {alert: Failing, expr: failed > 0.1, labels: {severity: page}}
      - {alert: Other, expr: info(failed)}
"""
SCENARIO = """
name: shop
description: The database is down for two minutes.
seed: 1
horizon: 600
services: {db: {kind: backend, service_time: 0.01}}
workloads: {web: {arrivals: {kind: constant, rate: 1}, call: [db]}}
faults: [{kind: outage, service: db, start: 100, duration: 120}]
alerts:
  - rules.yaml
  - {alert: Busy, expr: sum(request_finished_total) > 10, for: 10s, annotations: {summary: busy}}
  - {kind: pattern, name: fault, event: fault.injected, quiet_period: 9}
"""


@pytest.fixture(autouse=True)
def _files(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    for name, text in (("am.yml", CONFIG), ("rules.yaml", RULES), ("shop.yaml", SCENARIO)):
        Path(name).write_text(text, encoding="utf-8")


def test_routes_follow_time_intervals_inhibitions_and_send_resolved() -> None:
    to = replace(lab.read_alertmanager("am.yml"), start="2026-07-06T06:50:00Z")  # Monday, 08:50
    kinds = {"A": "page", "B": "page", "C": "warning"}
    rules = [AlertRule(n, "vector(time()) < 900", labels={"severity": s}) for n, s in kinds.items()]
    found = backtest_series([], rules, until=2000, recipients=to).deliveries
    assert found.select("time", "notifier", "state", "alerts").rows() == [
        (30, "on call", "firing", 2),
        (630, "mail", "firing", 1),
        (630, "mail", "firing", 1),
        (930, "on call", "resolved", 2),
    ]
    with pytest.raises(ValueError, match="on the Recipients object"):
        backtest_series([], rules, until=0, recipients=to, notifiers=["team"])


def test_route_without_groups_notifies_when_its_interval_ends() -> None:
    route = Route(notifiers=["team"], mute_time_intervals=[TimeInterval(times="00:00-00:10")])
    found = backtest_series([], [AlertRule("A", "vector(time()) < 900")], until=999, routes=[route])
    assert found.deliveries.select("time", "state").rows() == [(600, "firing"), (900, "resolved")]


def test_negative_days_count_from_the_end_of_the_month() -> None:
    interval = TimeInterval(days_of_month="-2:-1", months="january:2", years=2028)
    days = ("2028-02-27", "2028-02-28", "2028-02-29", "2028-03-31", "2027-02-28")
    found = [interval.contains(datetime.fromisoformat(f"{day}T12:00Z").timestamp()) for day in days]
    assert found == [False, True, True, False, False]


@pytest.mark.parametrize(
    "text",
    [
        "kind: Service\n---\nstringData:\n  a: b\n  alertmanager.yaml: |" + indent(CONFIG, "    "),
        f"kind: Secret\ndata: {{a.gz: H4sI, config: {b64encode(CONFIG.encode()).decode()}}}",
        "alertmanager:\n  config:" + indent(CONFIG, "    "),
        "route: {main: {enabled: false}}\nconfig:\n  enabled: true" + indent(CONFIG, "  "),
        "stack:\n  alertmanager:\n    route: {}\n    config:" + indent(CONFIG, "      "),
    ],
    ids=["second document", "base64", "Helm", "Helm with another route", "Helm in Helm"],
)
def test_configuration_is_found_inside_other_files(text: str) -> None:
    Path("k.yml").write_text(text)
    assert lab.read_alertmanager("k.yml").routes == lab.read_alertmanager("am.yml").routes


@pytest.mark.parametrize(
    ("old", "new", "problem"),
    [
        ("receiver: mail", "receiver: mails", ":4:13: .*did you mean 'mail'"),
        ("receiver: mail", "", "root route must have a receiver"),
        ("[office]", "[offices]", ":9:.*did you mean 'office'"),
        ("name: on call", "name: mail", "defined twice"),
        ("name: mail, ", "", "'name' is missing"),
        ("  - {name", "  - - {name", "receivers"),
        ("continue", "contine", "Did you mean 'continue'"),
        ("p.*", "p(", ":9:.*not a valid regular expression"),
        ("17:00", "08:00", "span midnight"),
        ("monday:friday", "saturday:sunday", "weeks start on Sunday"),
        ("Europe/Berlin", "Berlin", "must be a time zone"),
        ("S3CRET", "*S3CRET", ":2:30: .*YAML alias"),
        ("S3CRET", "!S3CRET ", ":2:30: .*YAML tag"),
        ("S3CRET", "!S3!CRET ", ":2:30: .*Invalid YAML"),
        ("route:", "spec:", "No route is defined"),
    ],
)
def test_problem_is_reported_without_secrets(old: str, new: str, problem: str) -> None:
    Path("am.yml").write_text(CONFIG.replace(old, new))
    with pytest.raises(InvalidFile, match=problem) as raised:
        lab.read_alertmanager("am.yml")
    assert "S3" not in str(raised.value)


def test_scenario_evaluates_rules_of_prometheus_and_keeps_them() -> None:
    team, notes = InMemoryNotifier("team"), []
    recording = lab.run(
        load_scenario("shop.yaml", note=notes.append), seed=2, recipients=Recipients([team])
    )
    assert "The rule was skipped" in notes[0]
    assert [n.rule for n in team.notifications if n.state == "firing"] == [
        "Busy",
        "fault",
        "Failing",
    ]
    Path("rules.yaml").unlink()
    assert lab.reproduce(recording).identical


def test_run_with_recipients_can_be_reproduced() -> None:
    to = replace(lab.read_alertmanager("am.yml"), start="2026-07-06T10:00:00Z")
    with pytest.warns(UserWarning, match="'Other'"):
        recording = lab.run("shop.yaml", recipients=to)
    labels = to.notifiers[0].notifications[-1].route_labels
    assert labels == {"about": "Failing", "other": "{{ join 1 }}", "desk": "1"}
    assert lab.reproduce(recording).identical


@pytest.mark.parametrize(
    ("entry", "problem"),
    [
        ("{alert: A, expr: a > > 1}", r"alerts\[0\].expr: .*column 5"),
        ("{alert: A, expr: a, lables: {}}", "Did you mean 'labels'"),
        ("{alert: fault, expr: a}", "Two rules are named 'fault'"),
        ("{name: a}", "'kind' is missing"),
        ("rule.yaml", "Did you mean 'rules.yaml'"),
        ("{file: rules.yaml, groups: [{name: a}]}", "one of 'file' and 'groups'"),
    ],
)
def test_wrong_alert_in_a_scenario_is_refused(entry: str, problem: str) -> None:
    Path("shop.yaml").write_text(SCENARIO.replace("rules.yaml", entry))
    with pytest.raises(InvalidFile, match=problem):
        load_scenario("shop.yaml")


def test_command_shows_who_is_notified_and_tries_settings() -> None:
    def command(text: str):
        return CliRunner().invoke(app, text.split(), catch_exceptions=False)

    assert "Prometheus 3" in command("run shop.yaml --out run --no-report").stderr
    routed = "alerts run --alertmanager am.yml --incidents faults"
    done = command(f"{routed} --json")
    assert "The recording has no date" in done.stderr
    answer = json.loads(done.stdout)
    assert [tuple(each.values()) for each in answer["receivers"]] == [
        ("mail", ["email"], 1, 1, 1),
        ("on call", ["opsgenie"], 2, 1, 0),
    ]
    rules = [(each["rule"], each["found"], each["false_alarms"]) for each in answer["by_rule"]]
    assert rules == [("Failing", 1, 0), ("Busy", 0, 1), ("fault", 1, 0)]
    assert (answer["prometheus"], answer["assessment"][0]["pages_a_week"]) == (3, None)
    shown = command(f"{routed} --start 2026-07-06T10:00Z --prometheus 2").output
    assert all(each in shown for each in ("Mon 2026-07-06", "opsgenie", "Prometheus 2"))

    folder = command("alerts run .")
    assert "Failing" in folder.stdout
    assert "Use --alertmanager to pass an Alertmanager configuration" in folder.stderr

    tried = command("alerts run --vary for=0s,1m --vary threshold=0.1,5 --figure f.html --json")
    times = [
        e["time_to_detect"] for e in json.loads(tried.stdout)["by_rule"] if e["rule"] == "Failing"
    ]
    assert times == [10, None, 70, None]
    assert "for=1m threshold=0.1" in Path("f.html").read_text(encoding="utf-8")
    assert "No threshold to vary in fault" in tried.stderr
    for wrong in (
        "run",
        "--vary for",
        "--vary for=x",
        "--start 2026",
        "--alertmanager am.yml --start x",
    ):
        assert command(f"alerts run {wrong}").exit_code == 2


def test_run_without_events_notifies_as_one_with_them() -> None:
    at_once = SCENARIO.replace("start: 100", "start: 0")
    Path("shop.yaml").write_text(at_once + "  - {alert: Injected, expr: fault_injected_total}")
    one, other = InMemoryNotifier(), InMemoryNotifier()
    for run, notifier in ((lab.run, one), (lab.aggregate, other)):
        with pytest.warns(UserWarning, match="'Other'"):
            run("shop.yaml", recipients=Recipients([notifier]))
    assert "Injected" in {each.rule for each in one.notifications}
    assert one.notifications == other.notifications


def test_rules_see_the_dates_of_an_imported_recording() -> None:
    first = 1_800_000_000
    values = [[first + time, str(first)] for time in range(0, 600, 15)]
    result = [{"metric": {"__name__": "last_backup", "job": "db"}, "values": values}]
    answer = {"status": "success", "data": {"resultType": "matrix", "result": result}}
    Path("answer.json").write_text(json.dumps(answer))
    rule = AlertRule("Old", 'time() - {__name__=~"last.*"} >= 300')
    assert [step.time for step in backtest(formats.read("answer.json"), [rule]).steps] == [300]
