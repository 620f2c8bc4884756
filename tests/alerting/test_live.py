from collections.abc import Callable, Generator
from typing import Any

import polars as pl
import pytest

from foundation_lab.alerting import (
    EscalationStep,
    InMemoryNotifier,
    Notification,
    PatternRule,
    Route,
    ThresholdRule,
    backtest,
    watch,
)
from foundation_lab.errors import UnknownName
from foundation_lab.reporting import summarise
from foundation_lab.simulation.engine import Simulation
from foundation_lab.telemetry import Record, catalogue, events
from tests.alerting.driving import BREAKER, REQUEST, closed, finished, opened, playing


def errors(**more: Any) -> ThresholdRule:
    arguments: dict[str, Any] = {"window": 10, "threshold": 2, "compare": ">=", **more}
    return ThresholdRule(name="errors", event=REQUEST, where={"outcome": "error"}, **arguments)


def breaker(**more: Any) -> PatternRule:
    return PatternRule(
        name="open",
        event=BREAKER,
        by="service_id",
        where={"to": "open"},
        resolve_where={"to": "closed"},
        **more,
    )


class Broken:
    """A notifier that always fails."""

    name = "broken"

    def notify(self, notification: Notification) -> None:
        raise ConnectionError(notification.alert_id)

    def flush(self) -> None:
        raise TimeoutError


def alert_events(sim: Simulation) -> list[tuple[float, str]]:
    found = sim.recording.events.filter(pl.col("event").str.starts_with("foundation.alert."))
    return [(time, name.rsplit(".", 1)[-1]) for time, name in found.select("time", "event").rows()]


def test_every_alert_event_of_the_catalogue_is_emitted() -> None:
    sim = playing([(1, opened()), (20, closed())])
    mail, boss = InMemoryNotifier("mail"), InMemoryNotifier("boss")
    rule = breaker(for_=5, escalate_after=10, escalate_to="boss")
    routes = [Route(notifiers=["mail"]), Route(notifiers=["mail"], group_wait=1)]
    alerts = watch(sim, [rule], notifiers=[mail, boss], routes=routes)
    sim.call_at(18, lambda: alerts.acknowledge("open/db#1", by="Ann"))
    sim.run(until=25)
    emitted = {name for name in sim.recording.counts if name.startswith("foundation.alert.")}
    assert emitted == {name for name in catalogue if name.startswith("foundation.alert.")}
    assert alert_events(sim) == [
        (1, "pending"),
        (6, "firing"),
        (6, "notified"),
        (7, "notified"),
        (7, "grouped"),
        (16, "escalated"),
        (16, "notified"),
        (18, "acknowledged"),
        (20, "resolved"),
        (20, "notified"),
        (20, "notified"),
    ]
    (acknowledged,) = sim.recording.frame(events.alert.Acknowledged).rows(named=True)
    assert (acknowledged["by"], acknowledged["duration"]) == ("Ann", 12)


def hosts(up: float) -> Simulation:
    """Return a simulation in which the breakers of twenty hosts open at 1 s, and close later."""
    names = [f"host-{number}" for number in range(20)]
    return playing([*((1, opened(name)) for name in names), *((up, closed(n)) for n in names)])


def test_twenty_hosts_that_go_down_and_up_cause_two_notifications() -> None:
    sim = hosts(up=100)
    mail = InMemoryNotifier("mail")
    rule = breaker(severity="critical", description="A breaker is open")
    route = Route(notifiers=["mail"], group_by=["alertname"])
    with watch(sim, [rule], notifiers=[mail], routes=[route]) as alerts:
        sim.run(until=1000)
    firing, resolved = mail.notifications
    assert (firing.time, firing.state, resolved.time, resolved.state) == (
        31,
        "firing",
        331,
        "resolved",
    )
    assert (firing.rule, firing.key, firing.severity) == ("open", "", "critical")
    assert firing.group == firing.alert_id == resolved.alert_id == '{}:{alertname="open"}'
    assert [each.key for each in firing.alerts] == [f"host-{number}" for number in range(20)]
    assert sim.recording.counts["foundation.alert.notified"] == 2
    assert {(a.notified, a.undelivered) for a in summarise(sim.recording).alerts} == {(2, 0)}
    assert alerts.history.deliveries["alerts"].to_list() == [20, 20]
    tested = backtest(sim.recording, [rule], routes=[route], notifiers=["mail"])
    assert tested.steps == alerts.history.steps


def test_backtest_acknowledges_alerts_when_the_run_did() -> None:
    sim = hosts(up=500)
    rule = breaker(repeat_interval=50)
    escalation = [
        EscalationStep(after=60, notifiers=["lead"]),
        EscalationStep(after=120, notifiers=["boss"]),
    ]
    route = Route(notifiers=["mail"], group_by=["alertname"], escalation=escalation)
    notifiers = [InMemoryNotifier(name) for name in ("mail", "lead", "boss")]
    alerts = watch(sim, [rule], notifiers=notifiers, routes=[route])
    sim.call_at(100, lambda: alerts.acknowledge(notifiers[0].notifications[0].group, by="Ann"))
    sim.run(until=1000)
    alerts.finish()
    assert sim.recording.counts["foundation.alert.acknowledged"] == 20
    assert [len(each.notifications) for each in notifiers] == [2, 2, 0]
    names = [each.name for each in notifiers]
    tested = backtest(sim.recording, [rule], routes=[route], notifiers=names)
    assert tested.steps == alerts.history.steps


