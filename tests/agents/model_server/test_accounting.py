"""Tokens of tools, answers that a limit cuts off, empty messages, and the headers of quotas."""

import json
import math
from datetime import UTC, datetime

import openai
import pytest

from foundation_lab import Simulation
from foundation_lab.agents import ModelAnswer, ModelError, ToolCall
from tests.agents.model_server.clients import HI, calls, client_of, in_simulation

TOOL = {"name": "look", "description": "d" * 400}
WRITE = ModelAnswer("Wait", [ToolCall("pay", {}), ToolCall("write", {"text": "x" * 4000})])


def with_tools(tools):
    return 1 + math.ceil(len(json.dumps(tools)) / 4)  # "Hi" is one token


@in_simulation
async def test_tools_count_as_input_of_openai(sim):
    client = client_of(sim)
    tools = [{"type": "function", "function": TOOL}]
    chat = await client.chat.completions.create(model="m", messages=HI, tools=tools)
    assert chat.usage.prompt_tokens == with_tools(tools)
    older = await client.chat.completions.create(model="m", messages=HI, functions=[TOOL])
    assert older.usage.prompt_tokens == with_tools([TOOL])
    tools = [{"type": "function", "parameters": {}, "strict": False, **TOOL}]
    response = await client.responses.create(model="m", input="Hi", tools=tools)
    counted = await client.responses.input_tokens.count(model="m", input="Hi", tools=tools)
    assert response.usage.input_tokens == counted.input_tokens == with_tools(tools)


@in_simulation
async def test_tools_count_as_input_of_anthropic_and_against_the_quota(sim, anthropic):
    client = client_of(sim, package="anthropic", tokens_per_minute=200)
    request = {"model": "m", "messages": HI, "tools": [TOOL | {"input_schema": {"type": "object"}}]}
    counted = await client.messages.count_tokens(**request)
    message = await client.messages.create(**request, max_tokens=9)
    assert message.usage.input_tokens == counted.input_tokens == with_tools(request["tools"])
    with pytest.raises(anthropic.RateLimitError):
        await client.messages.create(**request, max_tokens=9)


@in_simulation
async def test_tool_call_that_is_cut_off_keeps_its_beginning_and_uses_up_the_limit(sim):
    client = client_of(sim, lambda _: WRITE)
    chat = await client.chat.completions.create(model="m", messages=HI, max_tokens=8)
    (choice,) = chat.choices
    sent = [(each.function.name, each.function.arguments) for each in choice.message.tool_calls]
    assert (choice.message.content, choice.finish_reason) == ("Wait", "length")
    assert sent == [("pay", "{}"), ("write", '{"text": "xx')]
    response = await client.responses.create(model="m", input="Hi", max_output_tokens=8)
    assert (response.status, response.output[-1].arguments) == ("incomplete", '{"text": "xx')
    assert calls(sim, "completion_tokens") == [(8,), (8,)]


@in_simulation
async def test_anthropic_sends_a_call_that_is_cut_off_without_input(sim):
    client = client_of(sim, lambda _: WRITE, package="anthropic")
    message = await client.messages.create(model="m", messages=HI, max_tokens=200)
    assert (message.stop_reason, message.usage.output_tokens) == ("max_tokens", 200)
    assert (message.content[-1].name, message.content[-1].input) == ("write", {})
    nothing = await client.messages.create(model="m", messages=HI, max_tokens=0)
    assert (nothing.content, nothing.usage.output_tokens) == ([], 0)


def failed_tool(content):
    call = {"type": "tool_use", "id": "a", "name": "pay", "input": {}}
    result = {"type": "tool_result", "tool_use_id": "a", "content": content, "is_error": True}
    return [*answered([call])[:2], {"role": "user", "content": [result]}]


def answered(content, **more):
    return [*HI, {"role": "assistant", "content": content, **more}, *HI]


@pytest.mark.parametrize(
    ("messages", "reason"),
    [
        ([], "at least one message"),
        (answered([]), "messages.1: all messages must have non-empty content"),
        (answered(""), "messages.1: all messages must have non-empty content"),
        ([{"role": "user", "content": ""}], "messages.0: all messages"),
        (answered([{"type": "text", "text": ""}]), "must be non-empty"),
        (answered("\n"), "non-whitespace"),
        (answered("It is ")[:2], "cannot end with trailing whitespace"),
        (failed_tool(""), "messages.2.content.0.tool_result: content cannot be empty"),
        (failed_tool([]), "content cannot be empty if `is_error` is true"),
    ],
)
@in_simulation
async def test_anthropic_refuses_empty_messages_except_a_final_answer(
    sim, anthropic, messages, reason
):
    client = client_of(sim, package="anthropic")
    with pytest.raises(anthropic.BadRequestError, match=reason):
        await client.messages.create(model="m", messages=messages, max_tokens=9)
    message = await client.messages.create(model="m", messages=answered("")[:2], max_tokens=9)
    assert message.content[0].text == "Good morning"


