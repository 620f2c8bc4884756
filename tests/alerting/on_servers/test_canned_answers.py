"""Backtests on a stand-in for Prometheus, which knows when each expression has a result."""

import json
from datetime import UTC, datetime
from urllib.parse import parse_qsl, urlsplit

import pytest

from foundation_lab.alerting import AlertRule, RuleGroup, backtest
from foundation_lab.errors import InvalidFile
from tests.formats.servers.programs import front

NOON = datetime(2026, 3, 2, 12, tzinfo=UTC).timestamp()
FIRST_SAMPLE = -1800
RESULTS = {
    "depth > 100": lambda at: -600 <= at < 300 or 1200 <= at < 1800,
    "spike > 0": lambda at: 600 <= at < 615,
    "absent(depth)": lambda at: at < FIRST_SAMPLE,
    "dept > 1": lambda at: False,
}
DEPLOYED = {"name": "deployed", "interval": 30, "lastEvaluation": "2026-03-02T12:00:07Z"}
FULL = AlertRule("Full", "depth > 100", for_="2m")
SPIKE = AlertRule("Spike", "spike > 0")


def matrix(query, start, end, step, **_):
    has_result = RESULTS.get(query, lambda at: at >= FIRST_SAMPLE)
    first, last = (round(1000 * float(each)) for each in (start, end))
    times = [each / 1000 for each in range(first, last + 1, int(step.removesuffix("ms")))]
    values = [[at, "1"] for at in times if has_result(at - NOON)]
    return {"result": [{"metric": {}, "values": values}] if values else []}


def answer(request):
    url = urlsplit(request.path)
    query = dict(parse_qsl(url.query))
    match url.path.removeprefix("/api/v1/"):
        case "query":
            data = {}
        case "query_range":
            data = matrix(**query)
        case "rules":
            data = {"groups": [DEPLOYED]}
        case "label/__name__/values":
            names = ["depth", "spike"] if float(query["end"]) > NOON + FIRST_SAMPLE else []
            data = [name for name in names if query.get("match[]", name) == name]
        case _:
            return 404, b""
    return 200, json.dumps({"status": "success", "data": data}).encode()


def history_of(*groups, last="1h", end=3600):
    with front(answer) as (url, _):
        return backtest(url, groups, last=last, end=datetime.fromtimestamp(NOON + end, UTC))


def fired(history):
    return history.episodes.drop_nulls("firing_at").select("firing_at", "resolved_at").rows()


def test_alert_from_before_the_period_is_shown_from_its_start():
    history = history_of(RuleGroup("new", [FULL], 15))
    assert fired(history) == [(0, 300), (1320, 1800)]
    (note,) = history.failures
    assert "fired before the period" in note
    assert not history.borderline


def test_deployed_group_has_the_interval_and_the_phase_of_the_server():
    history = history_of(RuleGroup("deployed", [SPIKE]))
    assert fired(history) == [(607, 637)]
    assert not history.borderline


@pytest.mark.parametrize("others", [[], [RuleGroup("deployed", [FULL])]])
def test_alert_of_a_new_group_is_borderline_if_it_depends_on_the_phase(others):
    history = history_of(RuleGroup("new", [SPIKE], 60), *others)
    assert history.borderline == {"Spike#1"}
    assert "(1 as shown, 0 half an interval later)" in history.failures[0]


def test_no_rule_is_evaluated_before_the_first_sample():
    group = RuleGroup("new", [AlertRule("Gone", "absent(depth)")], 60)
    history = history_of(group, last="2h")
    assert not fired(history)
    assert "data begin only at 2026-03-02 11:30:00" in history.failures[0]
    with pytest.raises(InvalidFile, match="has no samples"):
        history_of(group, end=-7200)


def test_misspelt_metric_gets_a_note():
    history = history_of(RuleGroup("new", [AlertRule("A", "dept > 1")], 60))
    assert history.failures == ("unknown metric 'dept'; did you mean 'depth'? (in 'A')",)
