"""OpenAI's Responses API. Invalid histories get OpenAI's error texts, which programs match."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final

from foundation_lab.agents.model_server.answers import ModelAnswer, json_text, split_tokens
from foundation_lab.agents.model_server.question import (
    Json,
    Question,
    count_of,
    invalid,
    required,
    text_of,
    tool_call,
)

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.agents.model_server.storage import Storage

ECHOED: Final[Json] = {
    "instructions": None,
    "max_output_tokens": None,
    "metadata": {},
    "parallel_tool_calls": True,
    "previous_response_id": None,
    "store": True,
    "temperature": 1.0,
    "text": {"format": {"type": "text"}},
    "tool_choice": "auto",
    "tools": [],
    "top_p": 1.0,
}
"""The options that a response repeats, with their defaults."""

INCOMPLETE: Final = {"length": "max_output_tokens", "content_filter": "content_filter"}
"""Why a response is incomplete, by finish reason."""

_NO_INPUT: Final = (
    """One of "input" or "previous_response_id" or 'prompt' or 'conversation' must be provided."""
)


class ResponsesQuestion(Question):
    """A request to ``/responses``; its history may begin with stored items."""

    def __init__(self, body: Json, call_id: str, storage: Storage) -> None:
        super().__init__(body, call_id)
        self.limit = count_of(body, "max_output_tokens")
        self._storage = storage
        named = body.get("conversation")
        self._conversation = named.get("id") if isinstance(named, dict) else named
        earlier = storage.history(body.get("previous_response_id"), self._conversation)
        given = (body.get("input") or []) if earlier else required(body, "input")
        if given == [] and not (earlier or self._conversation or body.get("prompt")):
            raise invalid(_NO_INPUT, code="missing_required_parameter")
        if isinstance(given, str):
            given = [{"role": "user", "content": given}]
        self._input = storage.read(given, "input")
        self._items = earlier + self._input
        _check_history(self._items)
        self.messages = _messages(body.get("instructions"), self._items)

    def response(self, answers: list[ModelAnswer]) -> Json:
        """Return the response, with an item for the text and for each tool call."""
        (answer,) = answers
        reason = INCOMPLETE.get(answer.reason)
        status = "incomplete" if reason else "completed"
        return {
            **ECHOED,
            **{name: self.body[name] for name in ECHOED if self.body.get(name) is not None},
            "id": f"resp_{self.call_id}",
            "object": "response",
            "created_at": self.created,
            "model": self.model,
            "status": status,
            "error": None,
            "incomplete_details": {"reason": reason} if reason else None,
            "conversation": {"id": self._conversation} if self._conversation else None,
            "output": [item | {"status": status} for item in self._output(answer)],
            "usage": {
                "input_tokens": self.tokens,
                "input_tokens_details": {"cached_tokens": 0, "cache_write_tokens": 0},
                "output_tokens": answer.tokens,
                "output_tokens_details": {"reasoning_tokens": 0},
                "total_tokens": self.tokens + answer.tokens,
            },
        }

    def events(self, response: Json) -> list[Json]:
        """Return the events from ``response.created`` to ``response.completed``."""
        begun: Json = response | {
            "status": "in_progress",
            "output": [],
            "usage": None,
            "incomplete_details": None,
        }
        events: list[tuple[str, Json]] = [
            (kind, {"response": begun}) for kind in ("created", "in_progress")
        ]
        for index, item in enumerate(response["output"]):
            events += [(kind, {"output_index": index} | data) for kind, data in _item_events(item)]
        events.append((response["status"], {"response": response}))
        return [
            {"type": f"response.{kind}", "sequence_number": number} | data
            for number, (kind, data) in enumerate(events)
        ]

    def keep(self, response: Json) -> None:
        """Store the response and extend its conversation, unless the request forbids it."""
        if response["store"]:
            self._storage.keep(response, self._items)
            self._storage.extend(str(self._conversation), self._input + response["output"])

    def _output(self, answer: ModelAnswer) -> Iterator[Json]:
        if answer.content or not answer.tool_calls:
            part = {"type": "output_text", "text": answer.content or "", "annotations": []}
            yield {
                "type": "message",
                "id": f"msg_{self.call_id}",
                "role": "assistant",
                "content": [part],
            }
        for number, call in enumerate(answer.tool_calls):
            yield {
                "type": "function_call",
                "id": f"fc_{self.call_id}-{number}",
                "call_id": f"call_{self.call_id}-{number}",
                "name": call.name,
                "arguments": json_text(call.arguments),
            }


def _item_events(item: Json) -> Iterator[tuple[str, Json]]:
    place = {"item_id": item["id"]}
    begun = item | {"status": "in_progress"}
    if item["type"] == "message":
        (part,) = item["content"]
        place["content_index"] = 0
        yield "output_item.added", {"item": begun | {"content": []}}
        yield "content_part.added", place | {"part": part | {"text": ""}}
        for token in split_tokens(part["text"]):
            yield "output_text.delta", place | {"delta": token, "logprobs": []}
        yield "output_text.done", place | {"text": part["text"], "logprobs": []}
        yield "content_part.done", place | {"part": part}
    else:
        yield "output_item.added", {"item": begun | {"arguments": ""}}
        for token in split_tokens(item["arguments"]):
            yield "function_call_arguments.delta", place | {"delta": token}
        call = {"name": item["name"], "arguments": item["arguments"]}
        yield "function_call_arguments.done", place | call
    yield "output_item.done", {"item": item}


def _check_history(items: list[Json]) -> None:
    """Refuse repeated items, tool calls without an output, and outputs without a call."""
    for item_id, times in Counter(item["id"] for item in items).items():
        if times > 1:
            remedy = "Remove duplicate items from your input and try again."
            raise invalid(f"Duplicate item found with id {item_id}. {remedy}", "input")
    is_answered: dict[str, bool] = {}
    for item in items:
        call_id = str(item.get("call_id"))
        if item["type"] == "function_call":
            is_answered[call_id] = False
        elif item["type"] == "function_call_output":
            if call_id not in is_answered:
                text = f"No tool call found for function call output with call_id {call_id}."
                raise invalid(text, "input")
            is_answered[call_id] = True
    for call_id, answered in is_answered.items():
        if not answered:
            raise invalid(f"No tool output found for function call {call_id}.", "input")


def _messages(instructions: object, items: list[Json]) -> list[Json]:
    """Return the history as chat messages, without reasoning and built-in tools."""
    messages: list[Json] = []
    if instructions:
        messages.append({"role": "system", "content": text_of(instructions)})
    for item in items:
        match item["type"]:
            case "message":
                messages.append({"role": item["role"], "content": text_of(item["content"])})
            case "function_call":
                if not messages or messages[-1]["role"] != "assistant":
                    messages.append({"role": "assistant", "content": None})
                call = tool_call(item["call_id"], item["name"], item["arguments"])
                messages[-1].setdefault("tool_calls", []).append(call)
            case "function_call_output":
                text = text_of(item["output"])
                messages.append({"role": "tool", "tool_call_id": item["call_id"], "content": text})
    return messages
