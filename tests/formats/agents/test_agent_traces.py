"""Agents, tools and models in traces become services, and their tokens are counted once."""

import csv
import io
import json
import re

import polars as pl
import pytest

from foundation_lab import analytics, formats, lab
from foundation_lab.formats.agents.conventions import part_of
from foundation_lab.formats.large import importing, slices
from foundation_lab.recording.calls.table import incoming_among
from foundation_lab.reporting.sequence_diagram import mermaid
from tests.reporting.pages import render

pytestmark = pytest.mark.filterwarnings("ignore:.*whole seconds")

OPERATION, KIND = "gen_ai.operation.name", "openinference.span.kind"


def span(name, start, end, attributes=None, *inner, service="desk", kind="INTERNAL", failed=False):
    tags = {**(attributes or {}), "span.kind": kind.lower()} | ({"error": True} if failed else {})
    return name, start, end, tags, inner, service


def agent(name, start, end, *inner, **more):
    attributes = {OPERATION: "invoke_agent", "gen_ai.agent.name": name}
    return span(f"invoke_agent {name}", start, end, attributes | more, *inner)


def tool(name, start, end, *inner):
    return span(f"execute_tool {name}", start, end, {OPERATION: "execute_tool"}, *inner)


def chat(start, end, tokens, *inner, model="small", cost=None, failed=False):
    attributes = {OPERATION: "chat", "gen_ai.request.model": model, "operation.cost": cost}
    if tokens:
        attributes["gen_ai.usage.input_tokens"], attributes["gen_ai.usage.output_tokens"] = tokens
    return span("chat", start, end, attributes, *inner, kind="CLIENT", failed=failed)


def post(start, end, status):
    attributes = {"http.response.status_code": status, "server.address": "api.test"}
    return span("POST", start, end, attributes, kind="CLIENT", failed=status >= 400)


@pytest.fixture
def read(tmp_path):
    """Return a function that writes trees of spans as traces of Jaeger, and reads them."""

    def read(*roots, **options):
        spans = []

        def add(trace, parent, tree):
            name, start, end, tags, inner, service = tree
            reference = {"refType": "CHILD_OF", "traceID": trace, "spanID": parent}
            own = f"{len(spans) + 1:016x}"
            spans.append({
                "traceID": trace, "spanID": own, "operationName": name,
                "references": [reference] if parent else [],
                "startTime": round((1.7e9 + start) * 1e6), "duration": round((end - start) * 1e6),
                "tags": [{"key": k, "value": v} for k, v in tags.items() if v is not None],
                "process": {"serviceName": service},
            })  # fmt: skip
            for each in inner:
                add(trace, own, each)

        for number, root in enumerate(roots, 1):
            add(f"{number:032x}", None, root)
        path = tmp_path / "traces.json"
        path.write_text(json.dumps({"data": [{"traceID": "1", "spans": spans}]}))
        return formats.read(path, **options)

    return read


def usage(recording, *columns, **options):
    return analytics.model_usage(recording, "caller", **options).select("caller", *columns).rows()


def services(recording):
    return recording.calls.sort("start", "sequence")["service"].to_list()


def test_tokens_count_once_for_the_nearest_agent(read):
    auditor = agent("auditor", 3, 5, chat(3, 5, (30, 5)))
    sums = {"gen_ai.usage.input_tokens": 100}
    recording = read(
        agent("clerk", 0, 9, chat(1, 2, (100, 20)), tool("audit", 2, 6, auditor), **sums)
    )
    assert usage(recording, "calls", "tokens", "seconds") == [
        ("auditor", 1, 35, 2),
        ("clerk", 1, 120, 1),
    ]
    assert "5 calls of 4 services" in str(recording)
    assert "2 agents, 1 tool, 1 model\ncalls of models: 2; 155 tokens" in str(recording)


def test_other_spans_belong_to_the_part_above_them_in_the_same_process(read):
    served = span("GET /orders", 3, 4, None, service="orders", kind="SERVER")
    inside = tool("find", 2, 5, span("GET", 2.5, 4.5, None, served, kind="CLIENT"))
    recording = read(span("POST /ask", 0, 9, None, agent("clerk", 1, 8, inside), kind="SERVER"))
    assert services(recording) == ["desk", "clerk", "find", "find", "orders"]


