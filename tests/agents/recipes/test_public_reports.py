"""Behaviour that users have reported on GitHub, reproduced in at most 20 lines each.

A test fails when a framework changes the behaviour; then replace it with another report.
"""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import asyncio
from importlib import import_module

import openai
import pytest
import requests

from foundation_lab.agents import ModelError, ModelServer
from tests.agents.model_server.clients import HI, PAY, calls, client_of, in_simulation

THREAD = {"configurable": {"thread_id": "1"}}


@pytest.fixture(scope="module", autouse=True)
def frameworks():
    """Import the frameworks in real time, as programs do."""
    for name in ("agents", "langgraph.prebuilt", "pydantic_ai.models.openai"):
        import_module(name)


def graph_of(node, **options):
    from langgraph.graph import MessagesState, StateGraph

    return StateGraph(MessagesState).add_node("node", node, **options).set_entry_point("node")


@in_simulation
async def test_retries_multiply_the_timeout(sim):
    """openai/openai-python#3828: a timeout of 30 s took 91.6 s."""
    client = client_of(sim, retries=2, slow_rate=1)
    with pytest.raises(openai.APITimeoutError):
        await client.responses.create(model="m", input="Hi", timeout=30)
    assert 91 < sim.now < 92


@in_simulation
async def test_client_does_not_wait_longer_than_two_minutes(sim):
    """openai/openai-python#3555."""
    client = client_of(sim, [ModelError(429, retry_after=wait) for wait in (120, 121)], retries=5)
    with pytest.raises(openai.RateLimitError):
        await client.responses.create(model="m", input="Hi")
    assert calls(sim, "time") == [(0.5,), (121,)]


@in_simulation
async def test_broken_stream_is_paid_and_not_retried(sim):
    """anthropics/anthropic-sdk-python#1470."""
    client = client_of(sim, package="anthropic", retries=2, disconnect_rate=1)
    async with client.messages.stream(model="m", messages=HI, max_tokens=9) as stream:
        with pytest.raises(Exception, match=r"incomplete chunked read|Connection") as caught:
            await stream.get_final_message()
    assert "incomplete chunked read" in f"{caught.value} {caught.value.__cause__}"
    assert calls(sim, "reason", "completion_tokens") == [("disconnected", 2)]


def test_default_policy_retries_a_404_but_no_timeout(virtual_time):
    """langchain-ai/langgraph#8802."""
    from langgraph.types import RetryPolicy

    model = ModelServer(virtual_time, [ModelError(404)] * 3 + ["late"], first_token=5)

    def fetch(state, config):
        url, timeout = f"{model.base_url}/responses", config["configurable"]["seconds"]
        requests.post(url, json={"input": "Hi"}, timeout=timeout).raise_for_status()

    graph = graph_of(fetch, retry_policy=RetryPolicy()).compile()
    for seconds, error in ((1, requests.Timeout), (9, requests.HTTPError)):
        with pytest.raises(error):
            graph.invoke({"messages": []}, {"configurable": {"seconds": seconds}})
    assert calls(virtual_time, "outcome") == [("cancelled",), *[("error",)] * 3]


@in_simulation
async def test_error_handler_ignores_the_timeout(sim):
    """langchain-ai/langgraph#8842."""
    client = client_of(sim, first_token=500, token_time=0)

    async def ask(state):
        await client.responses.create(model="m", input="Hi")

    graph = graph_of(ask, error_handler=ask).set_node_defaults(timeout=60).compile()
    await graph.ainvoke({"messages": []})
    assert calls(sim, "duration") == [(60,), (500,)]


@in_simulation
async def test_parallel_tool_runs_again_after_an_interrupt(sim):
    """langchain-ai/langgraph#3126."""
    from langchain_core.messages import AIMessage
    from langgraph.checkpoint.memory import InMemorySaver
    from langgraph.prebuilt import ToolNode
    from langgraph.types import Command, interrupt

    paid = []

    async def pay():
        """Pay."""
        paid.append(sim.now)

    async def confirm():
        """Ask a person."""
        return interrupt("Sure?")

    graph = graph_of(ToolNode([pay, confirm])).compile(InMemorySaver())
    both = [{"name": name, "id": name, "args": {}} for name in ("pay", "confirm")]
    await graph.ainvoke({"messages": [AIMessage("", tool_calls=both)]}, THREAD)
    await asyncio.sleep(3600)
    await graph.ainvoke(Command(resume="yes"), THREAD)
    assert paid == [0, 3600]


@in_simulation
async def test_thread_is_unusable_after_its_tool_was_cancelled(sim):
    """langchain-ai/langchain-aws#842, with OpenAI's protocol."""
    from langchain_core.messages import convert_to_openai_messages
    from langgraph.checkpoint.memory import InMemorySaver

    create = client_of(sim, [PAY]).chat.completions.create

    async def think(state):
        answer = await create(model="m", messages=convert_to_openai_messages(state["messages"]))
        return {"messages": [answer.choices[0].message.to_dict()]}

    async def tool(state):
        await asyncio.sleep(60)

    graph = graph_of(think).add_node(tool).add_edge("node", "tool").compile(InMemorySaver())
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(graph.ainvoke({"messages": HI}, THREAD), 10)
    with pytest.raises(openai.BadRequestError, match="did not have response messages"):
        await graph.ainvoke({"messages": HI}, THREAD)


@in_simulation
async def test_run_cannot_continue_a_response_that_ended_with_a_tool_call(sim):
    """openai/openai-agents-python#1061."""
    import agents

    @agents.function_tool
    async def pay(amount: int) -> str:
        return "paid"

    model = agents.OpenAIResponsesModel("m", ModelServer(sim, [PAY]).client())
    agent = agents.Agent("clerk", model=model, tools=[pay], tool_use_behavior="stop_on_first_tool")
    options = {"run_config": agents.RunConfig(tracing_disabled=True)}
    last = (await agents.Runner.run(agent, "Pay", **options)).last_response_id
    with pytest.raises(openai.BadRequestError, match="No tool output found for function call"):
        await agents.Runner.run(agent, "Thanks", previous_response_id=last, **options)


@in_simulation
async def test_user_cannot_interrupt_a_tool_call(sim):
    """livekit/agents#5092, with the client alone."""
    client = client_of(sim, [PAY])
    async with client.responses.stream(model="m", input="Pay") as stream:
        last = await stream.get_final_response()
    with pytest.raises(openai.BadRequestError, match="No tool output found"):
        await client.responses.create(model="m", input="Wait!", previous_response_id=last.id)


@in_simulation
async def test_retry_of_a_whole_run_repeats_its_tools(sim):
    """pydantic/pydantic-ai#928."""
    import pydantic_ai
    from pydantic_ai.models.openai import OpenAIResponsesModel
    from pydantic_ai.providers.openai import OpenAIProvider

    client, paid = ModelServer(sim, [PAY, ModelError(429), PAY, "Done"]).client(max_retries=0), []

    async def pay(amount: int) -> None:
        paid.append(amount)

    model = OpenAIResponsesModel("m", provider=OpenAIProvider(openai_client=client))
    agent = pydantic_ai.Agent(model, tools=[pay])
    with pytest.raises(pydantic_ai.ModelHTTPError):
        await agent.run("Pay")
    await agent.run("Pay")
    assert paid == [5, 5]
