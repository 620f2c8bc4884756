"""Anthropic's Messages API. Invalid histories get Anthropic's error texts, which programs match."""

from __future__ import annotations

import json
from collections.abc import Iterator
from http import HTTPStatus
from typing import Any, Final

from foundation_lab.agents.model_server.answers import (
    INVALID,
    ModelAnswer,
    ModelError,
    ToolCall,
    json_text,
    split_tokens,
)
from foundation_lab.agents.model_server.question import (
    Json,
    Question,
    count_of,
    invalid,
    objects,
    text_of,
    texts_of,
    tool_call,
)

STOP_REASONS: Final = {
    "stop": "end_turn",
    "tool_calls": "tool_use",
    "length": "max_tokens",
    "content_filter": "refusal",
}
ERROR_TYPES: Final = {
    401: "authentication_error",
    402: "billing_error",
    403: "permission_error",
    404: "not_found_error",
    413: "request_too_large",
    429: "rate_limit_error",
    504: "timeout_error",
    529: "overloaded_error",
}


class AnthropicQuestion(Question):
    """A request to ``/messages``."""

    def __init__(self, body: Json, call_id: str) -> None:
        super().__init__(body, call_id)
        self.messages = chat_messages(body)
        self.stop = texts_of(body, "stop_sequences")
        self.limit = count_of(body, "max_tokens", least=0)  # 0 only fills the prompt cache
        if self.limit is None:
            raise invalid("max_tokens: Field required")

    def response(self, answers: list[ModelAnswer]) -> Json:
        """Return the message, with a block for the text and for each tool call."""
        (answer,) = answers
        blocks: list[Json] = [{"type": "text", "text": answer.content}] if answer.content else []
        blocks += [
            {
                "type": "tool_use",
                "id": f"toolu_{self.call_id}-{number}",
                "name": call.name,
                "input": _input(call, answer),
            }
            for number, call in enumerate(answer.tool_calls)
        ]
        reason = STOP_REASONS.get(answer.reason, answer.reason)
        return {
            "id": f"msg_{self.call_id}",
            "type": "message",
            "role": "assistant",
            "model": self.model,
            "content": blocks,
            "stop_reason": "stop_sequence" if answer.stop_sequence else reason,
            "stop_sequence": answer.stop_sequence,
            "usage": {"input_tokens": self.tokens, "output_tokens": answer.tokens},
        }

    def events(self, response: Json) -> list[Json]:
        """Return the events from ``message_start`` to ``message_stop``."""
        end = {name: response[name] for name in ("stop_reason", "stop_sequence")}
        usage = response["usage"]
        empty = {"content": [], "usage": usage | {"output_tokens": 0}, **dict.fromkeys(end)}
        return [
            {"type": "message_start", "message": response | empty},
            *(
                event | {"index": index}
                for index, block in enumerate(response["content"])
                for event in _block_events(block)
            ),
            {"type": "message_delta", "delta": end, "usage": usage},
            {"type": "message_stop"},
        ]


def anthropic_error(error: ModelError) -> Json:
    """Return the body of an error."""
    usual = INVALID if error.status < HTTPStatus.INTERNAL_SERVER_ERROR else "api_error"
    kind = ERROR_TYPES.get(error.status, usual)
    return {"type": "error", "error": {"type": kind, "message": error.message}}


