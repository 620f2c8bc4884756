"""The scripted model, asked in OpenAI's protocol by a plain HTTP client."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

from __future__ import annotations

import asyncio
import json
import ssl
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any

import httpx
import numpy as np
import pytest

from foundation_lab.agents import ModelAnswer, ModelError, ModelServer, Network, ToolCall
from foundation_lab.errors import TaskFailed, TimedOut
from foundation_lab.simulation.engine import Simulation

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    import polars as pl

NO_CERTIFICATES = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
"""Loading the usual ones for each client takes longer than everything else here."""

HELLO = [{"role": "user", "content": "Hello, model"}]  # 3 tokens


def echo(messages: list[dict[str, Any]]) -> str:
    return f"Yes: {messages[-1]['content']}"  # 5 tokens for `HELLO`


def http_client() -> httpx.AsyncClient:
    return httpx.AsyncClient(trust_env=False, verify=NO_CERTIFICATES, timeout=600)


async def ask(model: ModelServer, **options: Any) -> httpx.Response:
    async with http_client() as client:
        body = {"model": "small", "messages": HELLO, **options}
        return await client.post(f"{model.base_url}/chat/completions", json=body)


def ask_at(model: ModelServer, *times: float, **options: Any) -> list[httpx.Response]:
    """Ask the model at some times."""

    async def one(time: float) -> httpx.Response:
        await asyncio.sleep(time)
        return await ask(model, **options)

    async def main() -> list[httpx.Response]:
        return await asyncio.gather(*map(one, times))

    answers: list[httpx.Response] = model.sim.run_async(main())
    return answers


def calls(sim: Simulation) -> pl.DataFrame:
    return sim.recording.frame(ModelServer.Call)


def test_answer_follows_the_rule_and_takes_time_for_each_token() -> None:
    sim = Simulation(seed=1, start=datetime(2030, 1, 1, tzinfo=UTC))
    model = ModelServer(sim, echo, first_token=1.0, token_time=0.5, input_price=2, output_price=10)
    (answer,) = ask_at(model, 10.0, user="ada")
    assert answer.json() == {
        "id": "chatcmpl-model-1",
        "object": "chat.completion",
        "created": 1893456011,  # the time of the first token
        "model": "small",
        "choices": [
            {
                "index": 0,
                "message": {"role": "assistant", "content": "Yes: Hello, model"},
                "finish_reason": "stop",
                "logprobs": None,
            }
        ],
        "usage": {"prompt_tokens": 3, "completion_tokens": 5, "total_tokens": 8},
    }
    assert answer.headers["x-request-id"] == "req-model-1"
    assert sim.now == 13.5
    (call,) = calls(sim).rows(named=True)
    assert (call["agent_id"], call["outcome"], call["duration"]) == ("ada", "ok", 3.5)
    assert call["cost"] == pytest.approx((3 * 2 + 5 * 10) / 1e6)


def test_transcript_is_answered_in_order_and_its_end_is_an_error_of_the_run() -> None:
    sim = Simulation(seed=1)
    call = ToolCall("search", {"text": "ants"})
    model = ModelServer(sim, ["one", ModelAnswer(tool_calls=[call]), ModelError(503)])
    first, second, third = ask_at(model, 0, 10, 20)
    assert first.json()["choices"][0]["message"]["content"] == "one"
    (choice,) = second.json()["choices"]
    assert choice["finish_reason"] == "tool_calls"
    assert choice["message"]["tool_calls"][0]["function"] == {
        "name": "search",
        "arguments": '{"text": "ants"}',
    }
    assert third.status_code == 503
    with pytest.raises(TaskFailed, match="the transcript has 3 answers, and the model was asked"):
        ask_at(model, 0)
    assert calls(sim)["reason"].to_list() == ["stop", "tool_calls", "server_error", "script_failed"]


def test_request_beyond_the_quota_is_refused_with_the_time_to_wait() -> None:
    sim = Simulation(seed=1)
    model = ModelServer(sim, echo, requests_per_minute=2)
    answers = ask_at(model, 0, 0, 1, 30, 31)
    assert [answer.status_code for answer in answers] == [200, 200, 429, 200, 429]
    assert answers[2].headers["retry-after"] == "29"
    assert answers[2].headers["x-ratelimit-remaining-requests"] == "0"
    assert answers[2].json()["error"]["code"] == "rate_limit_exceeded"
    assert sorted(calls(sim)["outcome"]) == ["ok"] * 3 + ["rejected"] * 2


def test_answers_use_up_the_quota_of_tokens() -> None:
    sim = Simulation(seed=1)
    model = ModelServer(sim, lambda _: "word" * 57, tokens_per_minute=60)
    first, second, third = ask_at(model, 0, 2, 5.5)
    assert (first.status_code, second.status_code, third.status_code) == (200, 429, 200)
    (refused,) = ask_at(model, 0, messages=[{"role": "user", "content": "word" * 61}])
    assert refused.json()["error"]["message"].endswith("limit 60, requested 61")
    assert "retry-after" not in refused.headers


def test_errors_follow_a_rate_or_a_schedule() -> None:
    sim = Simulation(seed=1)
    often = ModelServer(sim, echo, name="often", errors={500: 0.5})
    codes = [answer.status_code for answer in ask_at(often, *range(40))]
    assert 10 <= codes.count(500) <= 30
    model = ModelServer(sim, echo, errors={500: lambda now: 1.0 if 200 <= now < 210 else 0.0})
    codes = [
        answer.status_code for answer in ask_at(model, *(195 - sim.now + t for t in (0, 9, 19)))
    ]
    assert codes == [200, 500, 200]


def test_answer_is_truncated_by_chance_or_at_the_limit_of_the_request() -> None:
    sim = Simulation(seed=1)
    cut = ModelServer(sim, echo, name="cut", truncation_rate=1.0)
    (answer,) = ask_at(cut, 0)
    (choice,) = answer.json()["choices"]
    assert (choice["message"]["content"], choice["finish_reason"]) == ("Yes: Hel", "length")
    model = ModelServer(sim, echo)
    (answer,) = ask_at(model, 0, max_tokens=1)
    (choice,) = answer.json()["choices"]
    assert (choice["message"]["content"], choice["finish_reason"]) == ("Yes:", "length")


def test_malformed_response_is_no_json() -> None:
    sim = Simulation(seed=1)
    (answer,) = ask_at(ModelServer(sim, echo, malformed_rate=1.0), 0)
    assert answer.status_code == 200
    with pytest.raises(json.JSONDecodeError):
        answer.json()
    assert calls(sim).select("outcome", "reason").rows() == [("error", "malformed")]


def test_stream_arrives_token_by_token() -> None:
    sim = Simulation(seed=1)
    model = ModelServer(sim, ["abcdefgh"], first_token=1.0, token_time=1.0)
    seen = []

    async def main() -> None:
        body = {"messages": HELLO, "stream": True, "stream_options": {"include_usage": True}}
        url = f"{model.base_url}/chat/completions"
        async with (
            http_client() as client,
            client.stream("POST", url, json=body) as answer,
        ):
            seen.extend([(sim.now, line[6:]) async for line in answer.aiter_lines() if line])

    sim.run_async(main())
    assert seen.pop() == (3.0, "[DONE]")
    times, parts = zip(*((time, json.loads(text)) for time, text in seen), strict=True)
    assert times == (1.5, 2.0, 2.5, 3.0, 3.0)
    deltas = [part["choices"][0]["delta"].get("content") for part in parts[:-1]]
    assert deltas == ["", "abcd", "efgh", None]
    assert parts[-1]["usage"]["completion_tokens"] == 2


def test_request_body_may_arrive_in_chunks() -> None:
    sim = Simulation(seed=1)
    model = ModelServer(sim, echo)
    text = json.dumps({"messages": HELLO}).encode()

    async def pieces() -> AsyncIterator[bytes]:
        for start in range(0, len(text), 20):
            yield text[start : start + 20]
            await asyncio.sleep(0.1)

    async def main() -> list[str]:
        async with http_client() as client:
            url = f"{model.base_url}/chat/completions"
            answers = [await client.post(url, content=pieces()) for _ in range(2)]
            return [answer.json()["choices"][0]["message"]["content"] for answer in answers]

    assert sim.run_async(main()) == ["Yes: Hello, model"] * 2


def test_call_that_the_client_gives_up_is_cancelled() -> None:
    sim = Simulation(seed=1)
    model = ModelServer(sim, echo, first_token=60.0)

    async def main() -> None:
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(ask(model), 5)
        await asyncio.sleep(1)

    sim.run_async(main())
    assert calls(sim).select("time", "outcome").rows() == [(5.0, "cancelled")]


@pytest.mark.parametrize(
    ("method", "path", "body", "status", "text"),
    [
        ("GET", "/v1/files", b"", 404, "There is no GET /v1/files"),
        ("POST", "/v1/chat/completions", b"{", 400, "The body is not JSON"),
        ("POST", "/v1/chat/completions", b'{"messages": "hi"}', 400, "messages='hi'; give a list"),
        (
            "POST",
            "/v1/chat/completions",
            b'{"messages": [], "max_tokens": 0}',
            400,
            "max_tokens=0; give a whole number from 1",
        ),
        (
            "POST",
            "/v1/chat/completions",
            b'{"messages": [], "max_completion_tokens": "9"}',
            400,
            "max_completion_tokens='9'; give",
        ),
    ],
)
def test_wrong_request_is_refused_with_the_reason(
    method: str, path: str, body: bytes, status: int, text: str
) -> None:
    sim = Simulation(seed=1)
    ModelServer(sim, echo)

    async def main() -> httpx.Response:
        async with http_client() as client:
            return await client.request(method, f"http://model{path}", content=body)

    answer = sim.run_async(main())
    assert answer.status_code == status
    assert text in answer.json()["error"]["message"]


def test_call_names_its_agent_and_is_caused_by_the_agents_last_event() -> None:
    sim = Simulation(seed=1)
    network = Network(sim)
    model = ModelServer(sim, echo)

    async def agent() -> None:
        mailbox = network.mailbox("ada")
        message = await mailbox.receive()
        await ask(model)
        mailbox.reply(message)

    async def main() -> None:
        network.mailbox("ada")
        sim.task(agent(), name="agent")
        with sim.telemetry.context(correlation_id="c0ffee"):
            await network.mailbox("client").request("ada")

    sim.run_async(main())
    (call,) = calls(sim).rows(named=True)
    assert (call["agent_id"], call["node"], call["correlation_id"]) == ("ada", "model", "c0ffee")
    received, _ = sim.recording.frame(Network.MessageReceived).rows(named=True)
    _, reply = sim.recording.frame(Network.MessageSent).rows(named=True)
    assert (call["cause"], reply["cause"]) == (received["sequence"], call["sequence"])


def test_crash_of_the_first_caller_leaves_the_model_running() -> None:
    sim = Simulation(seed=1)
    network = Network(sim)
    model = ModelServer(sim, echo)

    async def agent() -> None:
        mailbox = network.mailbox("ada")
        with pytest.raises(TimedOut):
            await mailbox.receive(timeout=0.1)
        await ask(model)

    async def main() -> httpx.Response:
        network.mailbox("ada")
        sim.task(agent())
        await asyncio.sleep(0.3)
        network.mailbox("ada").crash()
        return await ask(model)

    assert sim.run_async(main()).status_code == 200
    assert calls(sim)["outcome"].to_list() == ["cancelled", "ok"]


@pytest.mark.parametrize(
    ("options", "error", "text"),
    [
        ({"answers": "hello"}, TypeError, r"answers='hello'.* function"),
        ({"slow_rate": 2}, ValueError, "slow_rate=2"),
        ({"requests_per_minute": 0}, ValueError, "requests_per_minute=0"),
        ({"token_time": -1}, ValueError, "token_time=-1"),
    ],
)
def test_wrong_argument_is_refused(
    options: dict[str, Any], error: type[Exception], text: str
) -> None:
    with pytest.raises(error, match=text.replace("(", r"\(")):
        ModelServer(Simulation(seed=1), **{"answers": echo, **options})


def test_answer_of_another_type_ends_the_run() -> None:
    model = ModelServer(Simulation(seed=1), lambda _: 7)  # type: ignore[arg-type, return-value]
    with pytest.raises(TaskFailed, match="7 is not an answer; return a string"):
        ask_at(model, 0)


def test_n_choices_cost_all_their_tokens_and_take_as_long_as_the_longest() -> None:
    sim = Simulation(seed=1)
    model = ModelServer(sim, ["four", "twelve chars"] * 2, first_token=0, token_time=1)
    (whole,), (stream,) = ask_at(model, 0, n=2), ask_at(model, 0, n=2, stream=True)
    texts = {one["index"]: one["message"]["content"] for one in whole.json()["choices"]}
    streamed = {0: "", 1: ""}
    for line in stream.text.split("data: ")[1:-1]:
        (choice,) = json.loads(line)["choices"]
        streamed[choice["index"]] += choice["delta"].get("content", "")
    assert texts == streamed == {0: "four", 1: "twelve chars"}
    assert calls(sim).select("completion_tokens", "duration").rows() == [pytest.approx((4, 3))] * 2


@pytest.mark.parametrize(
    ("options", "text", "reason"),
    [
        ({"stop": ", "}, "Yes: Hello", "stop"),
        ({"stop": ["model", "", ":"]}, "Yes", "stop"),
        ({"stop": ["absent"]}, "Yes: Hello, model", "stop"),
        ({"stop": "model", "max_tokens": 1}, "Yes:", "length"),
    ],
)
def test_answer_ends_before_the_first_stop_sequence(options: Any, text: str, reason: str) -> None:
    (answer,) = ask_at(ModelServer(Simulation(seed=1), echo), 0, **options)
    (choice,) = answer.json()["choices"]
    assert (choice["message"]["content"], choice["finish_reason"]) == (text, reason)


@pytest.mark.parametrize(
    ("name", "value"), [("n", 0), ("n", 129), ("stop", [1]), ("stream_options", True)]
)
def test_invalid_option_of_a_request_is_refused(name: str, value: object) -> None:
    (answer,) = ask_at(ModelServer(Simulation(seed=1), echo), 0, **{name: value})
    assert answer.status_code == 400
    assert answer.json()["error"]["message"].startswith(f"{name}={value}; give")


@pytest.mark.parametrize("stream", [False, True])
@pytest.mark.parametrize(
    ("options", "text"),
    [
        ({"answers": [ModelAnswer(tool_calls=[ToolCall("find", {"words": {"tea"}})])]}, "no set"),
        ({"answers": [ModelAnswer(b"bytes")]}, "bytes"),
        ({"answers": [ModelError("overloaded")]}, "give an HTTP status"),
        ({"answers": echo, "truncation_rate": lambda _: 2}, "truncation_rate=2"),
    ],
)
def test_mistake_in_the_script_ends_the_run_at_once(
    options: Any, text: str, *, stream: bool
) -> None:
    sim = Simulation(seed=1)
    with pytest.raises(TaskFailed, match=text):
        ask_at(ModelServer(sim, **options), 0, stream=stream)
    assert calls(sim).select("time", "reason").rows() == [(0.5, "script_failed")]


def test_arguments_of_tools_may_be_numbers_of_numpy() -> None:
    script = [ModelAnswer(tool_calls=[ToolCall("buy", {"count": np.int64(2), "now": np.True_})])]
    (answer,) = ask_at(ModelServer(Simulation(seed=1), script), 0)
    (call,) = answer.json()["choices"][0]["message"]["tool_calls"]
    assert call["function"]["arguments"] == '{"count": 2, "now": true}'