def test_alert_events_describe_the_transitions() -> None:
    sim = playing([(1, opened()), (20, closed())])
    watch(
        sim,
        [breaker(for_=5, severity="critical", escalate_after=10, escalate_to="boss")],
        notifiers=[InMemoryNotifier("boss")],
    )
    sim.run()
    firing = sim.recording.frame(events.alert.Firing).row(0, named=True)
    assert (firing["alert_id"], firing["key"], firing["severity"], firing["value"]) == (
        "open/db#1",
        "db",
        "critical",
        1.0,
    )
    assert sim.recording.frame(events.alert.Resolved)["duration"].to_list() == [14]
    escalated = sim.recording.frame(events.alert.Escalated).row(0, named=True)
    assert (escalated["level"], escalated["notifier"], escalated["duration"]) == (1, "boss", 10)


def test_causes_link_the_notification_to_the_triggering_event() -> None:
    sim = playing([(1, finished()), (2, opened())])
    watch(sim, [breaker(for_=5)], notifiers=[InMemoryNotifier("mail")])
    sim.run()
    causes = dict(sim.recording.events.select("sequence", "cause").iter_rows())
    names = dict(sim.recording.events.select("sequence", "event").iter_rows())
    notified = next(n for n, name in names.items() if name == "foundation.alert.notified")
    firing = causes[notified]
    assert names[firing] == "foundation.alert.firing"
    assert names[causes[firing]] == BREAKER


def test_alerts_do_not_become_the_cause_of_unrelated_events() -> None:
    sim = playing([(1, opened())])
    watch(sim, [breaker(for_=3)])
    sim.call_at(5, lambda: sim.telemetry.emit(finished()))
    sim.run()
    assert sim.recording.frame("alert.firing")["time"].to_list() == [4]
    assert sim.recording.frame(REQUEST)["cause"].to_list() == [None]


def test_handlers_of_alert_events_see_the_new_state() -> None:
    sim = playing([(1, opened()), (2, closed())])
    alerts = watch(sim, [breaker()])
    seen = []
    sim.telemetry.attach("look", "alert", lambda record: seen.append((record.name, alerts.active)))
    sim.run()
    assert seen == [
        ("foundation.alert.firing", {"open/db#1": "firing"}),
        ("foundation.alert.resolved", {}),
    ]


def test_firing_alert_does_not_keep_a_run_from_ending() -> None:
    sim = playing([(1, opened())])
    rule = breaker(repeat_interval=10, repeat_limit=3, escalate_after=5, escalate_to="boss")
    alerts = watch(sim, [rule], notifiers=[InMemoryNotifier("boss"), InMemoryNotifier("mail")])
    sim.run()
    assert sim.now == 31
    assert alerts.active == {"open/db#1": "firing"}


def test_cancelled_deadline_does_not_advance_the_clock() -> None:
    sim = playing([(1, opened()), (2, closed())])
    watch(sim, [breaker(for_=100)])
    sim.run()
    assert sim.now == 2


def test_window_expires_without_events_from_the_model() -> None:
    sim = playing([(1, finished("error")), (2, finished("error"))])
    watch(sim, [errors()])
    sim.run()
    assert alert_events(sim) == [(2, "firing"), (11.000000001, "resolved")]


def test_notifier_failure_is_recorded_and_the_run_continues() -> None:
    sim = playing([(1, opened()), (2, closed())])
    mail = InMemoryNotifier("mail")
    alerts = watch(sim, [breaker()], notifiers=[Broken(), mail])
    sim.run()
    alerts.finish()
    frame = sim.recording.frame("alert.notified")
    assert frame.select("notifier", "state", "delivered").rows() == [
        ("broken", "firing", False),
        ("mail", "firing", True),
        ("broken", "resolved", False),
        ("mail", "resolved", True),
    ]
    assert alerts.failures == [
        "broken: ConnectionError: open/db#1",
        "broken: ConnectionError: open/db#1",
        "broken: TimeoutError: ",
    ]
    assert "foundation.telemetry.handler.failure" not in sim.recording.counts


def test_alerts_continue_after_a_handler_raised() -> None:
    sim = playing([(1, opened()), (2, closed())])
    watch(sim, [breaker()], notifiers=[InMemoryNotifier("mail")])

    def broken(record: Record) -> None:
        raise RuntimeError(record.name)

    sim.telemetry.attach("broken", "alert.firing", broken)
    with pytest.warns(RuntimeWarning, match="'broken'"):
        sim.run()
    assert [name for _, name in alert_events(sim)] == ["firing", "notified", "resolved", "notified"]


