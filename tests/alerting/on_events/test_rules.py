from typing import Any

import pytest

from foundation_lab.alerting import PatternRule, ThresholdRule
from foundation_lab.errors import UnknownName
from foundation_lab.telemetry import events
from tests.alerting.driving import BREAKER

THRESHOLD: dict[str, Any] = {
    "name": "r",
    "event": events.request.Finished,
    "window": 60,
    "threshold": 3,
}
PATTERN: dict[str, Any] = {"name": "r", "event": BREAKER, "quiet_period": 60}


def test_resolve_on_defaults_to_the_event_of_the_rule() -> None:
    rule = PatternRule(
        name="open", event=BREAKER, where={"to": "open"}, resolve_where={"to": "closed"}
    )
    assert rule.resolve_on == BREAKER


def test_rule_accepts_an_event_class() -> None:
    rule = PatternRule(name="r", event=events.retry.Exhausted, quiet_period=1)
    assert rule.event == "foundation.retry.exhausted"


def test_rule_copies_its_arguments() -> None:
    where = {"outcome": ["error"]}
    rule = ThresholdRule(**THRESHOLD, where=where)
    where["outcome"].append("ok")
    assert rule.where == {"outcome": ["error"]}


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"name": ""}, "rule name must be"),
        ({"window": 0}, "window=0"),
        ({"window": float("inf")}, "positive duration"),
        ({"window": "soon"}, "window='soon'"),
        ({"threshold": float("nan")}, "finite"),
        ({"threshold": True}, "finite"),
        ({"compare": "=="}, "one of '>', '>=', '<', '<='"),
        ({"metric": "median"}, "Use one of count"),
        ({"metric": "ratio"}, "required for metric='ratio'"),
        ({"matching": {"outcome": "ok"}}, "required for metric='ratio'"),
        ({"metric": "mean"}, "field name is required"),
        ({"measurement": "duration"}, "field name is required"),
        ({"metric": "percentile", "measurement": "duration"}, "required for metric='percentile'"),
        (
            {"metric": "percentile", "measurement": "duration", "quantile": 99},
            "0.99 for p99",
        ),
        ({"metric": "mean", "measurement": "outcome"}, "must be numeric"),
        ({"min_events": 0}, "positive integer"),
        ({"min_events": 2}, "min_events=2"),
        ({"threshold": 0, "compare": ">="}, "with no events"),
        ({"for_": -1}, "non-negative duration"),
        ({"keep_firing_for": None}, "non-negative duration"),
        ({"severity": "fatal"}, "info, warning, critical"),
        ({"escalate_after": 5}, "escalate_to together"),
        ({"escalate_to": "boss"}, "escalate_to together"),
        ({"escalate_after": -5, "escalate_to": "boss"}, "non-negative duration"),
        ({"repeat_interval": 0}, "positive duration"),
        ({"repeat_limit": -1}, "non-negative integer"),
        ({"by": ["client", "client"]}, "unique names"),
        ({"where": {"outcome": {"~": 1}}}, "where: Unknown operator '~'"),
    ],
)
def test_invalid_threshold_rule_is_rejected(change: dict[str, Any], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        ThresholdRule(**{**THRESHOLD, **change})


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"count": 0}, "positive integer"),
        ({"count": 3}, "if count is greater than 1"),
        ({"window": 3}, "if count is greater than 1"),
        ({"quiet_period": None}, "resolve_on or quiet_period"),
        ({"quiet_period": 0}, "positive duration"),
    ],
)
def test_invalid_pattern_rule_is_rejected(change: dict[str, Any], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        PatternRule(**{**PATTERN, **change})


@pytest.mark.parametrize(
    "change",
    [
        {"event": "foundation.request.finishd"},
        {"where": {"outcom": "ok"}},
        {"by": "clients"},
        {"metric": "ratio", "matching": {"outcom": "ok"}},
        {"metric": "mean", "measurement": "duratoin"},
        {"metric": "mean", "measurement": "node"},
    ],
)
def test_unknown_event_or_field_is_rejected(change: dict[str, Any]) -> None:
    with pytest.raises(UnknownName):
        ThresholdRule(**{**THRESHOLD, **change})


def test_fields_of_events_without_a_class_are_not_checked() -> None:
    rule = ThresholdRule(name="r", event="shop.**", where={"colour": "red"}, window=1, threshold=1)
    assert rule.where == {"colour": "red"}


def test_stamps_can_be_used_in_filters_and_groups() -> None:
    rule = ThresholdRule(**THRESHOLD, by=["node", "service"], where={"process": "play"})
    assert rule.by == ("node", "service")
