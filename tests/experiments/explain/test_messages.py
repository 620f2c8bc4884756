"""A story shows each message where its receiver began to handle it, with what it said."""

import asyncio
from typing import NamedTuple

import pytest

from foundation_lab import Crash, Latency, Pause, Simulation, lab, telemetry, testing
from foundation_lab.agents import AgentRegistry, Network
from tests.experiments.explain.models import quiet_run

ONCE = telemetry.Invariant("once", "job.done", lambda a, b: True)


def do_at_once(server, message):
    server.disk["jobs"] = server.disk.get("jobs", 0) + 1
    telemetry.emit("job.done")


def do_and_rest(server, message):
    do_at_once(server, message)
    yield 0.3


def do_slowly(server, message):
    server.disk["jobs"] = server.disk.get("jobs", 0) + 1
    yield 1.37
    telemetry.emit("job.done")


async def do_slowly_from_mailbox(mailbox):
    while True:
        await mailbox.receive()
        await asyncio.sleep(1.37)  # lab: allow-sleep in virtual time
        telemetry.emit("job.done")


def explained(behaviour, *faults, bodies=(1, 2)):
    """Explain a run in which a client sends jobs at 1 s and 2 s, which take 20 ms to arrive."""

    def send(client):
        for body in bodies:
            yield 1
            client.send("server", "job", body)

    def model(seed=1):
        sim = Simulation(seed)
        registry = AgentRegistry(sim, network=Network(sim, latency=0.02))
        registry.register("client", main=send)
        if behaviour is do_slowly_from_mailbox:
            registry.network.mailbox("server", main=behaviour)
        else:
            registry.register("server", behaviour=behaviour)
        testing.monitor(sim, ONCE).attach()
        return sim

    return lab.explain(quiet_run(model, *faults))


def messages(frame):
    rows = frame.drop_nulls("sent").select("time", "event", "detail").rows()
    return [(round(time, 6), event, detail) for time, event, detail in rows]


def test_a_message_whose_handler_a_crash_cut_short_was_not_missed():
    explanation = explained(do_and_rest, Crash(service="server", start=1.1, duration=0.1))
    assert messages(explanation.history) == [
        (1.02, "receives", "job 1 from client"),
        (2.02, "receives", "job 2 from client"),
    ]
    assert explanation.frame["event"].to_list()[:3] == ["receives", "changes", "job.done"]


def test_a_message_that_was_waiting_at_a_crash_was_missed():
    faults = (
        Pause(service="server", start=0.9, duration=0.5),
        Crash(service="server", start=1.1, duration=0.5),
    )
    history = explained(do_at_once, *faults, bodies=(1, 2, 3)).history
    assert messages(history)[0] == (1.1, "misses", "job 1 from client (receiver_failed)")


@pytest.mark.parametrize(
    ("behaviour", "faults", "expected"),
    [
        (do_at_once, [Pause(service="server", start=1.9, duration=1)], 2.9),
        (do_slowly, [], 2.39),
        (do_slowly_from_mailbox, [], 2.39),
    ],
)
def test_the_violating_message_is_received_when_its_turn_comes(behaviour, faults, expected):
    frame = explained(behaviour, *faults).frame
    assert messages(frame)[-1] == (expected, "receives", "job 2 from client")
    assert frame["time"].is_sorted()


def test_a_message_that_is_still_waiting_says_so():
    history = explained(do_slowly, bodies=(1, 2, 3)).history
    assert messages(history)[-1] == (3.02, "receives", "job 3 from client (not yet handled)")


@pytest.mark.parametrize("work", [0.1, 0.3, 0.7, 0.9])
def test_a_message_has_exactly_the_time_of_its_effects(work):
    def do_and_wait(server, message):
        do_at_once(server, message)
        yield work

    frame = explained(do_and_wait, Pause(service="server", start=0.9, duration=0.23)).history
    times = [frame.filter(event=event)["time"].to_list() for event in ("receives", "job.done")]
    assert times[0] == times[1]


def test_a_message_leaves_its_sender_before_the_sender_crashes():
    explanation = explained(do_at_once, Crash(service="client", start=1.01, duration=0.5))

    assert messages(explanation.history)[:2] == [
        (1, "sends", "job 1 to server"),
        (1.02, "receives", "job 1 from client"),
    ]


def test_no_arrow_starts_at_an_agent_that_is_down():
    def model(seed=1):
        def send(client):
            yield 1
            client.send("server", "job")

        def serve(server, message):
            if not client.up:
                telemetry.emit("job.orphaned")

        sim = Simulation(seed)
        registry = AgentRegistry(sim, network=Network(sim, latency=0.02))
        client = registry.register("client", main=send)
        registry.register("server", behaviour=serve)
        testing.monitor(sim, testing.never("job.orphaned")).attach()
        return sim

    explanation = lab.explain(quiet_run(model, Crash(service="client", start=1.01, duration=1)))

    traces = {each.name: each for each in explanation.plot().data}
    arrow, outage = traces["handled"], traces["down"]
    assert arrow.x[0] == outage.x[0]
    assert arrow.y[0] < outage.y[0] < arrow.y[-2]


def test_an_overtaken_message_shows_when_it_was_sent():
    delay = Latency(service="client -> server", start=0.9, duration=0.2, delay=2)
    assert messages(explained(do_at_once, delay).frame) == [
        (1, "sends", "job 1 to server"),
        (2.02, "receives", "job 2 from client"),
        (3.02, "receives", "job 1 from client"),
    ]


class Login(NamedTuple):
    user: str
    password: str


class Session:
    def __init__(self):
        self.user, self.password = "ann", "opensesame"


@pytest.mark.parametrize(
    ("body", "expected"),
    [
        (Login("ann", "opensesame"), "job ['ann', '***']"),
        ({"as": Login("ann", "opensesame")}, "job as=['ann', '***']"),
        (Session(), "job user='ann' password=***"),
        (True, "job True"),
        ({(1, "a"): 2}, "job (1, 'a')=2"),
    ],
)
def test_a_body_that_is_not_plain_data_is_shown_without_its_secrets(body, expected):
    frame = explained(do_at_once, bodies=(body, body)).frame
    assert frame["detail"][0] == f"{expected} from client"
