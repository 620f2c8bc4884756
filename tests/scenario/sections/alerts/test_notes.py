"""Files mean the same as in Prometheus and Alertmanager, or get a note."""

import shutil
import subprocess
from datetime import UTC, datetime

import pytest

from foundation_lab import lab
from foundation_lab.alerting import AlertmanagerWebhookNotifier, AlertRule, backtest_series
from foundation_lab.alerting.notifying.dispatch import notification_of
from foundation_lab.alerting.notifying.routing import AlertDelivery
from foundation_lab.scenario.load import load_scenario
from foundation_lab.telemetry.metrics import Series
from tests.alerting.promql.promtool import needs_promtool


def configuration(top="", route="", more="", receiver=""):
    return (
        f"route:\n  receiver: other\n  {top}\n  routes:\n  - receiver: pager\n    {route}\n"
        f"receivers:\n- name: other\n  {receiver}\n- name: pager\n{more}\n"
    )


def muted(interval, **more):
    intervals = f"time_intervals: [{{name: night, time_intervals: [{{{interval}}}]}}]"
    return configuration(route="mute_time_intervals: [night]", more=intervals, **more)


HOOK = "webhook_configs: [{url: 'https://bot.example', %s}]"


ACCEPTED = [
    (configuration(route="matchers: ['env=prod']\t# a tab"), "pager"),
    (configuration(route="matchers: ['{env=prod']\n    continue: n"), "pager"),
    (configuration(route="matchers: ['env==prod']"), "other"),
    (configuration(route=r"matchers: ['env=~\\w+']"), "pager"),
    (configuration(route="match: {env: !!str prod}"), "pager"),
    (configuration(receiver=HOOK % "send_resolved: no, max_alerts: 5"), "pager"),
    (muted("times: []"), "pager"),
    (muted("weekdays: [], years: [1970]"), "pager"),
    (muted("months: [13]"), "pager"),
    (muted("months: ['0:13'], location: ''"), None),
    (muted("times: null"), None),
]


def read(tmp_path, text):
    (tmp_path / "am.yml").write_text(text, encoding="utf-8")
    notes = []
    return lab.read_alertmanager(tmp_path / "am.yml", notes.append), notes


def notified(to, **labels):
    rules = [AlertRule("Down", "vector(1)", labels=labels)]
    return backtest_series([], rules, until=60, recipients=to).deliveries["notifier"].to_list()


@pytest.mark.parametrize(("text", "receiver"), ACCEPTED, ids=range(len(ACCEPTED)))
def test_configuration_that_alertmanager_accepts_is_read_without_a_note(tmp_path, text, receiver):
    to, notes = read(tmp_path, text)
    assert (notified(to, env="prod"), notes) == ([receiver] if receiver else [], [])


@pytest.mark.parametrize(
    ("interval", "muted_months"),
    [
        ("months: [3]", [3]),
        ("months: ['0:1']", [1]),
        ("months: ['12:13']", [12]),
        ("months: [0, '2:3', '13:14']", [2, 3]),
        ("years: [2026], months: [7]", [7]),
    ],
)
def test_numbered_months_mute_only_those_months(tmp_path, interval, muted_months):
    to, _ = read(tmp_path, muted(interval))
    (found,) = to.routes[0].routes[0].mute_time_intervals
    months = [
        month
        for month in range(1, 13)
        if found.contains(datetime(2026, month, 9, tzinfo=UTC).timestamp())
    ]
    assert months == muted_months


@pytest.mark.skipif(shutil.which("amtool") is None, reason="install prometheus-alertmanager")
@pytest.mark.server
def test_amtool_accepts_the_same(tmp_path):
    texts = [text for text, _ in ACCEPTED]
    for number, text in enumerate(texts):
        (tmp_path / str(number)).write_text(text, encoding="utf-8")
    command = ["amtool", "check-config", *map(str, range(len(texts)))]
    run = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    accepted = ["SUCCESS" in part for part in run.stdout.split("Checking")[1:]]
    assert accepted == [True] * len(ACCEPTED)


