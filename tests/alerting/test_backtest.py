from cProfile import Profile
from pathlib import Path
from typing import Any

import polars as pl
import pytest
from hypothesis import given, settings, strategies as st

from foundation_lab.alerting import (
    AlertRule,
    InMemoryNotifier,
    PatternRule,
    Route,
    RuleGroup,
    ThresholdRule,
    backtest,
    watch,
)
from foundation_lab.alerting.on_events.recorded_events import observations
from foundation_lab.recording.recording import Recording
from foundation_lab.simulation.engine import Simulation
from foundation_lab.telemetry import Event, events
from tests.alerting.driving import BREAKER, REQUEST, closed, finished, opened, playing

NOTIFIERS = ("mail", "boss")
RULES: list[ThresholdRule | PatternRule] = [
    ThresholdRule(
        name="count", event=REQUEST, where={"outcome": "error"}, window=4, threshold=1, for_=2
    ),
    ThresholdRule(
        name="ratio",
        event="request",
        where={"outcome": {"not": None}},
        metric="ratio",
        matching={"outcome": {"not": "ok"}},
        by="client",
        window=3,
        threshold=0.5,
        compare=">=",
        min_events=2,
        keep_firing_for=1,
        escalate_after=2,
        escalate_to="boss",
    ),
    ThresholdRule(
        name="slow",
        event=REQUEST,
        metric="percentile",
        quantile=0.75,
        measurement="duration",
        window=5,
        threshold=0.5,
        by=["service", "outcome"],
    ),
    ThresholdRule(name="silent", event=REQUEST, window=3, threshold=1, compare="<", for_=1),
    PatternRule(
        name="open",
        event=BREAKER,
        by="service_id",
        where={"to": "open"},
        resolve_where={"to": "closed"},
        repeat_interval=1,
        repeat_limit=2,
    ),
    PatternRule(name="often", event="**", count=3, window=2, quiet_period=1, notifiers=["boss"]),
    PatternRule(name="own", event="shop.order", where={"vip": True}, by="amount", quiet_period=2),
    PatternRule(name="meta", event="alert.firing", by="rule", count=2, window=9, quiet_period=3),
]

EVENTS = st.one_of(
    st.builds(
        finished,
        st.sampled_from(["ok", "error", "timeout"]),
        st.sampled_from(["web", "app"]),
        st.sampled_from([0.1, 0.5, 1.0, float("nan")]),
    ),
    st.builds(opened, st.sampled_from(["db", "web"])),
    st.builds(closed, st.sampled_from(["db", "web"])),
    st.builds(events.request.Started, st.just("web")),
)
SCRIPTS = st.lists(
    st.tuples(st.sampled_from([0, 0, 0.5, 1, 1.5, 3, 12]), EVENTS), min_size=30, max_size=60
)
"""Long scripts, since a run and its recording cost much more than an event; none of the rules looks
back 12 s, so that pause begins a new story."""


@settings(deadline=None, max_examples=25)
@given(
    gaps=SCRIPTS,
    until=st.sampled_from([None, 15.0, 47.5]),
    healing=st.booleans(),
    begin=st.sampled_from([None, 2.0]),
)
def test_backtest_history_equals_that_of_the_running_simulation(
    *, gaps: list[tuple[float, Event]], until: float | None, healing: bool, begin: float | None
) -> None:
    script, now = [], 0.0
    for gap, event in gaps:
        now += gap
        script.append((now, event))
    sim = playing(script)
    if begin is not None:
        sim.run(until=begin)
    memories = [InMemoryNotifier(name) for name in NOTIFIERS]
    alerts = watch(sim, RULES, notifiers=memories)
    if healing:
        sim.telemetry.attach("heal", "alert.firing", lambda record: react(sim, record["key"]))
    sim.run(until=until)
    alerts.finish()
    recording = sim.recording
    tested = backtest(recording, RULES, notifiers=NOTIFIERS, start=alerts.start, first=alerts.first)
    assert tested.steps == alerts.history.steps
    assert tested.transitions.equals(alerts.history.transitions)
    for state in ("pending", "firing", "resolved"):
        recorded = recording.frame(f"alert.{state}").select("time", "rule", "alert_id", "key")
        mine = tested.transitions.filter(state=state).select(recorded.columns)
        assert mine.equals(recorded)
    notified = recording.frame("alert.notified").select("time", "alert_id", "notifier", "state")
    assert tested.deliveries.select(notified.columns).equals(notified)
    assert sum(len(notifier.notifications) for notifier in memories) == notified.height


