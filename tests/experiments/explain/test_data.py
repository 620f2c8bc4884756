"""A story shows where the violating values were written and who lacked them, and no other key."""

from contextlib import suppress
from dataclasses import dataclass
from html import unescape

import pytest

from foundation_lab import (
    Crash,
    Duplication,
    Latency,
    Partition,
    Pause,
    Simulation,
    TimedOut,
    lab,
    telemetry,
    testing,
)
from foundation_lab.agents import AgentRegistry, Network
from tests.experiments.explain.models import quiet_run

KEYS, STALE = 12, 2


@dataclass
class Row:
    value: object


def rows_of(explanation, *events):
    rows = explanation.frame.select("time", "agent", "event").rows()
    return [(round(time, 3), agent, event) for time, agent, event in rows if event in events]


def mirrored(key_of, value_of, table_of, wrap):
    """Return a model that writes each key twice, a second apart, and reads it from both copies."""

    def serve(agent, message):
        table = table_of(agent)
        if message.type == "get":
            row = table[message.body]
            agent.reply(message, row.value if wrap else row)
            return
        key, value = message.body
        table[key] = Row(value) if wrap else value
        if agent.name == "primary":
            agent.send("backup", "copy", message.body)

    def use(client):
        for version in (1, 2):
            for number in range(KEYS):
                yield 1
                client.send("primary", "put", (key_of(number), value_of(number, version)))
        for name in ("primary", "backup"):
            for key in map(key_of, range(KEYS)):
                yield 0.98
                answer = yield from client.request(name, key, type="get")
                telemetry.emit("row.read", item=key, got=answer.body)

    def model(seed=1):
        sim = Simulation(seed)
        registry = AgentRegistry(sim, network=Network(sim, latency=0.01))
        registry.register("primary", behaviour=serve)
        registry.register("backup", behaviour=serve)
        registry.register("client", main=use)
        same = telemetry.Invariant("same", "row.read", lambda a, b: a["got"] != b["got"], by="item")
        testing.monitor(sim, same).attach()
        return sim

    return model


def flat(agent):
    return agent.disk


def nested(agent):
    return agent.ram.setdefault("db", {}).setdefault("rows", {})


@pytest.mark.parametrize(
    ("key_of", "value_of", "table_of", "wrap"),
    [
        (int, lambda number, version: version, flat, False),
        (int, lambda number, version: number + version, nested, True),
        (
            "abcdefghijkl".__getitem__,
            lambda number, version: ["old", "new"][version - 1],
            flat,
            False,
        ),
        ("k{}".format, lambda number, version: (version, number % 3), nested, True),
        (lambda number: ("user", number), "{}/{}".format, nested, False),
    ],
)
def test_a_stale_read_shows_both_writes_of_its_key_and_no_other(key_of, value_of, table_of, wrap):
    cut = Partition(groups=[["primary"], ["backup"]], start=KEYS + STALE + 1, duration=0.5)
    run = quiet_run(mirrored(key_of, value_of, table_of, wrap), cut, until=45)

    assert rows_of(lab.explain(run), "receives", "misses", "changes", "row.read") == [
        (3.01, "primary", "receives"),
        (3.01, "primary", "changes"),
        (3.02, "backup", "receives"),
        (3.02, "backup", "changes"),
        (15.01, "primary", "receives"),
        (15.01, "primary", "changes"),
        (15.01, "backup", "misses"),
        (26.99, "primary", "receives"),
        (27, "client", "receives"),
        (27, "client", "row.read"),
        (38.99, "backup", "receives"),
        (39, "client", "receives"),
        (39, "client", "row.read"),
    ]


@pytest.mark.parametrize("command_of", ["set-{}".format, int, lambda number: Row(number + 0.5)])
def test_of_a_log_only_the_applied_entry_is_shown(command_of):
    def main(node):
        log = node.disk["log"] = [None]
        for number in range(30, 0, -1):
            yield 1
            log.append((1, command_of(number * 5)))
        yield 1
        command = log[4][1]
        telemetry.emit("log.applied", index=5, command=getattr(command, "value", command))

    def model(seed=1):
        sim = Simulation(seed)
        AgentRegistry(sim).register("node", main=main)
        testing.monitor(sim, testing.never("log.applied")).attach()
        return sim

    times = lab.explain(quiet_run(model, until=32)).frame.filter(event="changes")["time"]
    assert set(times) - {0} == {4}


