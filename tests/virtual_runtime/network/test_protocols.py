"""Protocols see the same calls and errors in memory as on asyncio's own loop with real sockets.

A program is a list of steps, each of which one side takes at one instant, and of reactions, which
one side's protocol takes in its callbacks. ``RANDOM_PROGRAMS=1000:6000`` tries other seeds.
"""

# lab: allow-sleep-in-file every sleep is on a clock that jumps

import asyncio
import gc
import os
import random
import socket
import ssl
import sys
from contextlib import suppress
from itertools import product
from typing import NamedTuple

import pytest

from foundation_lab import Simulation
from foundation_lab.testing import virtual_time

pytestmark = [
    pytest.mark.skipif(sys.platform != "linux", reason="memory imitates the TCP of Linux"),
    # asyncio leaves the socket to the garbage collector if a factory of protocols fails.
    pytest.mark.filterwarnings("ignore::ResourceWarning"),
]

MANY = range(*map(int, os.environ.get("RANDOM_PROGRAMS", "40:300").split(":")))

FLOOD = 2**24
"""More bytes than the buffers of a connection hold, real or in memory."""

ERRORS = {"fail": ValueError, "fail in I/O": BrokenPipeError, "cancel": asyncio.CancelledError}
METHODS = ("close", "abort", "write_eof", "pause_reading", "resume_reading")
CALLBACKS = ("connection_made", "data_received", "eof_received", "connection_lost")


class Program(NamedTuple):
    """Steps as a side and its actions, and by callback the action of the side that reacts."""

    steps: list
    reactions: dict
    reacts: str = "server"
    buffer: int | None = None
    stays_open: bool = False
    is_encrypted: bool = False


class Recorder(asyncio.Protocol):
    def __init__(self, program, side, log):
        self.program, self.log, self.transport = program, log, None
        self.reactions = dict(program.reactions) if side == program.reacts else {}
        self.react("factory")

    def act(self, action):
        if action in ERRORS:
            raise ERRORS[action]
        try:
            if action in METHODS:
                getattr(self.transport, action)()
            else:
                self.transport.write({"write": b"hello", "flood": bytes(FLOOD)}.get(action, action))
        except OSError:  # `write_eof` after a reset that the kernel knows of, but asyncio not yet
            pass
        except (RuntimeError, TypeError, AttributeError) as error:
            self.log.append((action, type(error)))

    def react(self, callback):
        if callback in self.reactions:
            self.act(self.reactions.pop(callback))

    def note(self, callback, *details):
        self.log.append((callback, *details))
        self.react(callback)

    def connection_made(self, transport):
        self.transport = transport
        self.note("connection_made")

    def data_received(self, data):
        size = len(data)
        if self.log and self.log[-1][0] == "data_received":  # TCP may join or split pieces
            size += self.log.pop()[1]
        self.note("data_received", size)

    def eof_received(self):
        self.note("eof_received")
        return self.program.stays_open

    def connection_lost(self, error):
        self.note("connection_lost", type(error))

    def pause_writing(self):
        self.note("pause_writing")

    def resume_writing(self):
        self.note("resume_writing")


class BufferedRecorder(Recorder, asyncio.BufferedProtocol):
    def get_buffer(self, _hint):
        self.react("get_buffer")
        return bytearray(self.program.buffer)

    def buffer_updated(self, size):
        self.data_received(bytes(size))


class JumpingLoop(asyncio.SelectorEventLoop):
    """asyncio's own loop, whose clock jumps if no file gets ready within `patience`."""

    def __init__(self, patience):
        super().__init__()
        self._now, select = 0.0, self._selector.select

        def select_or_jump(timeout):
            ready = select(patience if timeout else 0)
            self._now += 0 if ready else timeout
            return ready

        self._selector.select = select_or_jump

    def time(self):
        return self._now


def encryption():
    """Return the contexts of a server and a client that need no certificate."""
    server, client = map(ssl.SSLContext, (ssl.PROTOCOL_TLS_SERVER, ssl.PROTOCOL_TLS_CLIENT))
    client.check_hostname, client.verify_mode = False, ssl.CERT_NONE
    for context in (server, client):
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        context.set_ciphers("AECDH:@SECLEVEL=0")
    return {"server": server, "client": client}


