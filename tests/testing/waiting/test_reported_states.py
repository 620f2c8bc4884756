"""The named waits and the assertions work on the events of one's own application."""

import threading

import pytest

from foundation_lab import Backend, Cache, Recording, Simulation, lab, telemetry, testing
from foundation_lab.errors import UnknownName
from foundation_lab.recording.replay import records
from foundation_lab.telemetry import events
from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]

MAILER, POOL, FILE = {"service": "mailer"}, {"pool_id": "db"}, {"resource": "file"}
STARTED, STOPPED = ("service.started", MAILER), ("service.stopped", MAILER)
CREATED = ("connection.pool_created", {**POOL, "size": 1})
LENT, RETURNED = ("connection.connection_acquired", POOL), ("connection.connection_released", POOL)


def check(status, **metrics):
    return "service.health_check", {**MAILER, "status": status, "metrics": metrics}


# The wait and its arguments, the events before it, one that must not end it, and one that must.
WAITS = [
    (
        ("service_ready", "mailer"),
        [STARTED, STOPPED],
        ("service.started", {"service": "x"}),
        STARTED,
    ),
    (
        ("service_ready", "mailer"),
        [],
        STOPPED,
        ("foundation.service.started", {**MAILER, "pid": 7}),
    ),
    (
        ("service_health", "mailer", "healthy"),
        [check("healthy"), STOPPED],
        check("degraded"),
        check("healthy"),
    ),
    (("health_improvement", "mailer"), [check("degraded")], check("degraded"), check("healthy")),
    (("health_improvement", "mailer"), [], check("unhealthy"), check("degraded")),
    (("process_restart", "mailer"), [STARTED], STOPPED, ("service.restarted", MAILER)),
    (("process_restart", "mailer"), [STARTED], STOPPED, STARTED),
    (
        ("connection_pool_ready", "db"),
        [],
        RETURNED,
        ("connection.pool_health", {**POOL, "idle": 1}),
    ),
    (
        ("connection_pool_ready", "db"),
        [CREATED, LENT],
        ("connection.connection_released", {"pool_id": "x"}),
        RETURNED,
    ),
    (
        ("resource_cleanup", "file"),
        [("resource.acquired", FILE)] * 2,
        ("resource.released", FILE),
        ("resource.released", FILE),
    ),
    (
        ("metric_threshold", "mailer.sent", 5),
        [],
        check("healthy", sent=4),
        check("healthy", sent=5),
    ),
    (
        ("metric_threshold", "mail.sent.size", 5),
        [],
        ("mail.sent", {"size": 4}),
        ("mail.sent", {"size": 6}),
    ),
    (
        ("agent_registration", "ann"),
        [],
        ("agent.registered", {"agent_id": "bo"}),
        ("agent.registered", {"agent_id": "ann"}),
    ),
    (
        ("coordination_completion", "vote"),
        [],
        STARTED,
        ("mabeam.coordination.completed", {"session_id": "vote"}),
    ),
]


@pytest.mark.parametrize(("wait", "past", "other", "deciding"), WAITS)
def test_named_wait_follows_the_events_of_the_application(
    virtual_time, wait, past, other, deciding
):
    for name, fields in past:
        telemetry.emit(name, **fields)
    for delay, (name, fields) in enumerate([other, deciding], 1):
        threading.Timer(delay, telemetry.emit, [name], fields).start()
    assert getattr(testing, f"wait_for_{wait[0]}")(virtual_time, *wait[1:])
    assert virtual_time.now == 2


def test_restart_before_the_action_does_not_count(sim, wait_for_process_restart):
    telemetry.emit("service.restarted", **MAILER)
    assert wait_for_process_restart("mailer").name == "service.restarted"
    with pytest.raises(AssertionError, match=r"last event: #0 t=0 service\.restarted"):
        wait_for_process_restart("mailer", block=int)


def test_failure_says_which_event_is_needed(wait_for_service_ready):
    with pytest.raises(AssertionError, match=r"emit\('service.started', service='mailer'\)"):
        wait_for_service_ready("mailer")


def test_service_in_place_of_its_name_is_refused(sim, wait_for_service_ready):
    with pytest.raises(TypeError, match=r"db\.name"):
        wait_for_service_ready(Backend(sim, "db", service_time=1))


@pytest.mark.parametrize("options", [[], ["--lab-virtual"]])
def test_wait_sees_the_start_in_an_earlier_fixture(pytester, options):
    pytester.makepyfile(
        """
        import pytest
        from foundation_lab import telemetry

        @pytest.fixture
        def mailer():
            telemetry.emit("service.started", service="mailer")

        def test_it(mailer, wait_for_service_ready):
            wait_for_service_ready("mailer")
        """
    )
    run_pytest(pytester, *options).assert_outcomes(passed=1)


ORDINARY = [
    *("cache.hit", "cache.hits", "cache.miss", "request.started", "request.finished", "login"),
    *("retry.exhausted", "service.started", "queue.enqueued", "rate-limit.hit", "alert.firing"),
]


@pytest.mark.parametrize("name", ORDINARY)
def test_ordinary_name_is_an_event_of_the_application(assert_event, refute_event, name):
    with assert_event(name, user="ann") as heard, refute_event(name, user="bo"):
        telemetry.emit(name, user="ann", key=7)
    assert (heard.record.name, heard.record.fields) == (name, {"key": 7, "user": "ann"})
    assert assert_event(name, user="ann", since=0, block=int).record.name == name


def test_recording_with_ordinary_names_can_be_saved_read_and_reported(sim, tmp_path):
    for name in ORDINARY:
        telemetry.emit(name, user="ann")
    sim.run(until=1)
    sim.recording.save(tmp_path / "run")
    recording = Recording.load(tmp_path / "run")
    assert [record.name for record in records(recording)] == ORDINARY
    assert recording.frame("cache.hit")["user"].to_list() == ["ann"]
    lab.report(recording, tmp_path / "report.html")
    assert "cache.hit" in (tmp_path / "report.html").read_text(encoding="utf-8")


def test_name_with_the_fields_of_a_built_in_event_is_that_event(capture_events):
    fields = {"service": "mailer", "kind": "worker"}
    with capture_events("service.started") as captured:
        telemetry.emit("service.started", **fields, pid="1")
        telemetry.emit("service.started", **fields, pid=1)
    assert [isinstance(event, events.service.Started) for event in captured.events] == [True, False]


def test_mistake_about_a_component_is_still_refused():
    sim = Simulation()
    Cache(sim, "cache", ttl=1)
    for name, fields in [("cache.hits", {}), ("cache.hit", {"user": "ann"})]:
        with pytest.raises(UnknownName):
            testing.assert_event(sim, name, fields)
