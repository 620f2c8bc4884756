"""Synchronous HTTP clients, and the hosts of a simulation."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

from __future__ import annotations

import asyncio
import json
import socket
import ssl
import threading
from typing import TYPE_CHECKING, Any
from unittest import mock

import httpx
import pytest

from foundation_lab.agents import ModelServer
from foundation_lab.errors import TaskFailed
from foundation_lab.simulation.engine import Simulation
from foundation_lab.testing import virtual_time
from foundation_lab.virtual_runtime.tasks.blocking import refuse_blocking_clients

if TYPE_CHECKING:
    from collections.abc import Callable

NO_CERTIFICATES = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
BODY = {"model": "small", "messages": [{"role": "user", "content": "Hello"}]}


@pytest.fixture
def sim() -> Simulation:
    return Simulation(seed=1)


@pytest.fixture
def model(sim: Simulation) -> ModelServer:
    return ModelServer(sim, lambda _: "word" * 5, first_token=1.0, token_time=0.2)


def client(**options: Any) -> httpx.Client:
    return httpx.Client(trust_env=False, verify=NO_CERTIFICATES, **{"timeout": 60, **options})


def ask(**options: Any) -> int:
    with client(**options) as http:
        return http.post("http://model/v1/chat/completions", json=BODY).status_code


def in_the_main_program() -> int:
    return ask()


def in_a_thread() -> int:
    answers: list[int] = []
    thread = threading.Thread(target=lambda: answers.append(ask()), name="main")
    thread.start()
    thread.join()
    return answers[0]


def in_a_coroutine() -> int:
    async def main() -> int:
        ticker = asyncio.create_task(asyncio.sleep(0.5))
        await asyncio.sleep(0)
        answer = ask()
        await ticker
        return answer

    return asyncio.run(main())


@pytest.mark.parametrize("call", [in_the_main_program, in_a_thread, in_a_coroutine])
def test_blocking_client_gets_its_answer_in_virtual_time(
    sim: Simulation, model: ModelServer, call: Callable[[], int]
) -> None:
    with virtual_time(sim):
        assert call() == 200
        assert sim.now == 2.0
    (event,) = sim.recording.frame(model.Call).rows(named=True)
    assert event["agent_id"] == ("Task-1" if call is in_a_coroutine else "main")


def test_stream_arrives_piece_by_piece(sim: Simulation, model: ModelServer) -> None:
    body = {**BODY, "stream": True}
    with (
        virtual_time(sim),
        client() as http,
        http.stream("POST", model.base_url + "/chat/completions", json=body) as answer,
    ):
        times = [round(sim.now, 6) for line in answer.iter_lines() if line]
    assert times == [1.142857, 1.285714, 1.428571, 1.571429, 1.714286, 1.857143, 2.0, 2.0]


def test_request_times_out_in_virtual_time(sim: Simulation, model: ModelServer) -> None:
    with virtual_time(sim):
        with pytest.raises(httpx.ReadTimeout):
            ask(timeout=0.5)
        assert sim.now == 0.5
    assert sim.recording.frame(model.Call)["outcome"].to_list() == ["cancelled"]


def test_failure_of_a_host_ends_the_block(sim: Simulation) -> None:
    ModelServer(sim, [])
    with pytest.raises(TaskFailed, match="the transcript has 0 answers"), virtual_time(sim):
        assert ask() == 500


def test_blocking_client_outside_of_virtual_time_is_refused_with_a_remedy(
    sim: Simulation, model: ModelServer
) -> None:
    async def main() -> int:
        return ask()

    text = f"'{model.name}' is a simulated host.* 'virtual_time'"
    with pytest.raises(RuntimeError, match=text):
        sim.run_async(main())
    with refuse_blocking_clients(sim), pytest.raises(RuntimeError, match=text):  # as in a test
        ask()


def test_other_addresses_are_connected_as_before(sim: Simulation, model: ModelServer) -> None:
    connect = mock.Mock(side_effect=ConnectionRefusedError)
    with mock.patch.object(socket, "create_connection", connect), virtual_time(sim):
        with client() as http, pytest.raises(httpx.ConnectError):
            http.post("http://elsewhere/", content=json.dumps(BODY))
        assert ask() == 200
    assert [call.args[0] for call in connect.mock_calls] == [("elsewhere", 80)]
    assert sim.recording.counts[model.Call.event_name] == 1