def log_of_the_handler():
    log = []

    def handle(_loop, context):
        words = context["message"].partition(" in callback")[0]
        log.append((words, type(context.get("exception")), sorted(context)))

    asyncio.get_running_loop().set_exception_handler(handle)
    return log


async def over_a_connection(program):
    loop, protocols = asyncio.get_running_loop(), {}
    logs = {"server": [], "client": [], "handler": log_of_the_handler()}
    contexts = encryption() if program.is_encrypted else {}

    def factory(side):
        kind = Recorder if program.buffer is None else BufferedRecorder
        return lambda: protocols.setdefault(side, kind(program, side, logs[side]))

    server = await loop.create_server(factory("server"), "127.0.0.1", 0, ssl=contexts.get("server"))
    address = server.sockets[0].getsockname()
    try:
        await loop.create_connection(factory("client"), *address, ssl=contexts.get("client"))
    except (OSError, ValueError, asyncio.CancelledError) as error:
        logs["handler"].append(("not connected", type(error)))
        program = program._replace(steps=[])
    if "factory" in program.reactions:
        gc.collect(0)
    await asyncio.sleep(1)
    logs["handler"].sort(key=str)  # the order of the two sides is open
    for side, actions in program.steps:
        for action in actions:
            protocols[side].act(action)
        await asyncio.sleep(1)
        for name, protocol in protocols.items():
            logs[name].append(("is closing", protocol.transport.is_closing()))
    result = {name: log.copy() for name, log in logs.items()}
    server.close()
    for protocol in protocols.values():
        protocol.reactions.clear()
        with suppress(AttributeError):  # TLS that is closed
            protocol.transport.abort()
    await asyncio.sleep(1)
    return result


def compare(main, program, shown=lambda logs: logs):
    """Assert the same result on both loops; a busy kernel gets more time in a second attempt."""
    with virtual_time(Simulation(seed=1)):
        in_memory = shown(asyncio.run(main(program)))
    for patience in (0, 0.05):
        with asyncio.Runner(loop_factory=lambda: JumpingLoop(patience)) as runner:  # noqa: B023
            real = shown(runner.run(main(program)))
        if real == in_memory:
            break
    assert in_memory == real, f"{program}\nreal: {real}\nin memory: {in_memory}"
    return real


TALK = [("client", ["write"]), ("server", ["write"])] * 2


@pytest.mark.parametrize("is_encrypted", [False, True], ids=["plain", "TLS"])
@pytest.mark.parametrize("callback", [*CALLBACKS, "get_buffer"])
def test_a_callback_that_raises_has_the_effects_that_it_has_in_asyncio(callback, is_encrypted):
    failures = [("fail", None), ("fail", 3), ("fail in I/O", 3), ("cancel", None)]
    for side, (error, buffer) in product(("server", "client"), failures):
        other = "client" if side == "server" else "server"
        steps = [*TALK, (other, ["close"])]
        program = Program(steps, {callback: error}, side, buffer, is_encrypted=is_encrypted)
        compare(over_a_connection, program)


def test_a_protocol_that_raises_loses_its_connection_and_its_peer_reads_the_end():
    logs = compare(over_a_connection, Program(TALK[:1], {"data_received": "fail"}))

    assert ("connection_lost", ValueError) in logs["server"]
    assert ("eof_received",) in logs["client"]
    assert logs["handler"][-1][0] == "Fatal error: protocol.data_received() call failed."


@pytest.mark.parametrize("side", ["server", "client"])
def test_a_factory_that_raises_ends_the_connection(side):
    compare(over_a_connection, Program([], {"factory": "fail"}, side))


def test_an_empty_buffer_ends_the_connection():
    compare(over_a_connection, Program(TALK[:1], {}, buffer=0))