@pytest.mark.parametrize(
    ("messages", "param"),
    [
        ([], "messages"),
        (answered(None), "messages.[1].content"),
        (answered([]), "messages[1].content"),
        (answered("Yes", tool_calls=[]), "messages[1].tool_calls"),
    ],
)
@in_simulation
async def test_openai_refuses_messages_with_nothing_but_accepts_an_empty_text(sim, messages, param):
    client = client_of(sim)
    with pytest.raises(openai.BadRequestError) as refused:
        await client.chat.completions.create(model="m", messages=messages)
    assert refused.value.param == param
    assert await client.chat.completions.create(model="m", messages=answered(""))


def quota_headers(package):
    sim = Simulation(seed=1, start=datetime(2026, 3, 2, 9, tzinfo=UTC))
    limits = {"requests_per_minute": 2, "tokens_per_minute": 2_000_000}
    client = client_of(sim, package=package, first_token=0, token_time=0, **limits)
    api = client.messages if package == "anthropic" else client.chat.completions
    response = sim.run_async(api.with_raw_response.create(model="m", messages=HI, max_tokens=9))
    return {name: value for name, value in response.headers.items() if "ratelimit" in name}


def test_headers_of_quotas_have_the_names_and_formats_of_each_provider():
    assert quota_headers("openai") == {
        "x-ratelimit-limit-requests": "2",
        "x-ratelimit-remaining-requests": "1",
        "x-ratelimit-reset-requests": "30s",
        "x-ratelimit-limit-tokens": "2000000",
        "x-ratelimit-remaining-tokens": "1999996",
        "x-ratelimit-reset-tokens": "1ms",
    }
    assert quota_headers("anthropic") == {
        "anthropic-ratelimit-requests-limit": "2",
        "anthropic-ratelimit-requests-remaining": "1",
        "anthropic-ratelimit-requests-reset": "2026-03-02T09:00:30Z",
        "anthropic-ratelimit-tokens-limit": "2000000",
        "anthropic-ratelimit-tokens-remaining": "1999996",
        "anthropic-ratelimit-tokens-reset": "2026-03-02T09:00:01Z",
    }


@pytest.mark.parametrize(("status", "kind"), [(402, "billing_error"), (504, "timeout_error")])
@in_simulation
async def test_error_of_anthropic_has_the_type_of_its_status(sim, anthropic, status, kind):
    client = client_of(sim, [ModelError(status)], package="anthropic")
    with pytest.raises(anthropic.APIStatusError) as refused:
        await client.messages.create(model="m", messages=HI, max_tokens=9)
    assert refused.value.body["error"]["type"] == kind


@in_simulation
async def test_conversation_is_updated_and_its_items_are_retrieved(sim):
    conversations = client_of(sim).conversations
    key = (await conversations.create(items=HI)).id
    await conversations.update(key, metadata={"topic": "cats"})
    assert (await conversations.retrieve(key)).metadata == {"topic": "cats"}
    (listed,) = (await conversations.items.list(key)).data
    assert await conversations.items.retrieve(listed.id, conversation_id=key) == listed


@in_simulation
async def test_anthropic_refuses_an_empty_block_of_the_system_prompt(sim, anthropic):
    client = client_of(sim, package="anthropic")
    request = {"model": "m", "messages": failed_tool("No money"), "max_tokens": 9}
    with pytest.raises(anthropic.BadRequestError, match="system: text content blocks"):
        await client.messages.create(**request, system=[{"type": "text", "text": ""}])
    assert (await client.messages.create(**request, system="")).content


@in_simulation
async def test_responses_refuse_an_empty_input_unless_they_continue_another(sim):
    client = client_of(sim, lambda _: "Yes")
    with pytest.raises(openai.BadRequestError, match='One of "input" or'):
        await client.responses.create(model="m", input=[])
    first = await client.responses.create(model="m", input="Hi")
    assert (await client.responses.create(model="m", input=[], previous_response_id=first.id)).id


@in_simulation
async def test_schema_of_a_structured_answer_counts_as_input(sim):
    schema = {"type": "object", "description": "d" * 4000}
    named = {"name": "order", "schema": schema}
    client = client_of(sim, lambda _: "{}")
    chat = await client.chat.completions.create(
        model="m", messages=HI, response_format={"type": "json_schema", "json_schema": named}
    )
    response = await client.responses.create(
        model="m", input="Hi", text={"format": {"type": "json_schema", **named}}
    )
    assert chat.usage.prompt_tokens == response.usage.input_tokens == with_tools(schema)


@in_simulation
async def test_schema_of_a_structured_answer_counts_as_input_of_anthropic(sim):
    schema = {"type": "object", "description": "d" * 4000}
    counted = await client_of(sim, package="anthropic").messages.count_tokens(
        model="m", messages=HI, output_config={"format": {"type": "json_schema", "schema": schema}}
    )
    assert counted.input_tokens == with_tools(schema)
