"""States of alerts over series, at ticks of 15 s."""

import pytest

from foundation_lab import Simulation
from foundation_lab.alerting import InMemoryNotifier, PatternRule, backtest_series, watch
from foundation_lab.alerting.on_series.evaluator import SeriesEvaluator
from foundation_lab.alerting.on_series.rules import AlertRule, RecordingRule, RuleGroup, rule_file
from foundation_lab.alerting.promql.parsing import parse
from foundation_lab.alerting.templates import Template
from foundation_lab.telemetry.promql.selector import selector
from tests.alerting.on_series.changes import story
from tests.alerting.promql.by_hand import series
from tests.alerting.promql.drawn import Source

DEPTH = selector("depth")


def test_alert_fires_after_its_for_time_and_resolves_at_once() -> None:
    rule = AlertRule("Deep", DEPTH > 5, for_="30s")
    assert story(rule, given=[series("depth", 1, 9, 9, 9, 1, 9, 1)]) == [
        (15, "Deep#1", "pending"),
        (45, "Deep#1", "firing"),
        (60, "Deep#1", "resolved"),
        (75, "Deep#2", "pending"),
        (90, "Deep#2", "inactive"),
    ]


def test_alert_keeps_firing_through_a_short_gap() -> None:
    rule = AlertRule("Deep", DEPTH > 5, keep_firing_for="30s")
    assert story(rule, given=[series("depth", 9, 1, 9, 1, 1, 1)]) == [
        (0, "Deep#1", "firing"),
        (75, "Deep#1", "resolved"),
    ]


def test_each_series_has_an_alert_of_its_own() -> None:
    given = [series("depth", 9, 9, host="a"), series("depth", 1, 9, host="b")]
    assert story(AlertRule("Deep", DEPTH > 5), given=given)[:2] == [
        (0, "Deep/host=a#1", "firing"),
        (15, "Deep/host=b#1", "firing"),
    ]


def test_rule_reads_what_an_earlier_rule_recorded_at_the_same_tick() -> None:
    group = RuleGroup(
        "queue",
        [RecordingRule("depth:sum", DEPTH.sum()), AlertRule("Deep", selector("depth:sum") > 5)],
        interval=15,
    )
    given = [series("depth", 3, 3, 0, host="a"), series("depth", 0, 4, 0, host="b")]
    assert story(group, given=given) == [(15, "Deep#1", "firing"), (30, "Deep#1", "resolved")]


def test_rule_reads_what_a_later_rule_recorded_a_tick_ago() -> None:
    group = RuleGroup(
        "queue",
        [AlertRule("Deep", selector("depth:sum") > 5), RecordingRule("depth:sum", DEPTH.sum())],
        interval=15,
    )
    assert story(group, given=[series("depth", 0, 9, 0)]) == [
        (30, "Deep#1", "firing"),
        (45, "Deep#1", "resolved"),
    ]


def test_alert_is_suppressed_by_another_one() -> None:
    cause = AlertRule("Down", selector("up").eq(0))
    effect = AlertRule("Deep", (DEPTH > 5).unless(selector("ALERTS", {"alertname": "Down"}).sum()))
    given = [series("up", 0, 0, 1, 1), series("depth", 9, 9, 9, 1)]
    assert story(cause, effect, given=given)[1:3] == [
        (30, "Down#1", "resolved"),
        (30, "Deep#1", "firing"),
    ]


def test_state_is_kept_while_a_rule_has_no_result() -> None:
    rule = AlertRule("Full", DEPTH.combined("/", selector("limit"), on=[]) > 0.5)
    given = [series("depth", 9, 9, 9), series("limit", 10, 10, 10, 10, host="a")]
    given.append(series("limit", None, 10, host="b"))
    evaluator = SeriesEvaluator([rule], Source(given))
    assert [step.state for step in evaluator.evaluate(30)] == ["firing"]
    (failure,) = evaluator.failures
    assert (failure.rule, failure.first, failure.ticks) == ("Full", 15, 2)


def test_history_of_imported_series_has_episodes_and_notifications() -> None:
    rule = AlertRule("Deep", DEPTH > 5, "15s", labels={"severity": "critical"})
    source = Source([series("depth", 9, 9, 9, 1, host="a")])
    history = backtest_series(source, [rule], until=60, notifiers=["team"])
    (episode,) = history.episodes.to_dicts()
    assert (episode["key"], episode["severity"], episode["duration"]) == ("host=a", "critical", 30)
    assert history.deliveries["state"].to_list() == ["firing", "resolved"]


