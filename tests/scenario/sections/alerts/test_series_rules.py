import re
from pathlib import Path
from textwrap import indent
from typing import Any

import pytest

from foundation_lab.alerting import backtest_series, rule_file
from foundation_lab.errors import InvalidFile
from foundation_lab.lab import read_rules, run

FILE = """
groups:
- name: requests
  interval: 30s
  rules:
  - record: requests:rate5m
    expr: sum(rate(requests_total[5m]))
  - alert: NoTraffic
    expr: requests:rate5m == 0
    for: 5m
    labels: {severity: critical, tier: 1}
    annotations: {summary: "{{ $value }} requests a second"}
"""


def read(folder: Path, text: str) -> tuple[list[Any], list[str]]:
    notes: list[str] = []
    (folder / "rules.yaml").write_text(text, encoding="utf-8")
    return read_rules(folder / "rules.yaml", notes.append), notes


def test_rule_file_of_prometheus_is_read(tmp_path: Path) -> None:
    (group,), () = read(tmp_path, FILE)
    recording, alert = group.rules
    assert (group.name, group.interval, recording.name) == ("requests", 30, "requests:rate5m")
    assert (str(alert.expr), alert.for_) == ("requests:rate5m == 0", 300)
    assert dict(alert.labels) == {"severity": "critical", "tier": "1"}


@pytest.mark.parametrize(
    ("old", "new", "problem"),
    [
        ("for: 5m", "for: 300", ":10:10: .*Use 300s for seconds"),
        ("alert:", "alerts:", "alerts: Unknown key 'alerts'. Did you mean 'alert'"),
        ("alert:", "record:", "'annotations' is not allowed"),
        ("for: 5m", "record: a", "one of 'alert' and 'record'"),
        ("interval: 30s", "interval: -1s", "at least 1ms"),
        ("interval: 30s", "<<: 1", ":4:7: .*Only mappings can be merged"),
        ("expr: ", "expr: a ", "(?s):7:11: .*column 3: unexpected 'sum'.*:9:11: "),
        ("groups:", "kind: Service\ngroups:", "No rules found"),
        (FILE, "---", "The file is empty"),
        (FILE, "rules: [other.yaml]", "cannot include another"),
    ],
)
def test_problem_is_reported_with_its_line(
    tmp_path: Path, old: str, new: str, problem: str
) -> None:
    with pytest.raises(InvalidFile, match=problem):
        read(tmp_path, FILE.replace(old, new))


def test_rule_that_cannot_be_evaluated_is_left_out_with_a_note(tmp_path: Path) -> None:
    (group,), (note,) = read(tmp_path, FILE.replace("sum(", "info("))
    assert [rule.name for rule in group.rules] == ["NoTraffic"]
    assert re.search(r"rules.yaml:7:11: Rule 'requests:rate5m'.* 'info' is not supported", note)


def test_annotation_that_cannot_be_filled_in_stays_as_it_is(tmp_path: Path) -> None:
    text = FILE.replace("$value", r"template \"x\"").replace("== 0", "or vector(1)")
    groups, (note,) = read(tmp_path, text)
    assert "rules.yaml:12:28: Rule 'NoTraffic': summary" in note
    (step,) = backtest_series([], groups, until=0).steps
    assert step.annotations == {"summary": '{{ template "x" }} requests a second'}


def test_resources_of_kubernetes_are_read_from_all_documents(tmp_path: Path) -> None:
    resource = "kind: PrometheusRule\nmetadata: {name: a}\nspec:" + indent(FILE, "  ")
    listed = "kind: List\nitems:\n-\n" + indent(resource, "  ")
    files = "kind: ConfigMap\ndata:\n  notes: '['\n  a.rules: |" + indent(FILE, "    ")
    groups, _ = read(tmp_path, f"---\n{resource}---\nkind: Service\n---\n{listed}---\n{files}---\n")
    assert groups == 3 * read(tmp_path, FILE)[0]


def test_keys_of_groups_are_read_and_written(tmp_path: Path) -> None:
    text = """
groups:
- &common {name: empty, rules: , limit: 3, partial_response_strategy: warn}
- <<: *common
  name: 2026
  query_offset: 1m
  labels: {team: a, release: 1.10}
  rules: [{alert: Always, expr: 1, labels: {team: b, zone: }, annotations: }]
"""
    (empty, group), () = read(tmp_path, text)
    assert (empty.rules, group.name, group.limit, group.query_offset) == ((), "2026", 3, 60)
    assert group.rules[0].labels == {"team": "b", "release": "1.10", "zone": ""}
    assert read(tmp_path, rule_file([empty, group]))[0] == [empty, group]


def test_a_scenario_does_not_skip_a_rule_of_its_file_silently(tmp_path: Path) -> None:
    broken = "  - {alert: Broken, expr: 'rate(requests_total'}\n"
    (tmp_path / "rules.yaml").write_text(FILE + broken, encoding="utf-8")
    scenario = tmp_path / "shop.yaml"
    text = "name: shop\ndescription: d\nseed: 1\nhorizon: 1\nalerts: [rules.yaml]\n"
    scenario.write_text(text, encoding="utf-8")
    with pytest.warns(UserWarning, match="Broken"):
        run(scenario)
