"""Rules follow the wall clock, and each change is announced once."""

from foundation_lab.alerting import AlertRule, PatternRule
from foundation_lab.collecting.alarms import Alarms
from foundation_lab.collecting.growing import Growing
from foundation_lab.collecting.monitor import Monitor
from foundation_lab.output.progress import Progress
from tests.collecting.sending import START, in_json, post, request_at

NO_TRAFFIC = AlertRule("NoTraffic", "sum(rate(request_finished_total[15s])) == 0")


def look(alarms, receiver, second):
    changes = alarms.changes(Growing(receiver.folder).recording(START + second), START + second)
    return [(round(each.time - START), each.state) for each in changes]


def test_application_that_hangs_raises_an_alert(receiver):
    alarms = Alarms([NO_TRAFFIC])
    post(receiver.url, in_json(*map(request_at, range(20))))
    assert look(alarms, receiver, 21) == []
    assert look(alarms, receiver, 41) == [(30, "firing")]
    assert look(alarms, receiver, 46) == []
    post(receiver.url, in_json(*map(request_at, range(47, 60))))
    assert look(alarms, receiver, 49) == []
    assert look(alarms, receiver, 60) == [(50, "resolved")]


def test_application_that_hangs_at_its_start_gets_one_warning(receiver, monkeypatch):
    now, lines = 0, []
    monkeypatch.setattr("foundation_lab.collecting.monitor.time.monotonic", lambda: now)
    monitor = Monitor(receiver, [NO_TRAFFIC], lines.append)
    for now in (20, 40, 60):
        monitor.look_if_due(Progress("shop", "events"), shares_terminal=True)
        assert len(lines) == (now > 30)
    assert "no telemetry has arrived in 30 s" in lines[0]


def test_late_spans_withdraw_an_alert(receiver):
    alarms = Alarms([NO_TRAFFIC])
    post(receiver.url, in_json(*map(request_at, range(20))))
    assert look(alarms, receiver, 41) == [(30, "firing")]
    post(receiver.url, in_json(*map(request_at, range(20, 42))))
    assert look(alarms, receiver, 42) == [(42, "withdrawn")]


def test_alert_between_two_looks_is_announced(receiver):
    alarms = Alarms([PatternRule(name="any", event="request.finished", quiet_period=2)])
    post(receiver.url, in_json(request_at(0)))
    assert look(alarms, receiver, 9) == [(0, "firing"), (2, "resolved")]
    assert look(alarms, receiver, 10) == []