def test_single_notifier_may_be_given_as_a_text() -> None:
    rule = AlertRule("Deep", DEPTH > 5, notifiers="team")
    history = backtest_series([series("depth", 9)], [rule], until=0, notifiers=["team"])
    assert history.deliveries["notifier"].to_list() == ["team"]


def test_rules_of_one_name_differ_by_their_labels() -> None:
    group = RuleGroup(
        "queue",
        [
            AlertRule("Deep", DEPTH > 5, labels={"severity": "warning"}),
            AlertRule("Deep", DEPTH > 8, labels={"severity": "critical"}),
        ],
    )
    assert story(group, given=[series("depth", 9)])[:2] == [
        (0, "Deep/severity=warning#1", "firing"),
        (0, "Deep/severity=critical#1", "firing"),
    ]


def test_rules_with_the_same_name_and_labels_have_alerts_of_their_own() -> None:
    rules = [AlertRule("Deep", DEPTH > 1), AlertRule("Deep", DEPTH < 5, for_="15s")]
    changes = SeriesEvaluator(rules, Source([series("depth", 3, 3, 9)])).evaluate(30)
    assert [(step.time, step.alert_id, step.state) for step in changes] == [
        (0, "Deep#1", "firing"),
        (0, "Deep(2)#1", "pending"),
        (15, "Deep(2)#1", "firing"),
        (30, "Deep(2)#1", "resolved"),
    ]
    given = [series("depth", 0, 0, 3, 9, 9)]
    found = story(*rules, AlertRule("Any", 'count(ALERTS{alertname="Deep"})'), given=given)
    assert [each for each in found if "Any#1" in each] == [(0, "Any#1", "firing")]


def test_rules_of_one_name_have_the_same_notifiers() -> None:
    rules = [
        AlertRule("Deep", DEPTH > 5, labels={"severity": "warning"}, notifiers=["chat"]),
        AlertRule("Deep", DEPTH > 8, labels={"severity": "critical"}, notifiers=["pager"]),
    ]
    with pytest.raises(ValueError, match="rules named 'Deep' have different notifiers"):
        backtest_series([series("depth", 9)], rules, until=0)


def test_rule_on_events_has_no_series_to_read() -> None:
    rule = PatternRule(name="Down", event="service.stopped", quiet_period=1)
    with pytest.raises(TypeError, match="'Down' requires events"):
        backtest_series([], [rule], until=0)


def test_rule_with_a_negative_offset_knows_no_later_samples() -> None:
    rule = AlertRule("Deep", "depth offset -1m > 5")
    changes = SeriesEvaluator([rule], Source([series("depth", 1, 1, 1, 9, 9)])).evaluate(60)
    assert [(step.time, step.state) for step in changes] == [(45, "firing")]


def test_annotations_are_filled_at_each_change() -> None:
    summary = "{{ $labels.host }} has {{ $value | humanize }}"
    rule = AlertRule("Deep", DEPTH > 5, for_="15s", annotations={"summary": summary})
    changes = SeriesEvaluator([rule], Source([series("depth", 1500, 9, host="a")])).evaluate(15)
    assert [step.annotations["summary"] for step in changes] == ["a has 1.5k", "a has 9"]


def test_annotations_show_numbers_and_all_labels_as_prometheus_does() -> None:
    text = "VALUE = {{ $value }}, LABELS = {{ $labels }}"
    shown = []
    for value in (1234567.8, 999999.0, 5e9, 0.00001234, -2.5e6):
        rule = AlertRule("Any", "depth", annotations={"description": text})
        (change,) = SeriesEvaluator(
            [rule], Source([series("depth", value, b="2", a="1")])
        ).evaluate(0)
        shown.append(change.annotations["description"])
    numbers = ["1.2345678e+06", "999999", "5e+09", "1.234e-05", "-2.5e+06"]
    assert shown == [f"VALUE = {each}, LABELS = map[__name__:depth a:1 b:2]" for each in numbers]


