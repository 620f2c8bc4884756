"""Rules over series in a running simulation, and on its recording."""

from random import Random

import pytest

from foundation_lab import Simulation
from foundation_lab.alerting import PatternRule, backtest, watch
from foundation_lab.alerting.notifying.notifiers import InMemoryNotifier
from foundation_lab.alerting.on_series.rules import AlertRule, RecordingRule, RuleGroup
from tests.alerting.driving import finished, opened, playing

ERRORS = 'sum(increase(request_finished_total{outcome!="ok"}[1m]))'
RULES = [
    RuleGroup(
        "requests",
        [
            RecordingRule("requests:increase1m", "sum(increase(request_finished_total[1m]))"),
            AlertRule("HighErrorRatio", f"{ERRORS} / requests:increase1m > 0.3", "30s"),
        ],
    ),
    AlertRule(
        "NoTraffic",
        'absent(request_finished_total{client="web"})',
        labels={"severity": "info"},
        annotations={"summary": "{{ $labels.client }} is silent"},
    ),
    PatternRule(name="open", event="circuit_breaker.state_change", quiet_period=60),
]


def traffic(seed: int) -> list[tuple[float, object]]:
    rng = Random(seed)
    script: list[tuple[float, object]] = [(20.0, opened())]
    for second in range(30, 900):
        bad = 0.6 if 200 < second < 400 else 0.02
        script.append((float(second), finished("error" if rng.random() < bad else "ok")))
    return sorted(script, key=lambda each: each[0])


def test_live_alerts_equal_those_of_the_recording() -> None:
    sim = playing(traffic(1))
    memory = InMemoryNotifier("memory")
    with watch(sim, RULES, notifiers=[memory]) as alerts:
        sim.run(until=905)
    live = alerts.history
    later = backtest(sim.recording, RULES, notifiers=["memory"])
    assert [step.state for step in live.steps if getattr(step, "rule", "") == "HighErrorRatio"] == [
        "pending",
        "firing",
        "resolved",
    ]
    assert live.transitions.drop("cause").equals(later.transitions.drop("cause"))
    assert live.deliveries.equals(later.deliveries)
    recorded = sim.recording.frame("alert.firing")
    assert recorded["rule"].to_list() == ["NoTraffic", "open", "HighErrorRatio"]
    assert len(memory.notifications) == live.deliveries.height


def test_annotations_name_the_labels_and_the_value() -> None:
    sim = playing(traffic(1))
    with watch(sim, RULES) as alerts:
        sim.run(until=60)
    first = alerts.history.steps[0]
    assert (first.time, first.severity) == (0.0, "info")
    assert first.annotations == {"summary": "web is silent"}
    assert first.labels == {"alertname": "NoTraffic", "client": "web", "severity": "info"}


def test_group_between_the_samples_needs_shorter_ticks() -> None:
    group = RuleGroup("often", [AlertRule("Busy", "rate(request_finished_total[1m]) > 0.9")], 10)
    with pytest.raises(ValueError, match=r"'often' \(10 s\) .* sim.observe\(every=5\)"):
        watch(playing([]), [group])
    sim = playing(traffic(2))
    sim.observe(every=5)
    with watch(sim, [group]) as alerts:
        sim.run(until=200)
    later = backtest(sim.recording, [group], every=5)
    assert alerts.history.transitions.equals(later.transitions)
    assert {time % 10 for time in later.transitions["time"]} == {0}
    assert later.transitions.height


def test_backtest_of_a_run_without_events_finds_what_is_absent() -> None:
    sim = Simulation(seed=1)
    sim.run(until=60)
    rule = AlertRule("Silent", "absent(request_finished_total)", for_=30)
    assert backtest(sim.recording, [rule]).episodes["firing_at"].to_list() == [30]