@pytest.mark.parametrize("command_of", ["set-{}".format, lambda number: 50 + number])
def test_a_replicated_log_counts_its_indexes_from_one(command_of):
    def lead(leader):
        for position in range(8):
            yield 1
            entry = {"before": position, "final": position, "command": command_of(position)}
            leader.send("follower", "append", entry)
        telemetry.emit("log.applied", index=4, command=command_of(30))

    def follow(follower, message):
        log = follower.disk.setdefault("log", [])
        log.append(message.body["command"])
        if index := message.body["final"]:
            telemetry.emit("log.applied", index=index, command=log[index - 1])

    def model(seed=1):
        sim = Simulation(seed)
        registry = AgentRegistry(sim, network=Network(sim, latency=0.01))
        registry.register("leader", main=lead)
        registry.register("follower", behaviour=follow)
        rule = telemetry.Invariant("same", "log.applied", lambda a, b: True, by="index")
        testing.monitor(sim, rule).attach()
        return sim

    explanation = lab.explain(quiet_run(model, until=9))

    assert rows_of(explanation, "changes", "log.applied") == [
        (4.01, "follower", "changes"),
        (5.01, "follower", "log.applied"),
        (8, "leader", "log.applied"),
    ]


@pytest.mark.parametrize("idlers", [0, 30])
def test_replicas_that_nobody_read_also_show_whether_they_got_the_write(idlers):
    def serve(replica, message):
        if message.type == "put":
            replica.disk.update([message.body])
        else:
            replica.reply(message, replica.disk.get(message.body))

    def use(client):
        for key in ("mine", "other"):
            yield 1
            for name in ("r1", "r2", "r3", "r4"):
                client.send(name, "put", (key, f"value of {key}"))
        for name in ("r1", "r4"):
            yield 1
            answer = yield from client.request(name, "mine", type="get")
            telemetry.emit("row.read", item="mine", got=answer.body)

    def model(seed=1):
        sim = Simulation(seed)
        registry = AgentRegistry(sim, network=Network(sim, latency=0.01))
        for name in ("r1", "r2", "r3", "r4", *map("idler{}".format, range(idlers))):
            registry.register(name, behaviour=serve)
        registry.register("client", main=use)
        testing.monitor(sim, telemetry.Invariant("same", "row.read", lambda a, b: True)).attach()
        return sim

    cut = Partition(groups=[["client"], ["r3", "r4"]], start=0.5, duration=2)

    assert rows_of(lab.explain(quiet_run(model, cut)), "changes", "misses") == [
        (1, "r3", "misses"),
        (1, "r4", "misses"),
        (1.01, "r1", "changes"),
        (1.01, "r2", "changes"),
    ]


def quorum(seed=1):
    """Each of two keys is written at 1 s, and read at 3 s. Other operations are in between."""

    def serve(replica, message):
        data, (key, *value) = replica.ram, message.body
        if value:
            data[key] = value[0]
        if replica.name == "r3":
            yield 0.001
        replica.reply(message, data.get(key, ""))

    def perform(client, name, key, *value):
        with history.op(key, name, *value) as op:
            calls = [client.request(each, (key, *value), type=name) for each in ("r1", "r2", "r3")]
            answers = yield from sim.quorum(2, calls)
            if not value:
                op.result = max(each.body for each in answers) or None

    def use(client):
        yield 1
        yield from perform(client, "put", "mine", "apple")
        for number in range(5):
            yield from perform(client, "put", "other", f"other-{number}")
        yield sim.at(3)
        yield from perform(client, "put", "other", "other-last")
        yield from perform(client, "get", "mine")

    sim = Simulation(seed)
    history = testing.History(sim)
    registry = AgentRegistry(sim, network=Network(sim, latency=0.01))
    for name in ("r1", "r2", "r3"):
        registry.register(name, behaviour=serve)
    registry.register("client", main=use)
    return sim


LOSS = (
    Partition(service="r2", start=0.9, duration=0.115),
    Crash(service="r1", start=2, duration=0.1),
)


def test_without_a_rerun_a_write_still_shows_who_got_it(tmp_path):
    explanation = lab.explain(quiet_run(quorum, *LOSS).save(tmp_path / "run"))

    assert {(1, "r2", "misses"), (1.01, "r1", "receives"), (1.01, "r3", "receives")} <= set(
        rows_of(explanation, "misses", "receives")
    )


def test_a_lost_write_shows_who_got_missed_and_lost_it_and_what_the_reader_saw():
    explanation = lab.explain(quiet_run(quorum, *LOSS))

    assert rows_of(explanation, "changes", "misses", "crashes") == [
        (1, "r2", "misses"),
        (1.01, "r1", "changes"),
        (1.01, "r3", "changes"),
        (2, "r1", "crashes"),
    ]
    frame = explanation.frame
    assert "apple" in frame.filter(event="crashes")["detail"].item()
    assert frame.filter(frame["time"] > 3, agent="client")["sender"].drop_nulls().to_list() == [
        "r1",
        "r2",
    ]
    assert not frame["detail"].str.contains("other").any()