def test_empty_annotation_leaves_the_description_empty() -> None:
    memory = InMemoryNotifier()
    sim = Simulation()
    rule = AlertRule("Quiet", "absent(depth)", annotations={"summary": "{{ $labels.host }}"})
    with watch(sim, [rule], notifiers=[memory]):
        sim.run(until=20)
    assert [each.description for each in memory.notifications] == [""]


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"expr": "rate(depth)"}, "Rule 'A': .* Invalid PromQL"),
        ({"expr": DEPTH.over("5m")}, r"Rule 'A': expr=depth\[5m\] is not an instant vector"),
        ({"expr": DEPTH.aggregate("limitk", parameter=3)}, "Rule 'A': .* aggregation 'limitk'"),
        ({"expr": DEPTH.call("clamp")}, r"Rule 'A': expr='clamp\(depth\)': Invalid PromQL"),
        ({"expr": DEPTH.over("5m").call("abs")}, "Rule 'A': .* Invalid PromQL"),
        ({"expr": DEPTH & 1}, "Rule 'A': .* Invalid PromQL"),
        (
            {"expr": "label_replace(depth, 'a', '$1', 'b', '(')"},
            r"'\(' is not a valid regular expression",
        ),
        ({"expr": "label_join(depth, 'a-b', ',', 'c')"}, "'a-b' is not a valid label"),
        ({"expr": "count_values('a-b', depth)"}, "'a-b' is not a valid label"),
        ({"expr": DEPTH, "for_": "5 moons"}, "Rule 'A': for_: '5 moons' is not a valid duration"),
        ({"expr": DEPTH, "for_": -1}, "Rule 'A': for_=-1 .* non-negative"),
        ({"expr": DEPTH, "labels": {"a-b": "1"}}, "Rule 'A': 'a-b' is not a valid label"),
        ({"expr": DEPTH, "annotations": {"s": "{{ $valu }}"}}, "Rule 'A': s: .* unknown variable"),
        ({"expr": DEPTH, "annotations": {"s": "{{ if $value }}"}}, "Rule 'A': s: .* not closed"),
        ({"expr": DEPTH, "annotations": {"s": "{{ end }}"}}, "Rule 'A': s: .* no matching opening"),
        ({"expr": DEPTH, "annotations": {"s": "{{ gt $value 0 }}"}}, "float such as 1.0"),
    ],
)
def test_invalid_rule_is_refused_by_name(arguments: dict[str, object], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        AlertRule("A", **arguments)


def test_metric_with_dots_is_selected_by_its_label() -> None:
    expression = selector("http.requests", {"host": "a"}).rate("5m")
    assert str(expression) == 'rate({__name__="http.requests",host="a"}[5m])'
    assert parse(str(expression)) == expression


def test_rule_file_has_the_notation_of_prometheus() -> None:
    rule = AlertRule("Deep", DEPTH > 5, "90s", labels={"severity": "info"})
    assert rule_file([RuleGroup("queue", [rule], 30)]) == (
        'groups:\n  - name: "queue"\n    interval: "30s"\n    rules:\n'
        '      - alert: "Deep"\n        expr: "depth > 5"\n        for: "1m30s"\n'
        '        labels:\n          severity: "info"\n'
    )


@pytest.mark.parametrize(
    ("text", "filled"),
    [
        ("{{ $value }}", "0.25"),
        ("{{ $value | humanizePercentage }} of {{ $labels.client }}", "25% of shop"),
        ('{{ printf "%.1f" $value }}', "0.2"),
        ("{{ .Labels.client | toUpper }}{{ $labels.missing }}", "SHOP"),
        ("a {{- $labels.client -}} b", "ashopb"),
        ("{{ if gt $value 0.2 }}high{{ else }}low{{ end }}", "high"),
        ('{{ if lt $value 0.2 }}low{{ else if eq $labels.client "shop" }}shop{{ end }}', "shop"),
        ("all {{- with $labels.client }} of {{ . }}{{ end }}", "all of shop"),
        ("all {{- with $labels.host }} of {{ . }}{{ else }} hosts{{ end }}", "all hosts"),
        ("{{ if not $labels.host }}{{ gt $value 0.1 }}{{ end }}", "true"),
        ('{{ if match "^sh" $labels.client }}{{ "db:90" | stripPort }}{{ end }}', "db"),
    ],
)
def test_template_is_filled(text: str, filled: str) -> None:
    assert Template.of(text).filled({"client": "shop"}, 0.25) == filled