def test_equal_names_of_different_things_stay_apart(read):
    served = span("GET", 5, 6, None, service="orders", kind="SERVER")
    recording = read(
        agent("desk", 0, 9, tool("audit", 1, 3, agent("audit", 2, 3)), tool("orders", 4, 7, served))
    )
    assert services(recording) == ["desk", "tool:audit", "audit", "tool:orders", "orders"]


def test_unknown_costs_retries_and_tokens_are_not_zero(read):
    recording = read(
        agent("a", 0, 3, chat(0, 1, (1000, 100), cost=0.5), chat(1, 2, None, failed=True)),
        agent("b", 0, 3, chat(0, 1, (1000, 100), cost=0.5), chat(1, 2, (2000, 0), model="big")),
        agent("c", 0, 3, chat(0, 1, None)),
    )
    assert usage(recording, "failed", "retries", "tokens", "cost", "unmetered") == [
        ("a", 1, None, 1100, 0.5, 0),
        ("b", 0, None, 3100, None, 0),
        ("c", 0, None, None, None, 1),
    ]
    prices = {"small": (100, 1000), "big": (50, 1), "unused": (1, 1)}
    assert usage(recording, "cost", prices=prices) == [
        ("a", pytest.approx(0.2)),
        ("b", pytest.approx(0.3)),
        ("c", None),
    ]
    assert "1 without counts of tokens; 2 without a cost" in str(recording)
    assert "retries unknown" in str(recording)


@pytest.mark.parametrize("pair", [2, "12", (1,), (-1, 2), (1, float("nan"))], ids=str)
def test_wrong_price_is_refused(read, pair):
    with pytest.raises(ValueError, match="per million"):
        analytics.model_usage(read(chat(0, 1, (1, 1))), prices={"small": pair})


def test_spans_of_http_requests_show_the_retries(read):
    call = chat(0, 9, (10, 2), post(0, 1, 429), post(2, 3, 500), post(7, 9, 200))
    recording = read(agent("clerk", 0, 9, call))
    assert usage(recording, "calls", "failed", "retries", "tokens", "seconds") == [
        ("clerk", 3, 2, 2, 12, 4)
    ]
    assert recording.frame("model.call")["outcome"].to_list() == ["rejected", "error", "ok"]
    assert "retries unknown" not in str(recording)


@pytest.mark.parametrize("inner_tokens", [(10, 2), None], ids=str)
def test_call_with_two_nested_spans_counts_once(read, inner_tokens):
    recording = read(agent("clerk", 0, 9, chat(1, 4, (10, 2), chat(2, 3, inner_tokens))))
    assert usage(recording, "calls", "tokens") == [("clerk", 1, 12)]


def llm(start, end, name="small", **options):
    tokens = {} if options else {"llm.token_count.prompt": 7, "llm.token_count.completion": 1}
    return span("response", start, end, {KIND: "LLM", "llm.model_name": name} | tokens, **options)


def test_workflow_and_handoff_of_openinference_are_not_services(read):
    handoff = span("handoff to clerk", 3, 4, {KIND: "TOOL"})
    triage = span("triage", 1, 4, {KIND: "AGENT", "agent.name": "triage"}, llm(2, 3), handoff)
    clerk = span("clerk", 5, 8, {KIND: "AGENT"}, llm(6, 7))
    recording = read(span("Agent workflow", 0, 9, {KIND: "AGENT"}, triage, clerk))
    assert services(recording) == ["desk", "triage", "small", "triage", "clerk", "small"]


def test_failed_call_belongs_to_the_model_that_answers_under_a_dated_name(read):
    names = (None, "small", "small-mini")
    failed = (llm(n, n + 1, name, failed=True) for n, name in enumerate(names, 2))
    recording = read(agent("clerk", 0, 9, llm(1, 2, "small-2026-03-02"), *failed))
    assert services(recording) == ["clerk", *["small-2026-03-02"] * 3, "small-mini"]


def test_nodes_of_langgraph_are_named_by_their_paths(read):
    def node(name, path, start, *inner, own=None):
        metadata = json.dumps({"langgraph_node": own or name, "langgraph_checkpoint_ns": path})
        return span(name, start, start + 1, {KIND: "CHAIN", "metadata": metadata}, *inner)

    step = node("Prompt", "dig:1|agent:2", 1, llm(1, 2), own="agent")
    dig = node("dig", "dig:1", 1, node("agent", "dig:1|agent:2", 1, step))
    recording = read(
        span("graph", 0, 9, {KIND: "CHAIN"}, dig, node("agent", "agent:3", 3, llm(3, 4)))
    )
    assert usage(recording, "tokens") == [("agent", 8), ("dig/agent", 8)]