@pytest.mark.parametrize(
    ("actions", "reactions"),
    [
        (["flood"], {"pause_writing": "fail"}),
        (["flood"], {"resume_writing": "fail"}),
        (["flood"], {"resume_writing": "write"}),
        (["flood", "close", "write"], {}),
        (["flood", "write_eof", "write"], {}),
    ],
    ids=str,
)
def test_data_that_waits_for_a_slow_reader_is_sent_as_in_asyncio(actions, reactions):
    steps = [("client", ["pause_reading"]), ("server", actions), ("client", ["resume_reading"])]
    compare(over_a_connection, Program(steps, reactions))


@pytest.mark.parametrize(
    "ending",
    [
        [("server", ["abort"]), ("client", ["resume_reading"])],
        [("server", ["close"]), ("client", ["write"]), ("client", ["abort"])],
        [("server", ["pause_reading"]), ("client", ["close"])],
    ],
    ids=str,
)
def test_data_that_waits_for_a_slow_reader_is_lost_as_in_asyncio(ending):
    def without_sizes(logs):
        return {
            name: [each[:1] if each[0] == "data_received" else each for each in log]
            for name, log in logs.items()
        }

    steps = [("client", ["pause_reading"]), ("server", ["flood"]), *ending]
    compare(over_a_connection, Program(steps, {}), without_sizes)


def test_many_writes_to_a_lost_connection_are_logged(caplog):
    compare(over_a_connection, Program([("client", ["close", *["write"] * 6])], {}))

    assert caplog.messages == ["socket.send() raised exception."] * 4  # two on each loop


def drawn(seed):
    """Return a random program, in which a side writes at most once at an instant."""
    draw, sides = random.Random(seed), ("server", "client")
    actions = [*METHODS, "pause_reading", "resume_reading", "text", b""]

    def step():
        chosen = draw.choices(actions, k=draw.randrange(3))
        if draw.random() < 0.6:
            chosen.insert(draw.randint(0, len(chosen)), "write")
        return draw.choice(sides), chosen

    def reaction_to(callback):
        may_race_with_a_reset = callback == "eof_received"
        return draw.choice([*METHODS, *ERRORS, "text" if may_race_with_a_reset else "write"])

    callbacks = draw.sample(CALLBACKS, draw.randrange(3))
    return Program(
        [step() for _ in range(6)],
        {callback: reaction_to(callback) for callback in callbacks},
        draw.choice(sides),
        buffer=draw.choice([None, None, 100]),
        stays_open=draw.random() < 0.5,
    )


@pytest.mark.parametrize(
    "seeds", [range(40), pytest.param(MANY, marks=pytest.mark.trials)], ids=str
)
def test_random_programs_see_the_same_calls(seeds):
    for seed in seeds:
        compare(over_a_connection, drawn(seed))


class DatagramRecorder(Recorder):
    def datagram_received(self, data, _address):
        self.note("datagram_received", data)

    def error_received(self, error):
        self.note("error_received", type(error))


async def over_datagrams(program):
    loop, log, handled = asyncio.get_running_loop(), [], log_of_the_handler()
    with socket.socket(type=socket.SOCK_DGRAM) as peer:
        peer.bind(("127.0.0.1", 0))
        transport, _ = await loop.create_datagram_endpoint(
            lambda: DatagramRecorder(program, "server", log), remote_addr=peer.getsockname()
        )
        for data in (b"first", b"second"):
            peer.sendto(data, transport.get_extra_info("sockname"))
            await asyncio.sleep(0.001)
        peer.connect(peer.getsockname())  # it keeps its port, but refuses others from now on
        transport.sendto(b"refused")
        await asyncio.sleep(0.001)
    transport.close()
    await asyncio.sleep(0.001)
    return log, handled


@pytest.mark.parametrize(
    "callback", ["connection_made", "datagram_received", "error_received", "connection_lost"]
)
def test_a_callback_for_datagrams_that_raises_has_the_effects_that_it_has_in_asyncio(callback):
    _, handled = compare(over_datagrams, Program([], {callback: "fail"}))

    assert [error for _, error, _ in handled] == [ValueError]
