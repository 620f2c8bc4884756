"""Answers of a scripted model, and their tokens."""

from __future__ import annotations

import json
import math
from typing import Any, Final, TypeAlias

import msgspec
from msgspec.structs import force_setattr, replace

from foundation_lab.units.quantities import Seconds, as_number, convert_fields, positive

CHARACTERS_PER_TOKEN: Final = 4
"""About the length of a token in English text."""

_SCHEMA_PLACES: Final = (
    ("response_format", "json_schema"),
    ("text", "format"),
    ("output_config", "format"),
)
"""Where chat completions, responses and Anthropic's messages have the schema of an answer."""

INVALID: Final = "invalid_request_error"
_SERVER_ERROR: Final = ("The server had an error while processing your request", "server_error")
_ERRORS: Final = {
    401: ("The API key is not valid", "invalid_api_key"),
    403: ("The request is not permitted", "permission_denied"),
    404: ("The model does not exist", "model_not_found"),
    408: ("The request timed out", "timeout"),
    429: ("Rate limit reached; please try again later", "rate_limit_exceeded"),
    529: ("Overloaded", "overloaded_error"),
}
"""The usual message and code of an error, by its status."""


class ToolCall(msgspec.Struct, frozen=True):
    """A call of a tool that the model requests.

    Attributes:
        name: Name of the tool.
        arguments: Its arguments; a string is sent as it is, for instance malformed JSON.
    """

    name: str
    arguments: dict[str, Any] | str = {}


class ModelAnswer(msgspec.Struct, frozen=True):
    """An answer of the model; a plain string is one without tool calls.

    Attributes:
        content: The text.
        tool_calls: Calls of tools.
        finish_reason: ``stop``, ``tool_calls``, ``length`` or another reason; by default the one
            that fits.
        delay: Additional seconds before the first token.
        disconnect: Whether the connection is closed half-way through the answer.
        stop_sequence: The stop sequence that ended the text; set by the server.

    Examples:
        >>> from foundation_lab.agents import ModelAnswer, ToolCall
        >>> ModelAnswer(tool_calls=[ToolCall("pay", {"amount": 5})]).reason
        'tool_calls'
    """

    content: str | None = None
    tool_calls: tuple[ToolCall, ...] | list[ToolCall] = ()
    finish_reason: str | None = None
    delay: Seconds = 0.0
    disconnect: bool = False
    stop_sequence: str | None = None

    def __post_init__(self) -> None:
        """Convert and check the delay."""
        convert_fields(self)
        positive("delay", self.delay, zero=True)

    @property
    def reason(self) -> str:
        """The finish reason."""
        return self.finish_reason or ("tool_calls" if self.tool_calls else "stop")

    @property
    def tokens(self) -> int:
        """The number of tokens."""
        return tokens_of(self.content or "") + sum(
            tokens_of(call.name) + tokens_of(json_text(call.arguments)) for call in self.tool_calls
        )

    def cut_to(self, tokens: int) -> ModelAnswer:
        """Return the first tokens, with the finish reason ``length``.

        The text comes before the tool calls. The call in which the tokens end keeps the beginning
        of its arguments, which is not valid JSON.
        """
        text = (self.content or "")[: tokens * CHARACTERS_PER_TOKEN]
        left = tokens - tokens_of(text)
        calls = []
        for call in self.tool_calls:
            left -= tokens_of(call.name)
            if left < 0:
                break
            arguments = json_text(call.arguments)[: left * CHARACTERS_PER_TOKEN]
            calls.append(ToolCall(call.name, arguments))
            left -= tokens_of(arguments)
        content = None if calls and not text else text
        return replace(
            self, content=content, tool_calls=calls, finish_reason="length", stop_sequence=None
        )

    def stopped_at(self, sequences: list[str]) -> ModelAnswer:
        """Return the text before the first stop sequence; the whole answer if it has none."""
        text = self.content or ""
        found = [(text.index(each), each) for each in sequences if each and each in text]
        if not found:
            return self
        end, first = min(found)
        return replace(
            self, content=text[:end], tool_calls=(), finish_reason=None, stop_sequence=first
        )


class ModelError(msgspec.Struct, frozen=True):
    """An HTTP error instead of an answer.

    Attributes:
        status: The status code, for instance 503.
        message: The text for the caller; by default one that fits the status.
        code: The code for programs, likewise.
        retry_after: Seconds after which the caller may try again, or an HTTP date.
        param: The parameter of the request that is wrong.

    Examples:
        >>> from foundation_lab.agents import ModelError
        >>> ModelError(429, retry_after=5).code
        'rate_limit_exceeded'
    """

    status: int = 500
    message: str = _SERVER_ERROR[0]
    code: str = _SERVER_ERROR[1]
    retry_after: Seconds | str | None = None
    param: str | None = None

    def __post_init__(self) -> None:
        """Convert numbers and lengths of time, and adapt the defaults to the status."""
        convert_fields(self)
        other = (
            ("The request is not valid", INVALID)
            if self.status in range(400, 500)
            else _SERVER_ERROR
        )
        usual = _ERRORS.get(self.status, other)
        for name, default, value in zip(("message", "code"), _SERVER_ERROR, usual, strict=True):
            if getattr(self, name) == default:
                force_setattr(self, name, value)


Answer: TypeAlias = str | ModelAnswer | ModelError


def tokens_of(text: str) -> int:
    """Return the estimated number of tokens of a text: one for every 4 characters.

    >>> tokens_of("How are you?")
    3
    """
    return math.ceil(len(text) / CHARACTERS_PER_TOKEN)


def prompt_tokens_of(messages: list[dict[str, Any]], body: dict[str, Any]) -> int:
    """Return the estimated number of tokens of the messages, tools and schema of a request."""
    contents = [message.get(key) for message in messages for key in ("content", "tool_calls")]
    definitions = [body.get("tools"), body.get("functions"), _schema_of_answer(body)]
    return sum(tokens_of(json_text(part)) for part in contents + definitions if part)


def _schema_of_answer(body: dict[str, Any]) -> object:
    """Return the JSON Schema that a request gives for a structured answer, if any."""
    for option, key in _SCHEMA_PLACES:
        found: Any = body
        for name in (option, key, "schema"):
            found = found.get(name) if isinstance(found, dict) else None
        if found:
            return found
    return None


def split_tokens(text: str) -> list[str]:
    """Return the tokens of a text."""
    starts = range(0, len(text), CHARACTERS_PER_TOKEN)
    return [text[start : start + CHARACTERS_PER_TOKEN] for start in starts]


def json_text(data: Any) -> str:
    """Return data as JSON, and a text as it is."""
    return data if isinstance(data, str) else json.dumps(data, ensure_ascii=False, default=_number)


def _number(value: object) -> float:
    number = as_number(value)
    if number is None:
        message = f"JSON has no {type(value).__name__}; use text, numbers, lists and dictionaries"
        raise TypeError(message)
    return number