def test_calls_are_messages_in_order_even_within_one_instant(read):
    recording = read(agent("clerk", 0, 2, tool("find", 0, 0), chat(0, 2, None, failed=True)))
    assert analytics.messages(recording).select("from", "to", "kind", "sent").rows() == [
        ("user", "clerk", "request", 0),
        ("clerk", "find", "request", 0),
        ("find", "clerk", "response", 0),
        ("clerk", "small", "request", 0),
        ("small", "clerk", "error", 2),
        ("clerk", "user", "response", 2),
    ]
    assert "execute_tool find" in mermaid(recording)


def test_prompts_are_left_out_unless_they_are_asked_for(read):
    keys = ("gen_ai.input.messages", "llm.input_messages.0.message.content", "output.value")
    root = agent("clerk", 0, 1, **dict.fromkeys(keys, "my salary"))
    assert "salary" not in read(root).frame("request.finished")["attributes"].item()
    kept = read(root, keep_fields=["output.*"]).frame("request.finished")["attributes"].item()
    assert kept.count("salary") == 1


def test_export_gives_the_same_services(read, tmp_path):
    recording = read(
        agent("clerk", 0, 9, chat(1, 2, (5, 1)), tool("find", 3, 6, span("step", 4, 5)))
    )
    formats.write_otlp(recording, tmp_path / "again.json")
    again = formats.read(tmp_path / "again.json")
    assert services(again) == services(recording)


def test_import_in_parts_finds_the_same_agents(read, monkeypatch):
    runs = [
        agent("clerk", n, n + 9.5, tool("find", n, n + 1.5), chat(n + 2, n + 3, (n, 1)))
        for n in range(12)
    ]
    whole = read(*runs)
    monkeypatch.setattr(importing, "IN_MEMORY", 0)
    monkeypatch.setattr(slices, "ROWS", 10)
    monkeypatch.setattr("foundation_lab.formats.large.staging.MARKED_EVERY", 2)
    parts = read(*runs, workers=0)
    assert usage(parts, "calls", "tokens") == [("clerk", 12, 78)]
    assert parts.digest == whole.digest


def test_slow_tool_is_named_as_the_cause_and_has_no_workers(read):
    def run(n):
        start, took = 20 * n, 0.3 + n % 7 / 100 + 6 * (n >= 40)
        inner = chat(start, start + 1, (5, 1)), tool("find", start + 1, start + 1 + took)
        return agent("clerk", start, start + 1 + took, *inner)

    recording = read(*map(run, range(60)))
    assert lab.investigate(recording).service == "find"
    assert len(re.findall(r"(?m)^(?:clerk|find) +no limit", str(lab.learn(recording)))) == 2


def test_table_of_spans_with_a_column_for_each_attribute_has_agents():
    rows = pl.DataFrame({
        "context.trace_id": "t", "context.span_id": ["a", "b"], "parent_id": [None, "a"],
        "name": ["clerk", "response"], "start_time": [1.7e9, 1.7e9 + 1], "end_time": 1.7e9 + 2,
        "span_kind": ["AGENT", "LLM"], f"attributes.{KIND}": ["AGENT", "LLM"],
        "attributes.llm.token_count.prompt": [None, 7.0],
        "attributes.llm.token_count.completion": [None, 1.0],
    })  # fmt: skip
    assert usage(formats.read(rows), "tokens") == [("clerk", 8)]


# -- Langfuse --------------------------------------------------------------------------------------


def observation(name, kind, parent, start, end, **more):
    times = {
        "startTime": f"2026-03-02T12:00:0{start}.000Z",
        "endTime": end and f"2026-03-02T12:00:0{end}.000Z",
    }
    return (
        {"id": name, "traceId": "t", "parentObservationId": parent, "type": kind, "name": name}
        | times
        | more
    )


OBSERVATIONS = [
    observation("clerk", "AGENT", None, 0, 9, level="ERROR", statusMessage="gave up"),
    observation(
        "answer", "GENERATION", "clerk", 1, 2, model="small", input="my salary",
        usageDetails={"input": 5, "input_cached_tokens": 10, "output": 2, "total": 17},
        costDetails={}, calculatedTotalCost=0,
    ),
    observation("find", "TOOL", "clerk", 3, 4),
    observation("noted", "EVENT", "clerk", 5, None),
]  # fmt: skip