def test_last_brace_of_an_unquoted_matcher_is_removed_as_in_alertmanager(tmp_path):
    to, (note,) = read(tmp_path, configuration(route="matchers: ['code=~5[0-9]{2}']"))
    assert notified(to, code="503") == ["other"]
    assert "strips the closing brace" in note


def test_local_time_is_utc_with_a_warning(tmp_path):
    text = muted("location: Local, times: [{start_time: '00:00', end_time: '00:10'}]")
    (tmp_path / "am.yml").write_text(text)
    with pytest.warns(UserWarning, match="UTC is assumed"):
        assert notified(lab.read_alertmanager(tmp_path / "am.yml")) == []


def test_webhook_has_the_key_order_and_reasons_of_alertmanager(tmp_path):
    to, _ = read(
        tmp_path, configuration(route="match_re: {alertname: D.*}\n    repeat_interval: 9m")
    )
    rule = AlertRule("Down", "down == 1")
    times = range(0, 2000, 60)
    given = [({"a": "1"}, 0, 600), ({"b": "1"}, 0, 600), ({"job": "z"}, 120, 1500)]
    series = [Series("down", n, times, [a <= t < b for t in times]) for n, a, b in given]
    steps = backtest_series(series, [rule], until=1900, recipients=to).steps
    hook = AlertmanagerWebhookNotifier("https://bot.example/hook")
    sent = [
        notification_of(each, {"Down": rule}) for each in steps if isinstance(each, AlertDelivery)
    ]
    bodies = [hook.body(each) for each in sent]
    assert bodies[0]["groupKey"] == '{}/{alertname=~"^(?:D.*)$"}:{}'
    names = [min(each["labels"].keys() - {"alertname"}) for each in bodies[1]["alerts"]]
    assert names == ["job", "b", "a"]
    assert [body["notification_reason"] for body in bodies] == [
        "first notification",
        "new alerts added",
        "some alerts resolved",
        "repeat interval elapsed",
        "all alerts resolved",
    ]


RULES = {
    "Write 1m30s": "[{name: g, rules: [{alert: A, expr: up, for: 1.5m}]}]",
    "Write 5m": "[{name: g, interval: 5min}]",
    "two groups": "[{name: g}, {name: g}]",
    "around": "[{name: g, rules: [{alert: A, expr: up, labels: {label: '{{ /* b */ }}'}}]}]",
    "to 'for'": "[{name: g, rules: [{alert: A, expr: up, for_: 5m}]}]",
    "comment": "[{name: g, rules: [{alert: A, expr: up, annotations: {a: '{{ /* b */ }}'}}]}]",
}


@pytest.mark.parametrize("note", RULES)
def test_rule_file_that_prometheus_refuses_gets_one_note(tmp_path, note):
    (tmp_path / "rules.yaml").write_text(f"groups: {RULES[note]}")
    notes = []
    assert lab.read_rules(tmp_path / "rules.yaml", notes.append)
    assert ["Prometheus does not accept" in each and note in each for each in notes] == [True]


@pytest.mark.parametrize("note", RULES)
def test_groups_within_a_scenario_or_a_list_of_rules_get_the_same_note(tmp_path, note):
    entries = f"[{{groups: {RULES[note]}}}]"
    (tmp_path / "rules.yaml").write_text(f"rules: {entries}")
    notes = []
    lab.read_rules(tmp_path / "rules.yaml", notes.append)
    load_scenario("first_run", overrides=[f"alerts={entries}"], note=notes.append)
    assert ["Prometheus does not accept" in each and note in each for each in notes] == [True, True]


def test_rule_file_of_a_scenario_gets_its_note_once(tmp_path):
    (tmp_path / "rules.yaml").write_text(f"groups: {RULES['two groups']}")
    notes = []
    overrides = [f"alerts=['{tmp_path / 'rules.yaml'}']"]
    load_scenario("first_run", overrides=overrides, note=notes.append)
    assert ["two groups" in each for each in notes] == [True]


@needs_promtool
def test_promtool_refuses_these_rule_files(tmp_path):
    for number, groups in enumerate(RULES.values()):
        (tmp_path / str(number)).write_text(f"groups: {groups}")
    command = ["promtool", "check", "rules", *map(str, range(len(RULES)))]
    run = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert run.stderr.count("FAILED") == len(RULES)
