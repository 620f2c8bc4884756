"""Differential tests against Prometheus' own evaluator."""

import re
from pathlib import Path
from random import Random

import numpy as np
import pytest

from foundation_lab.alerting.on_series.evaluator import ALERTS, SeriesEvaluator
from foundation_lab.alerting.on_series.rules import AlertRule, RecordingRule, RuleGroup, rule_file
from foundation_lab.alerting.promql.evaluation import Evaluation
from foundation_lab.alerting.promql.labels import NAME, without
from foundation_lab.alerting.promql.parsing import parse
from foundation_lab.alerting.promql.store import SampleStore
from foundation_lab.telemetry.metrics.series import source_of
from foundation_lab.telemetry.promql.notation import seconds
from tests.alerting.promql.drawn import Source, drawn_series
from tests.alerting.promql.promtool import STEP, Case, answers, needs_promtool

TICKS = 50

CONDITIONS = (
    "sum(increase(errors_total[{w}])) / sum(increase(requests_total[{w}])) > {ratio}",
    "sum by (host) (rate(errors_total[{w}])) > {small}",
    "rate(errors_total[{w}]) / rate(requests_total[{w}]) > {ratio}",
    "depth > {count}",
    'depth{{host!="db"}} >= {count} or level < 0',
    "depth > {count} and on (host, zone) level > 0",
    "level > 0 unless on (host) depth > {count}",
    "avg_over_time(depth[{w}]) > {count}",
    "max_over_time(depth[{w}]) - min_over_time(depth[{w}]) >= {count}",
    "quantile_over_time(0.9, depth[{w}]) > {count}",
    "count_over_time(level[{w}]) < {count}",
    'absent(depth{{host="db", zone="eu"}})',
    'absent_over_time(requests_total{{host="db", zone="eu"}}[{w}])',
    "changes(depth[{w}]) > {count}",
    "delta(level[{w}]) < 0",
    "irate(requests_total[{w}]) > {small}",
    "count by (zone) (depth > {count}) > 1",
    "depth offset {w} > {count}",
    "min_over_time(sum by (host) (rate(errors_total[{w}]))[2m:20s]) > {small}",
    "sum without (zone) (depth) > 2 * {count}",
    "recorded:depth > {count}",
    'avg(level) by (zone) > bool 0 == 1 and on () ALERTS{{alertname="A0"}}',
)


def drawn_rules(rng: Random, count: int) -> RuleGroup:
    def duration() -> str:
        return rng.choice(("0s", "15s", "30s", "45s", "70s", "2m"))

    rules: list[AlertRule | RecordingRule] = [
        RecordingRule("recorded:depth", "max by (host) (depth)", {"kind": "recorded"})
    ]
    for number in range(count):
        text = (CONDITIONS[number] if number < len(CONDITIONS) else rng.choice(CONDITIONS)).format(
            w=rng.choice(("20s", "30s", "1m", "100s", "5m")),
            ratio=rng.choice((0.1, 0.5, 1)),
            small=rng.choice((0.05, 0.2, 0.3)),
            count=rng.choice((0, 1, 2, 5)),
        )
        labels = rng.choice(({}, {"severity": "critical"}, {"zone": "of {{ $labels.host }}"}))
        if "zone" in labels:
            text = f"max by (host) ({text})"
        rules.append(AlertRule(f"A{number}", text, duration(), duration(), labels))
    return RuleGroup("drawn", rules)


BITS = 50
"""The number of ticks whose states fit into the digits of one number."""


def history(name: str, begin: int) -> tuple[str, list[float]]:
    """Return a query for the ticks, as bits of a number, at which each series exists."""
    span = (BITS - 1) * STEP
    bits = f"2 ^ (time() / {STEP} - {begin})"
    query = f"sum_over_time(({name} * 0 + {bits})[{span}s:{STEP}s])"
    return query, [float(begin * STEP + span)]


@needs_promtool
def test_states_of_random_rules_equal_those_of_prometheus(tmp_path: Path) -> None:
    series = [drawn_series(Random(seed), TICKS) for seed in range(3)]
    groups = [drawn_rules(Random(seed), 36) for seed in range(3)]
    begins = range(0, TICKS, BITS)
    cases = [
        Case(own, rule_file([group]), [history(ALERTS, begin) for begin in begins])
        for own, group in zip(series, groups, strict=True)
    ]
    states = firing = 0
    for own, group, answer in zip(series, groups, answers(tmp_path, cases), strict=True):
        evaluator = SeriesEvaluator(
            [group, RecordingRule("all", "count(ALERTS)")], Source(own), prometheus=2
        )
        evaluator.evaluate((TICKS - 1) * STEP)
        assert evaluator.failures == []
        ticks = np.arange(TICKS) * STEP * 1000
        keys, _, present = Evaluation(evaluator._store, ticks).vector(parse(ALERTS))
        for begin in begins:
            (query, (time,)) = history(ALERTS, begin)
            found = {
                without(labels, (NAME,)): float(sum(2.0**tick for tick in np.flatnonzero(row)))
                for labels, row in zip(keys, present[:, begin : begin + BITS], strict=True)
                if row.any()
            }
            assert found == answer[query, time]
        states += TICKS * len(evaluator.rules)
        firing += present[[("alertstate", "firing") in labels for labels in keys]].sum()
    assert states >= 5000
    assert firing >= 2000