def test_reactions_to_an_alert_follow_all_events_of_the_alert() -> None:
    sim = playing([(1, opened())])
    watch(sim, [breaker()], notifiers=[InMemoryNotifier("mail")])
    sim.telemetry.attach("heal", "alert.firing", lambda _: sim.telemetry.emit(closed()))
    sim.run()
    assert alert_events(sim) == [(1, "firing"), (1, "notified"), (1, "resolved"), (1, "notified")]


def test_rule_about_alerts_does_not_trigger_itself() -> None:
    sim = playing([(1, opened("db")), (2, opened("web"))])
    meta = PatternRule(name="meta", event="alert.firing", by="alert_id", quiet_period=60)
    watch(sim, [breaker(), meta])
    sim.run(until=10)
    assert sim.recording.frame("alert.firing")["alert_id"].to_list() == [
        "open/db#1",
        "meta/open/db#1#1",
        "open/web#1",
        "meta/open/web#1#1",
    ]


def test_notifications_have_the_rule_and_the_time() -> None:
    sim = playing([(1, opened())])
    mail = InMemoryNotifier("mail")
    rule = breaker(description="The breaker is open", severity="critical")
    watch(sim, [rule], notifiers=[mail], routes=[Route(notifiers=["mail"])])
    sim.run()
    assert mail.notifications == [
        Notification(
            state="firing",
            alert_id="open/db#1",
            rule="open",
            key="db",
            severity="critical",
            description="The breaker is open",
            value=1.0,
            time=1.0,
            labels={"service_id": "db", "alertname": "open", "severity": "critical"},
            firing_at=1.0,
            reason="first notification",
        )
    ]


def test_acknowledged_alert_is_not_escalated() -> None:
    sim = playing([(1, opened())])
    boss = InMemoryNotifier("boss")
    alerts = watch(sim, [breaker(escalate_after=5, escalate_to="boss")], notifiers=[boss])
    sim.call_at(3, lambda: alerts.acknowledge("open/db#1"))
    sim.run()
    assert boss.notifications == []
    assert sim.now == 3


def test_finish_processes_deadlines_of_the_final_instant() -> None:
    sim = playing([(1, opened())])
    with watch(sim, [breaker(for_=4)]) as alerts:
        sim.run(until=5)
        assert alerts.active == {"open/db#1": "pending"}
    assert alerts.active == {"open/db#1": "firing"}


def test_finished_watch_ignores_events() -> None:
    sim = playing([(1, opened()), (7, finished("error")), (7, finished("error"))])
    alerts = watch(sim, [breaker(for_=20), errors()])
    sim.run(until=5)
    alerts.finish()
    alerts.finish()
    sim.run()
    assert sim.now == 7
    assert alert_events(sim) == [(1, "pending")]


def test_watch_ignores_earlier_events() -> None:
    sim = playing([(1, opened()), (3, opened("web"))])
    sim.run(until=2)
    alerts = watch(sim, [breaker()])
    sim.run()
    assert list(alerts.active) == ["open/web#1"]
    assert (alerts.start, alerts.first) == (2.0, 1)


def test_watching_does_not_change_the_behaviour_of_a_model() -> None:
    def run(attach: Callable[[Simulation], object]) -> list[tuple[float, str, str]]:
        sim = Simulation(seed=5)
        attach(sim)

        def model(name: str) -> Generator[Any, Any, None]:
            for _ in range(50):
                yield sim.timeout(sim.stream(name).expovariate(1.0))
                outcome = "error" if sim.stream(name).random() < 0.5 else "ok"
                sim.telemetry.emit(finished(outcome, client=name))

        for name in ("a", "b"):
            sim.process(model(name), name=name)
        sim.run()
        frame = sim.recording.frame(REQUEST)
        return frame.select("time", "client", "outcome").rows()

    rule = errors(metric="rate", threshold=0.1, for_=1, by="client")
    assert run(lambda sim: watch(sim, [rule])) == run(lambda _: None)


def test_watch_without_rules_has_an_empty_history() -> None:
    sim = playing([(1, opened())])
    alerts = watch(sim, [])
    sim.run()
    alerts.finish()
    assert alerts.history.counts.is_empty()


def test_duplicate_notifier_names_are_rejected() -> None:
    with pytest.raises(ValueError, match="must be unique"):
        watch(Simulation(), [breaker()], notifiers=[InMemoryNotifier(), InMemoryNotifier()])


def test_rule_with_an_unknown_notifier_is_rejected() -> None:
    with pytest.raises(UnknownName, match="mail"):
        watch(Simulation(), [breaker(notifiers="mial")], notifiers=[InMemoryNotifier("mail")])


def test_notified_events_are_emitted_without_notifiers() -> None:
    sim = playing([(1, opened())])
    watch(sim, [breaker(notifiers="pager")])
    sim.run()
    notified = sim.recording.frame("alert.notified")
    assert notified.select("notifier", "delivered").rows() == [("pager", False)]


def test_watch_and_history_have_a_one_line_repr() -> None:
    sim = playing([(1, opened())])
    alerts = watch(sim, [breaker()])
    sim.run()
    assert repr(alerts) == "<Watch 'alerts': 1 rules, 1 active alerts>"
    assert alerts.history.frame["firing_at"].count() == 1