def as_csv(rows):
    cells = [
        {k: json.dumps(v) if isinstance(v, dict) else v for k, v in row.items()} for row in rows
    ]
    headings = dict.fromkeys(name for row in rows for name in row)
    writer = csv.DictWriter(text := io.StringIO(), headings, lineterminator="\n")
    writer.writeheader()
    writer.writerows(cells)
    return text.getvalue()


def as_export(rows):
    names = {
        "traceId": "trace_id",
        "parentObservationId": "parent_observation_id",
        "startTime": "start_time",
    }
    lines = (json.dumps({names.get(key, key): row[key] for key in row}) for row in rows)
    return "\n".join(lines).replace("02T", "02 ").replace(".000Z", ".000000")


@pytest.mark.parametrize(
    "text",
    [
        json.dumps({"data": OBSERVATIONS, "meta": {"page": 1}}),
        json.dumps({"trace": {"id": "t"}, "observations": OBSERVATIONS}, indent=2),
        as_export(OBSERVATIONS),
        as_csv(OBSERVATIONS),
    ],
    ids=["page", "download", "export", "csv"],
)
def test_observations_of_langfuse_are_traces(tmp_path, text):
    (tmp_path / "observations").write_text(text)
    recording = formats.read(tmp_path / "observations")
    assert services(recording) == ["clerk", "small", "find"]
    requests = recording.frame("request.finished").select("duration", "outcome", "error")
    assert requests.rows() == [(9, "error", "gave up")]
    assert usage(recording, "prompt_tokens", "tokens", "cost") == [("clerk", 15, 17, None)]
    assert recording.counts["log.record"] == 1
    assert "salary" not in recording.frame("call.finished").write_json()


def test_trace_of_langfuse_without_an_outermost_observation_is_one_request(tmp_path):
    older = {"usage": {"input": 3, "output": 1, "unit": "TOKENS"}, "calculatedTotalCost": 0.25}
    rows = [
        observation(name, "GENERATION", None, n, n + 2, **older) for name, n in (("a", 1), ("b", 4))
    ]
    (tmp_path / "desk.json").write_text(json.dumps([*rows, observation("c", "SPAN", "a", 1, None)]))
    recording = formats.read(tmp_path / "desk.json")
    assert recording.frame("request.finished")["duration"].to_list() == [5]
    assert usage(recording, "tokens", "cost") == [("desk", 8, 0.5)]
    assert "outermost observations, which were given a common parent: 1" in recording.describe()


@pytest.mark.parametrize(
    ("attributes", "part"),
    [
        ({"openinference.span.kind": "RETRIEVER"}, ("tool", "search")),
        ({"gen_ai.response.model": "small", "gen_ai.usage.input_tokens": 7}, ("model", "small")),
    ],
)
def test_retriever_is_a_tool_and_an_answering_model_a_model(attributes, part):
    assert part_of("search", json.dumps(attributes))[:2] == part


# -- One call in several spans ---------------------------------------------------------------------


def answer(start, end, tokens=None, name="small"):
    attributes = {KIND: "LLM", "llm.model_name": name}
    if tokens:
        attributes["llm.token_count.prompt"], attributes["llm.token_count.completion"] = tokens
    return span("ChatOpenAI", start, end, attributes)


def request(start, end, status=200, path="/v1/chat/completions"):
    attributes = {"http.response.status_code": status, "url.full": f"http://api.test{path}"}
    return span("POST", start, end, attributes, kind="CLIENT", failed=status >= 400)


def served(*inner):
    return span("POST /ask", 0, 20, None, *inner, kind="SERVER")


def received(recording):
    return incoming_among(recording.calls).sort("start").select("service", "duration").rows()


def test_model_receives_one_call_despite_a_wrapper_and_functions_marked_as_servers(read):
    put = span("queue.put", 3, 4, None, kind="SERVER")
    recording = read(agent("clerk", 0, 9, chat(0.5, 5, None, chat(1, 3, (7, 2)), put)))
    assert received(recording) == [("clerk", 9), ("small", 2)]