def chat_messages(body: Json) -> list[Json]:
    """Return the history of a request as chat messages; refuse an invalid one."""
    messages: list[Json] = []
    if isinstance(body.get("system"), list):
        _require_texts(objects(body["system"], "system"), "system")
    if body.get("system"):
        messages.append({"role": "system", "content": text_of(body["system"])})
    unanswered: list[str] = []
    caller = 0
    for index, role, blocks in _turns(objects(body.get("messages"), "messages")):
        for number, block in enumerate(blocks):
            if block.get("type") != "tool_result":
                _require_results(unanswered, caller)  # results come before all other blocks
                continue
            call_id = str(block.get("tool_use_id"))
            if call_id not in unanswered:
                raise invalid(
                    f"messages.{index}.content.{number}: unexpected `tool_use_id` found in "
                    f"`tool_result` blocks: {call_id}. Each `tool_result` block must have a "
                    "corresponding `tool_use` block in the previous message."
                )
            unanswered.remove(call_id)
            if block.get("is_error") and not block.get("content"):
                raise invalid(
                    f"messages.{index}.content.{number}.tool_result: content cannot be empty if "
                    "`is_error` is true"
                )
            result = text_of(block.get("content"))
            messages.append({"role": "tool", "tool_call_id": call_id, "content": result})
        _require_results(unanswered, caller)
        calls = [
            tool_call(str(block.get("id")), str(block.get("name")), json_text(block.get("input")))
            for block in blocks
            if block.get("type") == "tool_use"
        ]
        unanswered, caller = [call["id"] for call in calls], index
        if calls:
            messages.append({"role": role, "content": text_of(blocks) or None, "tool_calls": calls})
        elif any(block.get("type") != "tool_result" for block in blocks):
            messages.append({"role": role, "content": text_of(blocks)})
    _require_results(unanswered, caller)
    return messages


def _turns(messages: list[Json]) -> list[tuple[int, str, list[Json]]]:
    """Return index, role and blocks of each turn: consecutive messages of one role are one turn."""
    if not messages:
        raise invalid("messages: at least one message is required")
    turns: list[tuple[int, str, list[Json]]] = []
    for index, message in enumerate(messages):
        role, content = str(message.get("role")), message.get("content")
        if role not in {"user", "assistant"} and not (role == "system" and index):
            raise invalid(f"messages.{index}.role: Input should be 'user' or 'assistant'")
        if isinstance(content, str):
            content = [{"type": "text", "text": content}] if content else []
        blocks = objects(content, f"messages.{index}.content")
        is_final_answer = role == "assistant" and index == len(messages) - 1
        if not is_final_answer:
            _require_content(blocks, index)
        elif text_of(blocks[-1:])[-1:].isspace():
            raise invalid("messages: final assistant content cannot end with trailing whitespace")
        if not turns or turns[-1][1] != role:
            turns.append((index, role, []))
        turns[-1][2].extend(blocks)
    return turns


def _require_content(blocks: list[Json], index: int) -> None:
    """Refuse a message without blocks, or with a blank text."""
    if not blocks:
        raise invalid(
            f"messages.{index}: all messages must have non-empty content except for the optional "
            "final assistant message"
        )
    _require_texts(blocks, "messages")


def _require_texts(blocks: list[Json], place: str) -> None:
    for text in (str(block.get("text") or "") for block in blocks if block.get("type") == "text"):
        if not text:
            raise invalid(f"{place}: text content blocks must be non-empty")
        if text.isspace():
            raise invalid(f"{place}: text content blocks must contain non-whitespace text")


def _require_results(unanswered: list[str], index: int) -> None:
    if unanswered:
        raise invalid(
            f"messages.{index}: `tool_use` ids were found without `tool_result` blocks immediately "
            f"after: {', '.join(unanswered)}. Each `tool_use` block must have a corresponding "
            "`tool_result` block in the next message."
        )


def _input(call: ToolCall, answer: ModelAnswer) -> Any:
    """Return the arguments of a call as an object; it is empty if the limit cut them off."""
    try:
        return json.loads(json_text(call.arguments))
    except ValueError:
        if answer.reason == "length" and call is answer.tool_calls[-1]:
            return {}
        message = f"arguments={call.arguments!r}; Anthropic's protocol can only send valid JSON"
        raise ValueError(message) from None


def _block_events(block: Json) -> Iterator[Json]:
    if block["type"] == "text":
        empty, kind, field, text = block | {"text": ""}, "text_delta", "text", block["text"]
    else:
        empty, kind, field = block | {"input": {}}, "input_json_delta", "partial_json"
        text = json_text(block["input"])
    yield {"type": "content_block_start", "content_block": empty}
    for token in split_tokens(text):
        yield {"type": "content_block_delta", "delta": {"type": kind, field: token}}
    yield {"type": "content_block_stop"}
