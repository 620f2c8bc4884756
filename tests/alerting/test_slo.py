import subprocess
from pathlib import Path

import pytest

from foundation_lab.alerting.on_series.evaluator import SeriesEvaluator
from foundation_lab.alerting.on_series.rules import rule_file
from foundation_lab.alerting.slo import error_budget, slo
from foundation_lab.telemetry.metrics.series import Series
from foundation_lab.telemetry.promql.selector import selector
from tests.alerting.promql.drawn import Source
from tests.alerting.promql.promtool import needs_promtool

TOTAL = selector("requests_total")
GOOD = selector("requests_total", {"outcome": "ok"})
MINUTE = 60.0


def traffic(hours: int, per_minute: float, failing: range) -> Source:
    """Return counters with one sample a minute; half of the requests fail in some minutes."""
    times = [minute * MINUTE for minute in range(hours * 60)]
    good, bad = [0.0], [0.0]
    for minute in range(1, len(times)):
        failed = per_minute / 2 if minute in failing else 0.0
        good.append(good[-1] + per_minute - failed)
        bad.append(bad[-1] + failed)
    return Source(
        [
            Series("requests_total", {"outcome": "ok"}, times, good),
            Series("requests_total", {"outcome": "error"}, times, bad),
        ]
    )


def fired(source: Source, hours: int) -> list[tuple[str, float]]:
    group = slo("checkout", good=GOOD, total=TOTAL, objective=0.999)
    changes = SeriesEvaluator([group], source, every=MINUTE).evaluate(hours * 3600)
    return [(each.rule, each.time / MINUTE) for each in changes if each.state == "firing"]


def test_fast_burn_pages_within_minutes() -> None:
    # 1.44 % of the 6000 requests of an hour are 86 failures; there are 50 a minute.
    rules = dict(fired(traffic(12, 100, range(360, 380)), 12))
    assert rules["checkout_burn_rate_1h"] == 361


def test_single_failure_with_little_traffic_does_not_fire() -> None:
    assert fired(traffic(12, 2, range(360, 361)), 12) == []


def test_total_outage_from_the_beginning_fires() -> None:
    times = [minute * MINUTE for minute in range(60)]
    errors = [minute * 100.0 for minute in range(60)]
    source = Source([Series("requests_total", {"outcome": "error"}, times, errors)])
    assert fired(source, 1)[0][0] == "checkout_burn_rate_1h"


def test_error_budget_is_used_up_by_failures() -> None:
    source = traffic(10, 100, range(300, 301))
    left = error_budget(source, good=GOOD, total=TOTAL, objective=0.999, until=9 * 3600)
    assert left.columns == ["time", "total", "failed", "left"]
    before, after = left.row(3, named=True), left.row(8, named=True)
    assert before["left"] == pytest.approx(1)
    # After nine hours, 50 of about 54 000 requests have failed; 54 may fail.
    assert after["failed"] == pytest.approx(50, rel=0.01)
    assert after["left"] == pytest.approx(1 - 50 / 54, abs=0.01)


@pytest.mark.parametrize("objective", [0, 1, 99.9])
def test_objective_in_percent_is_refused(objective: float) -> None:
    with pytest.raises(ValueError, match=r"such as 0\.999"):
        slo("checkout", good=GOOD, total=TOTAL, objective=objective)


@needs_promtool
def test_rules_pass_the_check_of_prometheus(tmp_path: Path) -> None:
    file = tmp_path / "rules.yaml"
    group = slo("checkout", good=GOOD, total=TOTAL, objective=0.999, by=["client"])
    file.write_text(rule_file([group]), encoding="utf-8")
    run = subprocess.run(
        ["promtool", "check", "rules", file], capture_output=True, text=True, check=False
    )
    assert run.returncode == 0, run.stderr
    assert "4 rules found" in run.stdout