@pytest.mark.parametrize(
    ("in_agent", "beside"),
    [
        (answer(1, 5, (7, 2)), chat(2, 5, (7, 2))),
        (answer(1.1, 5, (7, 2), "small-2026-03-02"), chat(1, 5, None)),
    ],
)
def test_two_spans_side_by_side_are_one_call_of_the_agent(read, in_agent, beside):
    recording = read(served(agent("clerk", 0.5, 9, in_agent), beside))
    assert usage(recording, "calls", "tokens") == [("clerk", 1, 9)]
    assert len(received(recording)) == 3


@pytest.mark.parametrize(
    "other",
    [answer(1, 5, (7, 2)), chat(1, 5, (8, 2)), chat(1, 5, (7, 2), model="big"), chat(1, 2, None)],
)
def test_parallel_calls_stay_apart(read, other):
    assert usage(read(agent("clerk", 0, 9, answer(1, 5, (7, 2)), other)), "calls") == [("clerk", 2)]


def test_requests_beside_parallel_calls_are_their_attempts(read):
    agents = agent("quick", 1, 9, answer(1, 3)), agent("slow", 1, 9, answer(1.5, 8))
    requests = request(1.1, 2.9), request(1.6, 1.7, 429), request(6, 7.9)
    recording = read(served(*agents, *requests, request(2, 7, path="/audit")))
    assert usage(recording, "calls", "failed") == [("quick", 1, 0), ("slow", 2, 1)]
    assert recording.calls.filter(kind="client").select("service", "duration").rows() == [
        ("desk", 5)
    ]


def test_share_of_failures_counts_calls_and_not_requests(read):
    def ask(at):
        is_hit = 40 <= at < 80
        attempts = [post(at, at + 0.1, 429), post(at + 2, at + 2.5, 200)]
        first = chat(at, at + 2.5, None, *attempts) if is_hit else chat(at, at + 0.5, None)
        others = [chat(at, at + 0.5, None)] * 3
        return span("POST /ask", at, first[2], None, first, *others, kind="SERVER")

    found = lab.investigate(read(*map(ask, range(120))), start=43, end=79)
    assert "it failed in 20 % of its calls" in str(found)


def test_report_has_the_tokens_of_each_agent_and_names_refusals(read):
    retried = chat(1, 4, (61, 22), post(1, 2, 429), post(3, 4, 200), model="large")
    recording = read(served(agent("clerk", 0, 5, retried), agent("aide", 5, 9, chat(5, 6, (9, 4)))))
    page = render(recording)
    table = page.partition('id="tokens"')[2].partition("</table>")[0]
    assert re.findall(r"<t[dh]\b[^>]*>([^<]*)", table)[8:] == [
        *("clerk", "large", "2", "1", "1", "61", "22", "83"),
        *("aide", "small", "1", "0", "0", "9", "4", "13"),
    ]
    assert "the provider refused 1 with HTTP 429" in page
    assert page.partition('id="durations"')[2].partition("</table>")[0].count(">large<") == 1


# -- Exports of LangSmith and Phoenix --------------------------------------------------------------


def langsmith_run(own, parent, name, run_type, error=None, **metadata):
    return {
        "id": own, "parent_run_id": parent, "name": name, "run_type": run_type, "error": error,
        "start_time": "2026-03-02T09:00:01.5", "end_time": "2026-03-02T09:00:02.25",
        "prompt_tokens": 50, "completion_tokens": 20, "extra": {"metadata": metadata},
        "inputs": {"question": "my diagnosis"},
    }  # fmt: skip


RUNS = [
    langsmith_run("a", None, "graph", "chain"),
    langsmith_run("b", "a", "plan", "chain", langgraph_node="plan"),
    langsmith_run("c", "b", "ChatOpenAI", "llm", langgraph_node="plan", ls_model_name="small"),
    langsmith_run("d", "a", "search", "tool", "KeyError('x')\n\nTraceback (most recent call last)"),
]


@pytest.mark.parametrize(
    "text",
    [
        "\n".join(map(json.dumps, RUNS)),
        json.dumps({"runs": RUNS, "cursors": {}}),
        json.dumps([RUNS[0] | {"child_runs": RUNS[1:]}], indent=1),
        as_csv(RUNS),
    ],
    ids=["lines", "answer", "nested", "table"],
)
def test_runs_of_langsmith_keep_their_tree_and_their_tokens(tmp_path, text):
    (path := tmp_path / "desk.txt").write_text(text, encoding="utf-8")
    recording = formats.read(path)
    assert recording.requests.select("operation", "duration").rows() == [("graph", 0.75)]
    assert usage(recording, "calls", "tokens") == [("plan", 1, 70)]
    assert recording.calls.drop_nulls("error").select("service", "error").rows() == [
        ("search", "KeyError")
    ]
    assert "diagnosis" not in str(recording.with_attributes().rows())