@pytest.mark.parametrize(
    ("fault", "expected"),
    [
        (Partition(service="db -> client", start=2, duration=0.05), [2.01, 2.11]),
        (Duplication(service="client -> db", start=1.99, duration=0.02), [2.01, 2.01]),
        (Pause(service="db", start=2, duration=0.15), [2.15, 2.15]),
    ],
)
def test_a_needed_fault_comes_with_the_request_that_it_repeated(fault, expected):
    def serve(db, message):
        if message.type == "add":
            db.ram["count"] = db.ram.get("count", 0) + 1
        db.reply(message, db.ram["count"])

    def model(seed=1):
        def use(client):
            for number in range(1, 9):
                yield sim.at(number)
                with history.op("hits", "add", 1):
                    yield from client.request("db", number, type="add", timeout=0.1, tries=2)
            with history.op("hits", "get") as op:
                op.result = (yield from client.request("db", type="get")).body

        sim = Simulation(seed)
        history = testing.History(sim, testing.specifications.counter)
        registry = AgentRegistry(sim, network=Network(sim, latency=0.01))
        registry.register("db", behaviour=serve)
        registry.register("client", main=use)
        return sim

    received = rows_of(lab.explain(quiet_run(model, fault, until=9)), "receives")
    assert [time for time, agent, _ in received if agent == "db" and 2 < time < 3] == expected


def register(serve, *calls):
    """Return a model in which a client makes one call per second: to whom, what, and its value."""

    def model(seed=1):
        def use(client):
            for time, (server, name, value) in enumerate(calls, 1):
                yield sim.at(time)
                with suppress(TimedOut), history.op("a", name, value) as op:
                    reply = yield from client.request(server, ("a", value), type=name, timeout=0.5)
                    op.result = reply.body

        sim = Simulation(seed)
        history = testing.History(sim)
        registry = AgentRegistry(sim, network=Network(sim, latency=0.01))
        for name in ("primary", "backup"):
            registry.register(name, behaviour=serve)
        registry.register("client", main=use)
        return sim

    return model


def test_a_replica_that_ignores_a_write_shows_what_it_held():
    def serve(server, message):
        key, value = message.body
        if message.type == "get":
            server.reply(message, server.disk.get(key))
        elif message.type == "put":
            server.send("backup", "copy", (key, (-round(server.sim.now), value)))
            server.reply(message)
        elif value > server.disk.get(key, (-9,)):
            server.disk[key] = value

    calls = [("primary", "put", value) for value in ("first", "second", "third")]
    explanation = lab.explain(quiet_run(register(serve, *calls, ("primary", "get", None)), until=5))

    assert [row for row in rows_of(explanation, "receives", "changes") if row[1] == "backup"] == [
        (1.02, "backup", "receives"),
        (1.02, "backup", "changes"),
        (3.02, "backup", "receives"),
    ]


def test_a_copy_that_is_still_on_its_way_is_shown():
    def serve(server, message):
        key, value = message.body
        if message.type != "get":
            server.disk[key] = value
        if message.type == "put":
            server.send("backup", "copy", message.body)
        if message.type != "copy":
            server.reply(message, server.disk[key])

    calls = ("primary", "put", "old"), ("primary", "put", "new"), ("backup", "get", None)
    slow = Latency(service="primary -> backup", delay=5, start=1.5, duration=1)
    explanation = lab.explain(quiet_run(register(serve, *calls), slow, until=4))

    assert rows_of(explanation, "sends") == [(2.01, "primary", "sends")]
    assert any(
        "copy ['a', 'new']" in unescape(e.text) for e in explanation.plot().layout.annotations
    )


def test_a_crash_comes_with_the_change_that_it_left_half_done():
    def serve(bank, message):
        books = bank.disk.setdefault("books", {"debit": 0, "credit": 0})
        for side in books if message.type == "put" else ():
            books[side] += 5
            yield 0.1
        bank.reply(message, books["debit"] - books["credit"])

    calls = [("primary", "put", 0)] * 5
    model = register(serve, *calls, ("primary", "get", None))
    run = quiet_run(model, Crash(service="primary", start=1.05, duration=0.1), until=7)

    assert rows_of(lab.explain(run), "changes", "crashes")[:2] == [
        (1.01, "primary", "changes"),
        (1.05, "primary", "crashes"),
    ]