def react(sim: Simulation, key: str) -> None:
    if key in ("db", "web"):
        sim.telemetry.emit(closed(key))
    sim.telemetry.emit("shop.order", {"amount": 3}, {"vip": True})


def story() -> Recording:
    """Return a run in which a breaker opens twice and errors occur intermittently."""
    script: list[tuple[float, Event]] = [(t, finished("error")) for t in range(10)]
    script += [(10, opened()), (15, closed()), (20, opened()), (25, finished())]
    sim = playing(script)
    sim.run(until=30)
    return sim.recording


BREAKER_RULE = PatternRule(
    name="open",
    event=BREAKER,
    by="service_id",
    where={"to": "open"},
    resolve_where={"to": "closed"},
    for_=2,
    escalate_after=4,
    escalate_to="boss",
    notifiers=["mail"],
)


def test_episodes_have_the_times_of_pending_firing_and_resolution() -> None:
    history = backtest(story(), [BREAKER_RULE])
    assert history.episodes.select(
        "alert_id", "state", "pending_at", "firing_at", "resolved_at", "duration"
    ).rows() == [
        ("open/db#1", "resolved", 10, 12, 15, 3),
        ("open/db#2", "firing", 20, 22, None, 8),
    ]


def test_transitions_list_every_change_of_state() -> None:
    history = backtest(story(), [BREAKER_RULE])
    columns = ("time", "rule", "alert_id", "key", "state", "value", "severity", "cause")
    assert history.transitions.columns == list(columns)
    assert history.transitions.row(0) == (
        10,
        "open",
        "open/db#1",
        "db",
        "pending",
        1,
        "warning",
        10,
    )
    assert history.transitions["state"].to_list() == [
        "pending",
        "firing",
        "resolved",
        "pending",
        "firing",
    ]


def test_deliveries_list_the_notifiers() -> None:
    history = backtest(story(), [BREAKER_RULE])
    assert history.deliveries.select("time", "notifier", "state", "level").rows() == [
        (12, "mail", "firing", 0),
        (15, "mail", "resolved", 0),
        (22, "mail", "firing", 0),
        (26, "boss", "firing", 1),
    ]


def test_counts_have_a_row_for_every_rule_including_inactive_ones() -> None:
    quiet = ThresholdRule(name="quiet", event="retry.exhausted", window=60, threshold=3)
    history = backtest(story(), [BREAKER_RULE, quiet])
    assert history.counts.rows() == [
        ("open", 2, 2, 1, 0, 4, 1),
        ("quiet", 0, 0, 0, 0, 0, 0),
    ]


def test_alert_that_never_fires_has_no_duration() -> None:
    rule = PatternRule(
        name="r", event=BREAKER, where={"to": "open"}, resolve_where={"to": "closed"}, for_=7
    )
    history = backtest(story(), [rule])
    assert history.episodes.select("state", "firing_at", "duration").row(0) == (
        "inactive",
        None,
        None,
    )


def test_backtest_applies_routes() -> None:
    rule = PatternRule(name="r", event=BREAKER, quiet_period=1, severity="critical")
    routes = [Route(notifiers=["pager"], severities=["critical"])]
    assert backtest(story(), [rule], routes=routes).deliveries["notifier"][0] == "pager"


def test_backtest_continues_to_the_end_of_the_recording() -> None:
    silent = ThresholdRule(name="s", event=REQUEST, window=3, threshold=1, compare="<", for_=1)
    history = backtest(story(), [silent])
    assert history.transitions["time"].to_list()[-1] == pytest.approx(29)
    assert history.transitions["state"].to_list() == [
        "pending",
        "firing",
        "resolved",
        "pending",
        "firing",
    ]


