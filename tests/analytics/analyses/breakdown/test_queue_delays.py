"""Which part of the time in a queue is not a wait for a consumer."""

import pytest

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.analytics.analyses.breakdown import stages
from foundation_lab.analytics.analyses.breakdown.scheduled import DELAYS
from foundation_lab.errors import BackendError

NO_SHORTAGE = "not a wait for a consumer"


class Office:
    """One request at 10 s publishes a form, whose handling takes 1 s."""

    def __init__(self, **options):
        self.sim = fl.Simulation(1)
        self.forms = fl.Queue(self.sim, "forms", **options)

    def clerk(self, first=1, *, fails=False, **options):
        def handle(message):
            if message.body != "form":
                yield message.body
                return
            yield first if message.deliveries == 1 else 1
            if fails and message.deliveries == 1:
                raise BackendError("jam")

        return fl.Consumer(self.sim, "clerk", self.forms, handle, **options)

    def chore(self, at, seconds):
        self.sim.call_at(at, lambda: self.forms.offer(seconds))

    def crash(self, clerk, at, duration):
        fl.inject(self.sim, clerk, fl.Crash(), when=fl.Window(start=at, duration=duration))

    def run(self, request=None, delay=0):
        def publish():
            return self.forms.publish("form", delay=delay)

        fl.Workload(self.sim, "desk", fl.timestamps([10]), request or publish)
        return lab.run(self.sim, until=200)


def crash():
    office = Office(visibility_timeout=20)
    office.crash(office.clerk(connection_bound=False), 10.5, 1)
    return office.run()


def lost_connection():
    office = Office()
    office.crash(office.clerk(first=9), 16, 2)
    return office.run()


def slow_handler():
    office = Office(visibility_timeout=20)
    office.clerk(first=50, concurrency=2)
    return office.run()


def crash_after_a_backlog():
    office = Office(visibility_timeout=20)
    office.chore(9, 8)
    office.crash(office.clerk(connection_bound=False), 17.5, 1)
    return office.run(delay=2)


def retry_in_a_backlog():
    office = Office(retry_delay=4, visibility_timeout=None)
    office.clerk(fails=True)
    office.chore(12, 30)
    return office.run()


def crash_with_a_full_buffer():
    office = Office(visibility_timeout=20)
    office.chore(9, 15)
    office.crash(office.clerk(prefetch=2, connection_bound=False), 18, 14)
    return office.run()


def timeout_in_a_buffer():
    office = Office(visibility_timeout=20, max_deliveries=2)
    office.clerk(prefetch=3)
    office.chore(9, 15)
    office.chore(9.5, 12)
    return office.run()


def blocked_publisher():
    office = Office(capacity=1, overflow="block")
    office.clerk()
    office.chore(8, 12)
    office.chore(9, 3)
    return office.run()


def backlog_beside_a_delayed_message():
    office = Office()
    office.clerk()
    office.chore(9, 21)

    def both():
        yield from office.forms.publish("form")
        yield from office.forms.publish(0.5)
        yield from office.forms.publish("form", delay=2)

    return office.run(both)


def dead_letters(**options):
    office = Office()
    bin_ = fl.Queue(office.sim, "bin")
    office.forms = fl.Queue(office.sim, "inbox", dead_letters=bin_, **options)
    office.sim.call_at(50, bin_.redrive)
    return office


def expired_in_a_backlog():
    office = dead_letters(ttl=35, visibility_timeout=None)
    office.clerk()
    office.chore(9, 38)
    return office.run()


def redrive():
    office = dead_letters(visibility_timeout=2, max_deliveries=1)
    office.crash(office.clerk(connection_bound=False), 10.5, 1)
    return office.run()


@pytest.mark.parametrize(
    ("model", "waiting", "delays"),
    [
        (crash, 20, {"visibility_timeout": 20}),
        (lost_connection, 8, {"redelivery": 6}),
        (slow_handler, 20, {"visibility_timeout": 20}),
        (crash_after_a_backlog, 27, {"scheduled": 2, "visibility_timeout": 20}),
        (retry_in_a_backlog, 31, {"redelivery": 4}),
        (crash_with_a_full_buffer, 37, {"visibility_timeout": 12}),
        (timeout_in_a_buffer, 39, {}),
        (blocked_publisher, 13, {}),
        (backlog_beside_a_delayed_message, 21.5, {"scheduled": 2}),
        (expired_in_a_backlog, 35, {}),
        (redrive, 38, {"redelivery": 38}),
    ],
)
def test_waiting_is_split_into_delays_and_the_wait_for_a_consumer(
    model, waiting, delays, monkeypatch
):
    rows = []
    monkeypatch.setattr(stages, "_rank", lambda table: rows.extend(table) or 0)
    result = lab.breakdown(model())
    waits = [row.values for row in rows if row.values["phase"] == "waiting"]
    row = max(waits, key=lambda values: values["slowest"])
    assert row["slowest"] == pytest.approx(waiting)
    assert {name: row[name] for name in DELAYS if row[name]} == pytest.approx(delays)
    assert (NO_SHORTAGE in result.headline) == (2 * sum(delays.values()) > waiting)
    assert not result.cautions


def test_the_headline_names_the_delays_and_their_share():
    assert lab.breakdown(crash_after_a_backlog()).headline.endswith(
        f"81 % of that is scheduled delay or visibility timeout, {NO_SHORTAGE}."
    )


def test_a_delay_within_a_shortage_is_shown_below_the_table():
    result = lab.breakdown(retry_in_a_backlog())
    assert result.headline.endswith("waiting for `forms`.")
    assert "wait 31 s for `forms`, of which 4 s is redelivery delay" in str(result)
    assert "of which" not in str(lab.breakdown(blocked_publisher()))
    assert "of which" not in str(lab.breakdown(crash()))


def test_a_delay_is_shown_for_a_run_that_is_not_in_the_headline():
    result = lab.breakdown({"crash": crash(), "backlog": expired_in_a_backlog()})
    assert NO_SHORTAGE not in result.headline
    finding = result._card.findings[-1]
    assert finding.startswith("in run `crash`")
    assert finding.endswith("20 s is visibility timeout")