@pytest.mark.parametrize("ending", ["csv", "parquet", "ndjson"])
def test_spans_of_phoenix_keep_their_tree_and_their_tokens(tmp_path, ending):
    spans = pl.DataFrame({
        "name": ["graph", "plan", "ChatOpenAI"], "span_kind": ["CHAIN", "CHAIN", "LLM"],
        "context.trace_id": ["t"] * 3, "context.span_id": ["a", "b", "c"],
        "parent_id": [None, "a", "b"], "status_code": ["OK"] * 3,
        "start_time": ["2026-03-02T09:00:01.5Z"] * 3, "end_time": ["2026-03-02T09:00:02.25Z"] * 3,
        "attributes.metadata": [None, "{'langgraph_node': 'plan'}", None],
        "attributes.llm.token_count.prompt": [None, None, 50.0],
        "attributes.llm.token_count.completion": [None, None, 20.0],
    })  # fmt: skip
    getattr(spans, f"write_{ending}")(path := tmp_path / f"desk.{ending}")
    recording = formats.read(path)
    assert len(recording.requests) == 1
    assert usage(recording, "calls", "tokens") == [("plan", 1, 70)]


def langsmith(tmp_path, *runs, **options):
    (path := tmp_path / "desk.jsonl").write_text("\n".join(map(json.dumps, runs)), encoding="utf-8")
    return formats.read(path, **options)


def test_run_of_langsmith_fails_by_its_status_or_its_error_but_not_by_a_pause(tmp_path):
    runs = [
        langsmith_run("a", None, "status", "chain") | {"status": "error"},
        langsmith_run("b", None, "text", "chain", "it brokeTraceback (most recent call last)"),
        langsmith_run("c", None, "pause", "chain", "GraphInterrupt('wait')") | {"status": "error"},
    ]
    calls = langsmith(tmp_path, *runs).calls.sort("operation")
    assert calls.select("operation", "service", "kind", "outcome", "error").rows() == [
        ("pause", "desk", "internal", "ok", None),
        ("status", "desk", "internal", "error", "error"),
        ("text", "desk", "internal", "error", "it broke"),
    ]


def test_run_of_langsmith_has_times_in_milliseconds_and_tokens_in_its_outputs(tmp_path):
    tokens = {"usage_metadata": {"input_tokens": 7, "output_tokens": 2}}
    run = langsmith_run("a", None, "chat", "llm") | {
        "start_time": 1_772_442_000_000,
        "end_time": 1_772_442_000_250.5,
        "prompt_tokens": 0,
        "completion_tokens": "",
        "outputs": {"generations": [[{"message": {"kwargs": tokens}}]]},
    }
    recording = langsmith(tmp_path, run)
    assert recording.facts.start.startswith("2026-03-02T09:00:00")
    assert recording.calls["duration"].to_list() == [pytest.approx(0.2505)]
    assert analytics.model_usage(recording)["tokens"].to_list() == [9]


@pytest.mark.filterwarnings("ignore:.*no end time")
def test_run_of_langsmith_that_succeeded_without_an_end_is_named(tmp_path):
    recording = langsmith(tmp_path, RUNS[0], RUNS[1] | {"end_time": None, "status": "success"})
    assert len(recording.calls) == 1
    assert "the LangSmith run has no start time or no end time" in " ".join(recording.facts.unread)


@pytest.mark.parametrize(
    ("other", "calls"),
    [
        (chat(1, 4.7, None), 1),
        (chat(1, 4.5, None), 2),
        (chat(0.9995, 4.9, (7, 2)), 1),
        (chat(0.9985, 4.9, (7, 2)), 2),
        (chat(2, 5.0005, (7, 2)), 1),
        (chat(2, 5, (7, 3)), 2),
        (chat(2, 5, (7, 2), failed=True), 2),
        (chat(2, 5, (7, 2), model="small-2"), 2),
    ],
)
def test_two_spans_are_one_call_if_times_outcomes_and_tokens_agree(read, other, calls):
    recording = read(agent("clerk", 0, 9, answer(1, 5, (7, 2)), other))
    assert usage(recording, "calls") == [("clerk", calls)]


