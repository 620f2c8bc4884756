"""Rules that read each other, settings of groups, notes on rules, and varied settings."""

from random import Random

import pytest

from foundation_lab.alerting import (
    AlertRule,
    RecordingRule,
    RuleGroup,
    ThresholdRule,
    backtest_series,
    vary,
)
from foundation_lab.alerting.on_series.evaluator import SeriesEvaluator
from foundation_lab.errors import UnknownName
from tests.alerting.on_series.changes import story
from tests.alerting.promql.by_hand import series
from tests.alerting.promql.drawn import Source, drawn_series

READ = ("a", "b", 'a{slo="0"}', 'b{slo="1"}', 'ALERTS{slo="0"}', '{slo="1"}', "depth", "depth")
FORMS = (
    "{}",
    "{} > 2",
    "{} offset -20s",
    "{} @ 60",
    "{} @ end()",
    "last_over_time({}[40s])",
    "last_over_time({}[1m:15s])",
)


@pytest.mark.parametrize("seed", range(25))
@pytest.mark.grid
def test_rules_that_read_each_other_give_the_same_alerts_at_once_as_tick_by_tick(seed: int) -> None:
    rng, groups = Random(seed), []
    for number in range(8):
        text = f"(sum({rng.choice(FORMS).format(rng.choice(READ))}) or sum(depth)) % 5 > 1"
        labels = {"slo": str(number % 2), rng.choice("xxxy"): str(number)}
        recorded = RecordingRule(rng.choice("ab"), text, labels)
        rule = rng.choice([recorded, AlertRule(f"A{number}", text, labels=labels)])
        groups.append(
            RuleGroup("g", [rule], rng.choice([15, 30]), query_offset=rng.choice([0, 0, 20]))
        )
    assert story(*groups, AlertRule("Any", "a or b or vector(1)"), given=drawn_series(rng, 21))


def test_only_rules_in_a_cycle_are_evaluated_tick_by_tick() -> None:
    rules = [AlertRule("Early", 'ALERTS{alertname!="Early"}'), RecordingRule("count", "count + 1")]
    for slo in "ab":
        rules.append(RecordingRule("ratio", "depth", {"slo": slo}))
        rules.append(AlertRule(slo, f'ratio{{slo="{slo}"}} > 1'))
    stages = SeriesEvaluator(rules, Source([]))._stages
    assert [step.rule.name for each in stages if each.tick_by_tick for step in each.steps] == [
        "count"
    ]


def test_alerts_end_while_a_rule_exceeds_the_limit() -> None:
    given = [series("depth", 9, 9, 9, host="a"), series("depth", 1, 9, 1, host="b")]
    group = RuleGroup("g", [AlertRule("A", "depth > 5", keep_firing_for="1m")], 15, limit=1)
    assert story(group, given=given) == [
        (0, "A/host=a#1", "firing"),
        (15, "A/host=a#1", "resolved"),
        (30, "A/host=a#2", "firing"),
    ]
    assert "limit of 1" in backtest_series(given, [group], until=30).failures[0]
    with pytest.raises(ValueError, match=r"limit .* got -1"):
        RuleGroup("g", [], limit=-1)


def test_query_offset_delays_alerts() -> None:
    group = RuleGroup("g", [AlertRule("A", "depth > 5")], 15, query_offset="30s")
    assert story(group, given=[series("depth", 1, 9)]) == [(45, "A#1", "firing")]


@pytest.mark.parametrize(
    ("text", "note"),
    [
        ('depth{status="error"}', 'matches no series; the metric has the labels host ("a")'),
        ("dept", "unknown metric 'dept'; did you mean 'depth'"),
        ('{zone="eu"}', "{zone=\"eu\"} matches no series (in 'A')"),
        ("rate(depth[15s])", "make the window at least 30s"),
        ('wait_bucket{le="1"}', 'Prometheus 3 stores "1.0"'),
        ("histogram_quantile(0.5, wait)", "needs native histograms in production"),
    ],
)
def test_rule_that_cannot_work_as_intended_gets_a_note(text: str, note: str) -> None:
    given = [series("depth", 1, 2, host="a"), series("wait_bucket", 1, le="1.0")]
    rules = [AlertRule("A", text), AlertRule("Right", 'rate(depth{host="a"}[30s])')]
    (found,) = backtest_series(given, rules, until=30).failures
    assert note in found


@pytest.mark.parametrize(
    ("text", "varied"),
    [
        ("2 * 3 < a / (b > 0)", "9 < a / (b > 0)"),
        ("a > 1 and b > 1 and c >= 10", "a > 9 and b > 9 and c >= 10"),
        ("up == 1 and abs(max(a > 1))", "up == 1 and abs(max(a > 9))"),
    ],
)
def test_threshold_is_the_constant_of_the_first_comparison(text: str, varied: str) -> None:
    others = [RecordingRule("r", "a > 1"), AlertRule("B", "a > b")]
    counted = ThresholdRule(name="C", event="request.finished", window=1, threshold=1)
    rules = [RuleGroup("g", [AlertRule("A", text), *others]), counted]
    ((group, changed),) = vary(rules, {"threshold": ["9"], "C.for": ["1m"]}).values()
    assert list(group.rules) == [AlertRule("A", varied), *others]
    assert (changed.threshold, changed.for_) == (9, 60)


@pytest.mark.parametrize(
    ("key", "message"),
    [
        ("fr", "setting 'fr'"),
        ("C.for", "rule 'C'"),
        ("B.threshold", "no rule compares"),
        ("threshold", "must be a number"),
    ],
)
def test_wrong_setting_is_refused(key: str, message: str) -> None:
    with pytest.raises((ValueError, UnknownName), match=message):
        vary([AlertRule("A", "a > 1"), AlertRule("B", "up == 0")], {key: ["5%"]})
