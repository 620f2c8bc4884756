"""Sockets, TLS, subprocesses and signals of asyncio in virtual time."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import asyncio
import signal
import socket
import ssl
from contextlib import closing
from functools import partial

import pytest

from foundation_lab import Workers
from foundation_lab.agents import ModelServer
from foundation_lab.virtual_runtime.real_io import poller, system
from tests.platforms import not_on_windows

HERE = ("127.0.0.1", 0)


@pytest.fixture(params=["run_async", "virtual_time"])
def run(request, sim):
    if request.param == "run_async":
        return sim.run_async
    request.getfixturevalue("virtual_time")
    return asyncio.run


async def echo(reader, writer):
    with closing(writer):
        writer.write(await asyncio.sleep(30, await reader.readline()))


async def ask(*address, **options):
    reader, writer = await asyncio.open_connection(*address, **options)
    writer.write(b"tea\n")
    async with asyncio.timeout(40):
        answer = await reader.read()
    writer.close()
    await writer.wait_closed()
    return answer


async def connected(address):
    sock = socket.socket()
    sock.settimeout(0)
    try:
        await asyncio.get_running_loop().sock_connect(sock, address)
    except OSError:
        sock.close()
        raise
    return sock


@pytest.mark.parametrize("is_encrypted", [False, True])
@pytest.mark.parametrize("sockets", ["none", "client", "server", "client and server"])
def test_connections_take_no_time_whoever_brings_a_socket(sim, run, tls, sockets, is_encrypted):
    async def main():
        start = partial(asyncio.start_server, echo, ssl=tls[0] if is_encrypted else None)
        options = {"ssl": tls[1], "server_hostname": ""} if is_encrypted else {}
        started = start(sock=socket.create_server(HERE)) if "server" in sockets else start(*HERE)
        async with await started as server:
            address = server.sockets[0].getsockname()
            if "client" in sockets:
                return await ask(sock=await connected(address), **options)
            return await ask(*address, **options)

    assert (run(main()), sim.now) == (b"tea\n", 30)


def test_the_latency_of_a_link_applies_to_sockets(sim, run):
    async def main():
        loop = asyncio.get_running_loop()
        loop.network.set_link(latency=1)
        await asyncio.start_server(echo, "shop.test", 80)
        address = (await loop.getaddrinfo("shop.test", 80))[0][4]
        assert (await ask(sock=await connected(address)), sim.now) == (b"tea\n", 34)
        with await connected(address) as sock:
            await loop.sock_sendall(sock, b"milk\n")
            assert (await loop.sock_recv(sock, 9), sim.now) == (b"milk\n", 68)

    run(main())


def test_a_server_in_memory_waits_for_a_socket_that_reads_late(sim, run):
    async def flood(_reader, writer):
        with closing(writer):
            writer.write(bytes(12_000_000))
            await writer.drain()
            drained.append(sim.now)

    async def main():
        await asyncio.start_server(flood, "shop.test", 80)
        sock = await asyncio.sleep(5, await connected(("shop.test", 80)))
        reader, writer = await asyncio.open_connection(sock=sock)
        with closing(writer):
            return len(await reader.read())

    drained = []
    assert (run(main()), drained) == (12_000_000, [5])


def test_local_servers_of_an_unchanged_suite_are_real(virtual_time):
    async def main():
        async with await asyncio.start_server(echo, *HERE) as server:
            assert type(server) is asyncio.Server
            assert await ask(*server.sockets[0].getsockname()) == b"tea\n"
        with socket.socket() as bound:
            bound.bind(HERE)
            with pytest.raises(ConnectionRefusedError, match="no server listens"):
                await ask(*bound.getsockname())

    poller.poller_of(virtual_time).is_of_a_suite = True
    asyncio.run(main())


def test_a_failed_handshake_in_memory_raises(run, tls):
    async def main():
        await asyncio.start_server(echo, "shop.test", 443, ssl=tls[0])
        await ask("shop.test", 443, ssl=ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT))

    with pytest.raises((ssl.SSLError, ConnectionResetError)):
        run(main())


def test_a_socket_never_connects_to_the_made_up_address_of_a_host(run, monkeypatch):
    attempts = []
    with monkeypatch.context() as patches:
        patches.setattr(socket.socket, "connect", attempts.append)
        with pytest.raises(ConnectionRefusedError, match="other machines are not reached"):
            run(connected(("shop.test", 80)))
    assert attempts == []


def test_tls_to_a_scripted_model_is_refused_with_a_remedy(sim, tls):
    ModelServer(sim, lambda _: "Hello")
    with pytest.raises(NotImplementedError, match="http://"):
        sim.run_async(ask(*next(iter(sim.hosts)), ssl=tls[1]))


def test_datagrams_arrive_at_once(sim, run):
    async def main():
        loop = asyncio.get_running_loop()
        with socket.socket(type=socket.SOCK_DGRAM) as server:
            server.bind(HERE)
            server.settimeout(0)
            client, _ = await loop.create_datagram_endpoint(
                asyncio.DatagramProtocol, remote_addr=server.getsockname()
            )
            loop.call_later(600, client.sendto, b"ping")
            with closing(client):
                return await asyncio.wait_for(loop.sock_recv(server, 9), 601)

    assert (run(main()), sim.now) == (b"ping", 600)


def test_sockets_are_served_while_a_real_worker_holds_the_clock(sim):
    async def main():
        one, other = socket.socketpair()
        with one, other:
            loop.add_reader(one, lambda: one.send(one.recv(1).upper()))
            answer = await asyncio.to_thread(lambda: other.send(b"x") and other.recv(1))
            loop.remove_reader(one)
            return answer

    loop = sim.event_loop(executor=Workers())
    assert sim.run_async(main()) == b"X"


@not_on_windows("cannot start subprocesses")
def test_the_clock_stands_while_a_subprocess_works(sim, run):
    async def main():
        child = await asyncio.create_subprocess_shell("cat; exit 3", stdin=-1, stdout=-1)
        output, _ = await asyncio.wait_for(child.communicate(b"tea"), 50)
        return output, child.returncode

    assert (run(main()), sim.now) == ((b"tea", 3), 0)


@not_on_windows("cannot start subprocesses")
def test_a_timeout_ends_the_wait_for_a_subprocess_that_hangs(sim, run, monkeypatch):
    monkeypatch.setattr(system, "Grace", partial(poller.Grace, standstill=0.0))

    async def main():
        child = await asyncio.create_subprocess_exec("cat", stdin=-1)
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(child.wait(), 0.01)
        child.kill()
        return await child.wait()

    assert (run(main()), sim.now) == (-signal.SIGKILL, pytest.approx(0.01))


@not_on_windows("event loops have no signal handlers")
def test_signal_handlers_run_in_the_loop_and_end_with_it(sim, run):
    async def main():
        loop, heard = asyncio.get_running_loop(), asyncio.Event()
        with pytest.raises(TypeError, match="coroutines"):
            loop.add_signal_handler(signal.SIGUSR1, main)
        with pytest.raises(RuntimeError, match="cannot be caught"):
            loop.add_signal_handler(signal.SIGKILL, print)
        assert not loop.remove_signal_handler(signal.SIGUSR1)
        loop.add_signal_handler(signal.SIGUSR1, heard.set)
        loop.call_later(5, signal.raise_signal, signal.SIGUSR1)
        await heard.wait()

    before = signal.getsignal(signal.SIGUSR1)
    run(main())
    assert (sim.now, signal.getsignal(signal.SIGUSR1)) == (5, before)