def test_spans_of_different_agents_are_never_one_call(read):
    agents = agent("a", 0, 9, answer(1, 5, (7, 2))), agent("b", 0, 9, chat(2, 5, (7, 2)))
    assert usage(read(served(*agents)), "calls") == [("a", 1), ("b", 1)]


@pytest.mark.parametrize(
    ("requests", "left"),
    [
        ([span("POST", 1.1, 4.9, {"http.request.method": "POST"}, kind="CLIENT")], []),
        ([span("POST", 2, 3, {"http.request.method": "POST"}, kind="CLIENT")], [1]),
        ([span("GET", 1, 5, {"http.request.method": "GET"}, kind="CLIENT")], [4]),
        ([request(1, 2), request(2.5, 5)], [1]),
        ([request(1, 4, 429), request(3, 5)], [3]),
        ([request(2, 3, 429)], [1]),
    ],
)
def test_request_stays_beside_a_call_unless_it_can_be_one_of_its_attempts(read, requests, left):
    recording = read(served(agent("clerk", 0, 9, answer(1, 5)), *requests))
    assert recording.calls.filter(kind="client")["duration"].to_list() == left


def test_attempts_count_in_the_order_in_which_they_began(read):
    call = chat(0, 9, (10, 2), post(7, 9, 200), post(2, 3, 500), post(0, 1, 429))
    calls = read(agent("clerk", 0, 9, call)).frame("model.call")
    assert calls["attempt", "outcome"].rows() == [(1, "rejected"), (2, "error"), (3, "ok")]


def test_call_outside_of_any_agent_belongs_to_the_agent_that_it_names(read):
    call = span("chat", 1, 2, {OPERATION: "chat", "gen_ai.agent.name": "clerk"})
    recording = read(served(call, chat(3, 4, (1, 1))))
    assert usage(recording, "calls") == [("clerk", 1), ("desk", 1)]
    assert "1 s</td>" in analytics.model_usage(recording)._repr_html_()


def test_server_stays_one_if_a_client_of_its_own_process_calls_it(read):
    called = span("GET", 1, 4, None, span("GET /own", 2, 3, None, kind="SERVER"), kind="CLIENT")
    marked = span("queue.put", 5, 6, None, kind="SERVER")
    calls = read(served(agent("clerk", 0, 9, called, marked))).calls
    assert set(calls.filter(kind="server")["operation"]) >= {"POST /ask", "GET /own"}
    assert calls.filter(operation="queue.put")["kind"].to_list() == ["internal"]


def test_each_request_goes_to_the_call_that_it_fits_most_closely(read):
    agents = agent("long", 0, 9, answer(1, 9)), agent("short", 0, 9, answer(2, 6))
    refused, inner, outer = request(2.1, 2.2, 429), request(3, 6), request(2.3, 8.9)
    recording = read(served(*agents, outer, inner, refused))
    assert usage(recording, "calls", "failed") == [("long", 1, 0), ("short", 2, 1)]


def test_failed_call_takes_its_failed_request(read):
    recording = read(served(agent("clerk", 0, 9, llm(1, 5, failed=True)), request(2, 5, 500)))
    assert recording.calls.filter(kind="client").is_empty()


def test_runs_of_langsmith_without_the_id_of_their_trace_get_that_of_their_root(tmp_path):
    calls = langsmith(tmp_path, *RUNS, langsmith_run("e", None, "other", "chain")).calls
    assert sorted(calls["correlation_id"].value_counts()["count"]) == [1, 4]


@pytest.mark.parametrize(
    ("metadata", "caller"),
    [([None, {"langgraph_node": "plan"}, None], "plan"), ([1, 2, 3], "desk")],
    ids=["objects", "numbers"],
)
def test_metadata_of_phoenix_names_nodes_if_it_has_objects(tmp_path, metadata, caller):
    pl.DataFrame({
        "name": ["graph", "plan", "ChatOpenAI"], "span_kind": ["SERVER", "chain", "llm"],
        "context.trace_id": "t", "context.span_id": ["a", "b", "c"], "parent_id": [None, "a", "b"],
        "start_time": 1.7e9, "end_time": 1.7e9 + 1.5, "attributes.metadata": metadata,
    }).write_parquet(path := tmp_path / "desk.parquet")  # fmt: skip
    recording = formats.read(path)
    assert usage(recording, "calls") == [(caller, 1)]
    assert recording.requests["kind"].to_list() == ["server"]
