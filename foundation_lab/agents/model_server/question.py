"""A request to the model, whatever its protocol, and checks of its JSON."""

from __future__ import annotations

from abc import ABC, abstractmethod
from http import HTTPStatus
from typing import Any, TypeAlias

from foundation_lab.agents.model_server.answers import (
    INVALID,
    ModelAnswer,
    ModelError,
    prompt_tokens_of,
)

Json: TypeAlias = dict[str, Any]


class Question(ABC):
    """Reads a request of one protocol, and writes the answers in the same protocol.

    Args:
        body: The body of the request.
        call_id: A text from which the ids in the response are made.

    Attributes:
        messages: The history in the form of chat completions, as the script gets it.
        choices: The number of answers.
        limit: The largest number of tokens of an answer, if any.
        stop: The stop sequences.
        created: The Unix time of the first token.

    Raises:
        Refusal: The request is invalid.
    """

    def __init__(self, body: Json, call_id: str) -> None:
        self.body = body
        self.call_id = call_id
        self.model = str(body.get("model") or "")
        self.is_streamed = bool(body.get("stream"))
        self.messages: list[Json] = []
        self.choices = 1
        self.limit: int | None = None
        self.stop: list[str] = []
        self.created = 0

    @property
    def tokens(self) -> int:
        """The number of tokens of the request."""
        return prompt_tokens_of(self.messages, self.body)

    @abstractmethod
    def response(self, answers: list[ModelAnswer]) -> Json:
        """Return the whole response."""

    def events(self, response: Json) -> list[Json]:  # noqa: ARG002  (for subclasses)
        """Return the response as a stream; the events are spread over the time of the answer."""
        return []

    def last_events(self, response: Json) -> list[Json | str]:  # noqa: ARG002  (for subclasses)
        """Return the events that follow the last token at once."""
        return []

    def keep(self, response: Json) -> None:  # noqa: B027  (most protocols have no state)
        """Store a complete response for later requests."""


class HttpRefusal(Exception):
    """Ends a call with an HTTP error; it never leaves the server."""

    def __init__(self, error: ModelError) -> None:
        self.error = error


def invalid(text: str, param: str | None = None, code: str = INVALID) -> HttpRefusal:
    """Return an error 400 about the parameter `param`."""
    return HttpRefusal(ModelError(HTTPStatus.BAD_REQUEST, text, code, param=param))


def not_found(text: str, code: str = INVALID, param: str | None = None) -> HttpRefusal:
    """Return an error 404."""
    return HttpRefusal(ModelError(HTTPStatus.NOT_FOUND, text, code, param=param))


def objects(value: Any, name: str) -> list[Json]:
    """Return a list of JSON objects; refuse anything else."""
    if not (isinstance(value, list) and all(isinstance(one, dict) for one in value)):
        raise invalid(f"{name}={value!r}; give a list of objects", name)
    return value


def required(data: Json, name: str, place: str = "") -> Any:
    """Return a field of the object at `place`; refuse the request if it is missing."""
    if data.get(name) is None:
        param = f"{place}.{name}" if place else name
        text = f"Missing required parameter: '{param}'."
        raise invalid(text, param, "missing_required_parameter")
    return data[name]


def role_of(message: Json, roles: tuple[str, ...], place: str) -> str:
    """Return the role of a message; refuse an unknown one as OpenAI does."""
    role = str(required(message, "role", place))
    if role not in roles:
        known = f"{', '.join(map(repr, roles[:-1]))}, and {roles[-1]!r}"
        text = f"Invalid value: {role!r}. Supported values are: {known}."
        raise invalid(text, f"{place}.role", "invalid_value")
    return role


def count_of(body: Json, name: str, most: int | None = None, least: int = 1) -> int | None:
    """Return an optional whole number from `least` to `most`; refuse anything else."""
    number = body.get(name)
    if number is None:
        return None
    if not (isinstance(number, int) and number >= least):
        raise invalid(f"{name}={number!r}; give a whole number from {least}", name)
    if most is not None and number > most:
        raise invalid(f"{name}={number!r}; give at most {most}", name)
    return number


def texts_of(body: Json, name: str) -> list[str]:
    """Return an optional text or list of texts as a list; refuse anything else."""
    value = body.get(name) or []
    texts = value if isinstance(value, list) else [value]
    if not all(isinstance(text, str) for text in texts):
        raise invalid(f"{name}={value!r}; give a text or a list of texts", name)
    return texts


def text_of(content: Any) -> str:
    """Return the text of a message's content, without images and files.

    >>> text_of([{"type": "input_text", "text": "Look"}, {"type": "input_image"}])
    'Look'
    """
    if isinstance(content, list):
        return "\n".join(
            str(part["text"]) for part in content if isinstance(part, dict) and "text" in part
        )
    return "" if content is None else str(content)


def tool_call(call_id: str, name: str, arguments: str) -> Json:
    """Return the call of a tool in the form of chat completions."""
    return {"id": call_id, "type": "function", "function": {"name": name, "arguments": arguments}}