QUERIES = (
    "depth offset 1m",
    'depth{zone!="eu"}',
    'depth{host=~"db|web"}',
    "rate(requests_total[1m])",
    "increase(requests_total[50s])",
    "delta(depth[2m])",
    "irate(requests_total[1m])",
    "idelta(depth[1m])",
    "rate(requests_total[5m] offset 30s)",
    "avg_over_time(level[1m])",
    "sum_over_time(level[2m])",
    "min_over_time(depth[100s])",
    "max_over_time(depth[100s])",
    "count_over_time(depth[1m])",
    "last_over_time(depth[1m])",
    "present_over_time(depth[1m])",
    "stddev_over_time(depth[1m])",
    "stdvar_over_time(level[1m])",
    "quantile_over_time(0.7, level[2m])",
    "changes(depth[2m])",
    "resets(depth[2m])",
    "deriv(depth[2m])",
    "predict_linear(depth[2m], 60)",
    "sum(depth)",
    "avg by (zone) (depth)",
    "min without (zone) (depth)",
    "max by (host) (depth)",
    "count by (host) (depth)",
    "group by (zone) (depth)",
    "stddev(depth)",
    "quantile by (host) (0.9, depth)",
    "depth + level",
    "depth % 3",
    "2 ^ depth / 3 - 1",
    "3 < depth",
    "depth > bool level",
    "depth == level or level",
    'depth and on (host) level{zone="eu"}',
    'depth unless on (host) level{zone="eu"}',
    "depth * on (host) group_left sum by (host) (level)",
    "sum by (host) (level) * on (host) group_right depth",
    'depth * on (host) group_left (zone) level{zone="eu"}',
    "depth + on (host) level",
    'depth > on (host) level{zone="us"}',
    'absent(depth{host="db", zone="eu"})',
    'absent_over_time(depth{host="db", zone!="eu"}[1m])',
    "-abs(level)",
    "clamp(depth, 1, 4)",
    "round(level, 0.5)",
    "sgn(level)",
    'scalar(depth{host="db", zone="eu"}) + time()',
    "hour() + minute()",
    "day_of_year() + day_of_year(vector(1e9)) + day_of_month(vector(1e9))",
    "max_over_time(sum by (host) (rate(requests_total[1m]))[5m:30s])",
    "avg_over_time((depth > 1)[2m:])",
    "quantile_over_time(0.5, level[3m:20s] offset 45s)",
    "sum_over_time(max_over_time(depth[1m])[2m:15s])",
    "absent_over_time((depth > 100)[1m:])",
    "min_over_time((depth + on (host) level)[1m:])",
    "sum by (zone) (topk by (zone) (2, depth))",
    "sum(bottomk(3, depth + level))",
    'count_values("depth", depth)',
    'count_values by (zone) ("level", level * 1e-7)',
    "time() - timestamp(requests_total)",
    "timestamp(depth + 1)",
    "depth @ 100 offset 20s",
    "rate(requests_total[1m] @ 400)",
    "max_over_time(depth[2m:20s] @ 300)",
    "depth offset -40s",
    "1 * depth atan2 level",  # 2.42 keeps the name of the metric, later versions drop it
    "holt_winters(depth[3m], 0.3, 0.6)",
    'count by (__name__) ({host="db"})',
    '{__name__=~"depth|level", zone="eu"} > 1',
    'rate({__name__=~".*_total"}[1m])',
    'absent({host="none"})',
    'depth{host=~"x|(?i)y|DB", zone=~"[[:lower:]][[:^digit:]]"}',
    r"depth{host=~`\Qd\E\x{62}\z|\p{Ll}[e&]b`}",
    r"depth{host=~`[\w-.]+`, zone=~`[\d-e][^\s-a]`}",
    'depth{host=~"d{,2}b|web"}',  # no repetition in RE2
    "-2 ^ 2 * depth - 0x10 - 010 % 3 ^ 2 ^ 0.5",
    'label_replace(depth, "where", "$1-$2", "zone", "(.)(.*)")',
    'label_join(depth, "where", "-", "host", "zone")',
)


def with_open_windows(query: str) -> str:
    """Return a query that reads in Prometheus 2 the samples that it reads in Prometheus 3."""
    shorter = re.sub(r"\[(\d+[sm])", lambda found: f"[{seconds(found[1]) * 1000 - 1:.0f}ms", query)
    return shorter.replace("ms:]", "ms:15s]")


@needs_promtool
@pytest.mark.parametrize("version", [2, 3])
def test_values_equal_those_of_prometheus(tmp_path: Path, version: int) -> None:
    asked = {query: query for query in QUERIES}
    if version == 3:  # extrapolation depends on the length of the window; see test_versions.py
        windows = (q for q in QUERIES if "[" in q and not re.search(r"\b(rate|increase|delta)", q))
        asked = {query: with_open_windows(query) for query in windows}
    times = [30.0, 97.5, 300.0, 450.0, 735.0]
    series = drawn_series(Random(7), TICKS)
    (answer,) = answers(tmp_path, [Case(series, "", [(query, times) for query in asked.values()])])
    ticks = np.array(times) * 1000
    for query, text in asked.items():
        store = SampleStore(source_of(series), [], 600, prometheus=version)
        store.read(0, 10**6)
        evaluation = Evaluation(store, ticks.astype(int))
        with np.errstate(all="ignore"):
            keys, values, present = evaluation.vector(parse(query))
        failed = np.any([np.zeros(len(times)), *evaluation.failures.values()], axis=0)
        for tick, time in enumerate(times):
            there = [row for row in range(len(keys)) if present[row, tick]]
            found = {keys[row]: values[row, tick] for row in there}
            expected = answer.get((text, time), {})
            if isinstance(expected, str):
                assert failed[tick], (query, time, expected)
            else:
                assert not failed[tick], (query, time)
                assert found == pytest.approx(expected, rel=1e-12, nan_ok=True), (query, time)
