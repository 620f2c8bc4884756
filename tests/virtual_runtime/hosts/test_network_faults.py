"""One network for all loops and threads, whose faults apply or are refused."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import asyncio
import socket
import time
from contextlib import closing, suppress

import pytest

from foundation_lab import Simulation
from foundation_lab.testing import Host, virtual_time
from tests.testing.inner import run_pytest
from tests.virtual_runtime.blocks import started, suite

pytest_plugins = ["pytester"]

HERE = ("127.0.0.1", 0)


async def echo(reader, writer):
    with closing(writer):
        while data := await reader.read(9):
            writer.write(data)


async def answers(name, port=80):
    with suppress(OSError):
        async with asyncio.timeout(10):
            reader, writer = await asyncio.open_connection(name, port)
            with closing(writer):
                writer.write(b"?")
                return await reader.read(1) == b"?"
    return False


def echo_host(name):
    return Host(name, lambda: asyncio.start_server(echo, name, 80))


def test_partition_applies_to_loops_that_are_created_later(virtual):
    async def main():
        async with await asyncio.start_server(echo, "shop.test", 80):
            return await answers("shop.test")

    network = virtual.event_loop().network
    network.part("lab", "shop.test")
    assert not asyncio.run(main())
    network.heal()
    assert asyncio.run(main())


def test_handler_of_a_named_server_connects_from_that_name():
    async def orders(_reader, writer):
        with closing(writer):
            writer.write(b"?" if await answers("payments.test") else b"!")

    async def main():
        await asyncio.start_server(orders, "orders.test", 80)
        await asyncio.start_server(echo, "payments.test", 80)
        before = await answers("orders.test")
        asyncio.get_running_loop().network.part("orders.test", "payments.test")
        return before, await answers("orders.test"), await answers("payments.test")

    assert Simulation().run_async(main()) == (True, False, True)


@pytest.mark.parametrize("direction", [("lab", "shop.test"), ("shop.test", "lab")])
def test_partition_in_one_direction_lets_the_other_through(virtual, direction):
    async def exchange(reader, writer, name):
        with closing(writer):
            await asyncio.sleep(2)
            writer.write(b"!")
            await reader.read(1)
            arrivals[name] = virtual.now

    async def main():
        streams = await asyncio.open_connection("shop.test", 80)
        host.network.part(*direction, one_way=True)
        virtual.call_at(30, lambda: host.network.heal(*direction[::-1]))
        assert await asyncio.gather(answers("shop.test"), exchange(*streams, "lab")) == [
            False,
            None,
        ]
        await asyncio.sleep(60)

    arrivals = {}
    host = Host(
        "shop.test", lambda: asyncio.start_server(lambda *s: exchange(*s, "shop.test"), port=80)
    )
    asyncio.run(main())
    assert arrivals == {direction[0]: 2, direction[1]: 30}


def test_end_of_the_data_waits_for_the_end_of_a_partition(virtual):
    async def serve(reader, writer):
        with closing(writer):
            seen.append((await reader.read(), virtual.now))

    async def main():
        _, writer = await asyncio.open_connection("shop.test", 80)
        host.network.part("lab", host.network.address_of("shop.test"))
        writer.close()

    seen = []
    host = Host("shop.test", lambda: asyncio.start_server(serve, port=80))
    asyncio.run(main())
    virtual.call_at(30, host.network.heal)
    time.sleep(60)
    assert seen == [(b"", 30)]


def test_data_of_a_loop_that_has_ended_arrives_at_the_bandwidth(virtual):
    async def serve(reader, writer):
        with closing(writer):
            seen.append((len(await reader.read()), virtual.now))

    async def main():
        _, writer = await asyncio.open_connection("shop.test", 80)
        writer.write(bytes(2**18))
        return writer

    seen = []
    Host("shop.test", lambda: asyncio.start_server(serve, port=80)).network.set_link(
        bandwidth=2**16
    )
    asyncio.run(main()).close()
    time.sleep(60)
    assert seen == [(2**18, 4)]


def test_jitter_is_uniform_seeded_and_keeps_the_order():
    def round_trips(seed):
        async def main():
            reader, writer = await asyncio.open_connection("shop.test", 80)
            for _ in range(200):
                began = sim.now
                writer.write(b"a")
                await reader.read(1)
                durations.append(sim.now - began)
            for letter in range(100):
                writer.write(bytes([letter]))
            assert await reader.readexactly(100) == bytes(range(100))
            writer.close()

        durations = []
        with virtual_time(Simulation(seed)) as sim:
            echo_host("shop.test").network.set_link(latency=1, jitter=0.5)
            asyncio.run(main())
        return durations

    durations = round_trips(1)
    assert durations == round_trips(1) != round_trips(2)
    assert 2 < min(durations) < 2.15
    assert 2.85 < max(durations) < 3
    assert sum(durations) / 200 == pytest.approx(2.5, abs=0.05)  # 3.5 standard errors


def test_debug_mode_allows_connections_between_loops(virtual):
    async def serve():
        await asyncio.start_server(echo, port=80)
        await asyncio.Event().wait()

    host = Host("shop.test", lambda: asyncio.run(serve(), debug=True))
    host.network.part("lab", "shop.test")
    started(lambda: (time.sleep(1), host.network.heal()))
    assert asyncio.run(answers("shop.test"), debug=True)


# -- faults that cannot apply ---------------------------------------------------------------------


def test_partition_of_an_unknown_host_is_refused_at_the_end():
    async def main():
        await asyncio.start_server(echo, "shop.test", 80)
        asyncio.get_running_loop().network.part("lab", "shpo.test")

    text = r"part\('lab', 'shpo.test'\) had no effect: .* no host 'shpo.test', only lab, shop.test"
    with pytest.raises(ValueError, match=text):
        Simulation().run_async(main())
    with pytest.raises(ValueError, match=text), virtual_time(Simulation()):
        asyncio.run(main())


def test_fixture_refuses_an_unapplied_partition(pytester):
    pytester.makepyfile("def test_it(sim): sim.event_loop().network.part('lab', 'shpo.test')")
    run_pytest(pytester).stdout.fnmatch_lines(["E *ValueError: *no host 'shpo.test'*"])


def test_failed_test_gets_a_note_on_its_unapplied_fault():
    def test():
        with virtual_time(Simulation()):
            echo_host("shop.test").network.part("lab", "shpo.test")
            assert not asyncio.run(answers("shop.test"))

    with pytest.raises(AssertionError) as raised:
        test()
    assert "no host 'shpo.test'" in raised.value.__notes__[0]


def test_link_of_an_unknown_host_warns():
    with pytest.warns(RuntimeWarning, match="no host 'shpo.test'"), virtual_time(Simulation()):
        echo_host("shop.test").network.set_link("lab", "shpo.test", latency=1)


def test_latency_that_meets_only_real_sockets_warns():
    def test():
        with virtual_time(Simulation()) as sim, socket.create_server(HERE) as server:
            sim.event_loop().network.set_link(latency=1)
            socket.create_connection(server.getsockname()).close()

    with pytest.warns(RuntimeWarning, match="all connections used real sockets"):
        test()


def test_partition_of_servers_from_which_nothing_connects_warns():
    async def main():
        for name in ("orders.test", "payments.test"):
            await asyncio.start_server(echo, name, 80)
        asyncio.get_running_loop().network.part("orders.test", "payments.test")
        return await answers("payments.test")

    with pytest.warns(RuntimeWarning, match="neither host opened a connection"):
        assert Simulation().run_async(main())


@pytest.mark.parametrize("method", ["part", "reset"])
def test_fault_that_would_miss_a_real_connection_is_refused(virtual, method):
    with (
        socket.create_server(HERE) as server,
        socket.create_connection(server.getsockname()),
        pytest.raises(ValueError, match="real sockets are connected"),
    ):
        getattr(virtual.event_loop().network, method)("lab", "127.0.0.1")


def test_real_connection_in_a_partition_is_refused_even_if_that_is_caught():
    async def main():
        async with await asyncio.start_server(echo, *HERE) as server:
            asyncio.get_running_loop().network.part("lab", "localhost")
            with suppress(ValueError):
                reached.append(await answers(*server.sockets[0].getsockname()))

    reached = []
    with pytest.raises(ValueError, match="real sockets are connected"), suite():
        asyncio.run(main())
    assert reached == []


def test_real_connection_is_allowed_in_a_partition_of_other_hosts(virtual):
    echo_host("shop.test").network.part("lab", "shop.test")
    with (
        socket.create_server(HERE) as server,
        socket.create_connection(server.getsockname()) as end,
    ):
        assert end.getpeername() == server.getsockname()


def test_partition_needs_two_hosts():
    network = Simulation().event_loop().network
    with pytest.raises(ValueError, match="two different hosts"):
        network.part("localhost", "127.0.0.1")
    with pytest.raises(ValueError, match="two hosts or none"):
        network.heal("lab")
