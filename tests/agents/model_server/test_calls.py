"""Failures of the scripted model, and what its events say about callers, attempts and cost."""

import asyncio
import sys
from collections import Counter
from contextvars import ContextVar
from types import SimpleNamespace

import openai
import pytest
from opentelemetry.sdk.trace import TracerProvider

from foundation_lab import Simulation, testing
from foundation_lab.agents import ModelAnswer, ModelError, ModelServer
from foundation_lab.analytics import model_usage
from tests.agents.model_server.clients import HI, calls, client_of, in_simulation


def ask(client, **options):
    return client.chat.completions.create(model="m", messages=HI, **options)


def test_each_error_has_its_own_share_of_all_requests(sim):
    model = ModelServer(sim, [], errors={429: 0.5, 500: 0.3})
    drawn = Counter(getattr(model.failures.error(), "status", 200) for _ in range(4000))
    assert drawn == pytest.approx({429: 2000, 500: 1200, 200: 800}, abs=110)


@in_simulation
async def test_refused_calls_cost_nothing_and_the_client_obeys_retry_after(sim):
    errors = {429: lambda now: float(now < 1), 503: lambda now: float(1 <= now < 9)}
    client = client_of(
        sim,
        [ModelError(429, retry_after=1), "Yes"],
        retries=3,
        errors=errors,
        retry_after="7s",
        input_price=1e6,
        token_time=0,
    )
    await ask(client)
    assert calls(sim, "time", "reason", "attempt", "cost") == [
        (0, "rate_limit_exceeded", 1, 0),
        (7.5, "server_error", 2, 0),
        (15, "rate_limit_exceeded", 3, 0),
        (16.5, "stop", 4, 1),
    ]
    assert model_usage(sim.recording).rows() == [("test", "test", 4, 3, 3, 1, 1, 2, 1.0, 1.5)]
    assert model_usage(sim.recording, by=[])["tokens"].item() == 2
    with pytest.raises(ValueError, match="colour"):
        model_usage(sim.recording, by="colour")


@in_simulation
async def test_attempts_of_concurrent_equal_questions_are_counted_apart(sim):
    client = client_of(sim, retries=2, errors={429: lambda now: float(now < 2)}, retry_after=1)
    await asyncio.gather(ask(client), ask(client))
    await ask(client)
    assert [attempt for (attempt,) in calls(sim, "attempt")] == [1, 1, 2, 2, 3, 3, 1]


@in_simulation
async def test_attempts_are_counted_over_all_layers_of_retries(sim):
    client = client_of(sim, retries=2, slow_rate=1)
    for _ in range(3):
        with pytest.raises(openai.APITimeoutError):
            await asyncio.create_task(ask(client, timeout=5))
    await sim.timeout(1)
    assert [attempt for (attempt,) in calls(sim, "attempt")] == list(range(1, 10))


@in_simulation
async def test_transcript_can_delay_an_answer_and_close_the_connection(sim):
    answers = [ModelAnswer("12345678", disconnect=True), ModelAnswer("late", delay="1m")]
    client = client_of(sim, answers, first_token=0, token_time=1)
    with pytest.raises(openai.APIConnectionError):
        await ask(client)
    await ask(client)
    assert calls(sim, "reason", "duration") == [("disconnected", 1), ("stop", 61)]


@in_simulation
async def test_caller_is_named_by_its_client_or_by_a_block(sim):
    model = ModelServer(sim, lambda _: "x" * 500)
    client = model.client()
    await ask(model.client(caller="Zoë\r\n"))
    with model.caller("critic"):
        await ask(client)
    await ask(client)
    assert calls(sim, "caller", "answer") == [
        (name, "x" * 80) for name in ("Zoë\r\n", "critic", "test")
    ]


@pytest.mark.parametrize("package", ["openai", "anthropic"])
def test_synchronous_client_ignores_proxies_and_certificates(virtual_time, monkeypatch, package):
    monkeypatch.setenv("HTTP_PROXY", ModelServer(virtual_time, [], name="proxy").base_url)
    monkeypatch.setenv("SSL_CERT_FILE", "missing.pem")
    model = ModelServer(virtual_time, ["Yes"])
    with model.client(package, sync=True) as client, model.caller("ada"):
        api = client.chat.completions if package == "openai" else client.messages
        api.create(model="m", messages=HI, max_tokens=9)
    assert calls(virtual_time, "service_id", "caller", "answer") == [("model", "ada", "Yes")]


@pytest.mark.parametrize(
    ("options", "text"),
    [
        ({"errors": 0.1}, "HTTP status"),
        ({"errors": {200: 0.1}}, "400 to 599"),
        ({"errors": {429: 10}}, r"errors\[429\]=10"),
        ({"errors": {429: 0.6, 500: 0.6}}, "sum to at most 1"),
        ({"retry_after": -1}, "retry_after=-1"),
        ({"models": "small"}, r"\['small'\]"),
    ],
)
def test_wrong_argument_is_refused(sim, options, text):
    with pytest.raises((ValueError, TypeError), match=text):
        ModelServer(sim, [], **options)


def test_shared_client_reaches_the_model_of_each_simulation():
    models = [ModelServer(Simulation(seed=1), [text]) for text in ("first", "second")]
    client, loops = models[0].client(max_retries=0), []
    for model in models:
        with testing.virtual_time(model.sim):
            loops.append(asyncio.new_event_loop())  # it stays open, as after `run_sync`
            loops[-1].run_until_complete(ask(client))
    assert [calls(model.sim, "answer") for model in models] == [[("first",)], [("second",)]]


@in_simulation
async def test_connection_with_latency_is_used_again(sim):
    asyncio.get_running_loop().network.set_link(latency=1)
    client = client_of(sim, first_token=0, token_time=0)
    await ask(client)
    await ask(client)
    assert sim.now == 6  # one handshake and two calls


def test_client_of_an_unknown_or_missing_package_is_refused(sim, monkeypatch):
    model = ModelServer(sim, [])
    with pytest.raises(ValueError, match="'openai' or 'anthropic'"):
        model.client("other")
    monkeypatch.setitem(sys.modules, "anthropic", None)
    with pytest.raises(ModuleNotFoundError, match=r"pip install .*'?anthropic[^ ]*$"):
        model.client("anthropic")


def test_spans_of_a_framework_do_not_change_the_jitter_of_retries():
    def end_of_retries(spans):
        sim = Simulation(seed=1)

        async def work():
            for _ in range(spans):
                TracerProvider(shutdown_on_exit=False).get_tracer("t").start_span("first run")
            await ask(client_of(sim, [ModelError(), "Yes"], retries=1))

        sim.run_async(work())
        return sim.now

    assert end_of_retries(0) == end_of_retries(1)


@in_simulation
async def test_caller_of_crewai_is_the_role_of_the_running_task(sim):
    """CrewAI needs an older openai than the tests, so its two context variables are imitated."""
    tasks = [SimpleNamespace(id=n, agent=SimpleNamespace(role=f"role {n}\n")) for n in (1, 2)]
    state = SimpleNamespace(root=["an agent", SimpleNamespace(tasks=tasks)])
    ContextVar("crewai_runtime_state").set(state)
    ContextVar("current_task_id").set("2")
    await ask(client_of(sim))
    assert calls(sim, "caller") == [("role 2",)]
