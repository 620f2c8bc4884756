"""Tests of real agent frameworks, written as a user would write them with the `sim` fixture.

The frameworks are slow to import, so each recipe imports its own before its simulation runs.
"""

import asyncio

import pytest

from foundation_lab import Crash, Simulation, inject
from foundation_lab.agents import ModelAnswer, ModelError, ModelServer, Network, ToolCall
from foundation_lab.analytics import model_usage
from tests.manual.blocks import blocks_of, run_python


def workers_finish_on_a_lossy_network(sim):
    """Agents SDK: the planner resends requests despite lost messages, 429s and a crash."""
    from agents import Agent, OpenAIProvider, RunConfig, Runner

    model = ModelServer(sim, lambda messages: "done", errors={429: 0.1}, retry_after=2)
    network = Network(sim, latency=0.05, loss=0.1)
    names = ["ada", "bela", "chen"]

    async def work(mailbox):  # code under test
        provider = OpenAIProvider(openai_client=model.client(max_retries=5))
        config = RunConfig(model_provider=provider, tracing_disabled=True)  # uploads nothing
        async for message in mailbox:
            result = await Runner.run(Agent("researcher"), message.body, run_config=config)
            mailbox.reply(message, result.final_output)

    async def plan(mailbox):
        parts = [mailbox.request(name, "Count ants", timeout=15, tries=8) for name in names]
        return [answer.body for answer in await asyncio.gather(*parts)]

    workers = [network.mailbox(name, main=work) for name in names]
    inject(sim, workers[0], Crash(start=0.3, down_for=5))
    assert sim.run_async(plan(network.mailbox("planner"))) == ["done"] * 3
    usage = model_usage(sim.recording)
    assert usage.select("agent_id", "caller").rows() == [(name, "researcher") for name in names]
    assert usage["tokens"].sum() <= 3 * 12  # a fault-free run uses 12


def team_begins_again_after_a_crash(sim):
    """AutoGen: a team that saves no state repeats even its completed calls."""
    from autogen_agentchat.agents import AssistantAgent
    from autogen_agentchat.teams import RoundRobinGroupChat
    from autogen_ext.models.openai import OpenAIChatCompletionClient

    model = ModelServer(sim, lambda messages: "a text", first_token=10)

    async def host(mailbox):  # code under test
        client = OpenAIChatCompletionClient(
            model="gpt-4o-2024-08-06", base_url=model.base_url, api_key="any"
        )
        members = [AssistantAgent(name, client) for name in ("writer", "critic")]
        await RoundRobinGroupChat(members, max_turns=2).run(task="Write about ants")

    inject(sim, Network(sim).mailbox("host", main=host), Crash(start=15, down_for=10))
    sim.run(until=120)
    calls = sim.recording.frame("model.call")
    assert calls["caller"].to_list() == ["writer", "critic", "writer", "critic"]
    assert calls["outcome"].to_list() == ["ok", "cancelled", "ok", "ok"]


def retry_does_not_repeat_the_tool(sim):
    """pydantic-ai: only the rejected model call is retried, so the email is sent once."""
    from pydantic_ai import Agent
    from pydantic_ai.models.openai import OpenAIResponsesModel
    from pydantic_ai.providers.openai import OpenAIProvider

    mail = ModelAnswer(tool_calls=[ToolCall("send_mail", {"to": "ada"})])
    model = ModelServer(sim, [mail, ModelError(429, retry_after=30), "Sent"])
    provider = OpenAIProvider(openai_client=model.client())
    agent = Agent(OpenAIResponsesModel("small", provider=provider), name="clerk")
    sent = []

    @agent.tool_plain
    async def send_mail(to: str) -> None:
        sent.append(to)

    assert sim.run_async(agent.run("Invite Ada")).output == "Sent"
    assert sent == ["ada"]
    calls = sim.recording.frame("model.call")
    assert calls.select("caller", "attempt").rows() == [("clerk", 1), ("clerk", 1), ("clerk", 2)]


def graph_resumes_after_a_crash(sim):
    """LangGraph: the example in docs/agent_frameworks.md."""
    (block,) = (each for each in blocks_of("agent_frameworks") if each.language == "python")
    names = {"__name__": "docs"}
    run_python(block, names)
    names["test_graph_resumes_after_a_crash"](sim)


@pytest.mark.parametrize(
    "recipe",
    [
        workers_finish_on_a_lossy_network,
        team_begins_again_after_a_crash,
        retry_does_not_repeat_the_tool,
        graph_resumes_after_a_crash,
    ],
)
def test_recipe_passes_with_the_same_events_each_time(recipe):
    sims = [Simulation(seed=1) for _ in range(2)]
    for sim in sims:
        recipe(sim)
    assert sims[0].recording.digest == sims[1].recording.digest