def test_empty_recording_has_an_empty_history() -> None:
    sim = Simulation()
    sim.run(until=10)
    history = backtest(sim.recording, [BREAKER_RULE])
    assert history.transitions.is_empty()
    assert history.episodes.is_empty()
    assert history.deliveries.schema["level"] == pl.Int64


def test_saved_recording_gives_the_same_history(tmp_path: Path) -> None:
    recording = story()
    loaded = Recording.load(recording.save(tmp_path / "run"))
    rules = [rule for rule in RULES if rule.name != "meta"]
    assert backtest(loaded, rules).steps == backtest(recording, rules).steps


def test_spilled_recording_gives_the_same_history() -> None:
    sim = Simulation(row_limit=5)
    for number in range(23):
        sim.telemetry.emit(opened() if number % 3 else closed())
    rule = PatternRule(
        name="open", event=BREAKER, where={"to": "open"}, resolve_where={"to": "closed"}
    )
    history = backtest(sim.recording, [rule])
    assert history.counts.select("firing", "resolved").row(0) == (8, 7)


def test_backtest_reads_only_rows_that_pass_a_filter() -> None:
    rules = [
        PatternRule(name="a", event=BREAKER, where={"to": "open"}, quiet_period=1),
        PatternRule(name="b", event=REQUEST, where={"duration": {">": 9}}, quiet_period=1),
    ]
    read = [(seen.sequence, seen.fields["to"]) for seen in observations(story(), rules)]
    assert read == [(10, "open"), (12, "open")]


def test_backtest_costs_no_more_with_a_longer_window() -> None:
    sim = Simulation(seed=3)
    draw = sim.stream("requests")

    def requests() -> Any:
        for _ in range(4_000):
            yield sim.timeout(draw.expovariate(100))
            sim.telemetry.emit(finished("error" if draw.random() < 0.3 else "ok"))

    sim.process(requests())
    sim.run()
    recording = sim.recording

    def calls(window: float) -> int:
        """Return the number of function calls of a backtest, in Python and in C."""
        rule = ThresholdRule(
            name="ratio",
            event=REQUEST,
            metric="ratio",
            matching={"outcome": {"not": "ok"}},
            window=window,
            threshold=0.3,
        )
        profile = Profile(builtins=True)
        history = profile.runcall(backtest, recording, [rule])
        assert history.counts["firing"][0] > 0
        return sum(entry.callcount for entry in profile.getstats())

    assert calls(window=20) < 1.5 * calls(window=0.2)


def test_backtest_can_skip_events_before_the_watch() -> None:
    sim = Simulation(seed=1)
    sim.telemetry.emit(opened())
    alerts = watch(sim, [BREAKER_RULE])
    sim.run(until=10)
    assert alerts.history.transitions.is_empty()
    assert backtest(sim.recording, [BREAKER_RULE], first=alerts.first).transitions.is_empty()
    assert backtest(sim.recording, [BREAKER_RULE]).counts["firing"].to_list() == [1]


def test_nan_counts_as_missing_in_a_simulation_and_in_a_recording() -> None:
    sim = playing([(1, finished(duration=float("nan"))), (2, finished())])
    rule = PatternRule(name="r", event=REQUEST, where={"duration": None}, quiet_period=5)
    alerts = watch(sim, [rule])
    sim.run()
    assert alerts.history.counts["firing"].to_list() == [1]
    assert backtest(sim.recording, [rule]).steps == alerts.history.steps


@pytest.mark.parametrize(("interval", "until"), [(10, 21), (10, 20), (20, 20), (20, 30)])
def test_group_is_evaluated_after_the_last_sample(interval: int, until: int) -> None:
    sim = Simulation(seed=1)
    sim.call_at(12, lambda: sim.telemetry.emit("disk.failed"))
    sim.run(until=until)
    rules = [RuleGroup("g", [AlertRule("Disk", "disk_failed_total > 0")], interval=interval)]
    assert backtest(sim.recording, rules, every=15).episodes["firing_at"].to_list() == [20]
