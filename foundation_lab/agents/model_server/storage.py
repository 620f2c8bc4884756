"""The stored responses, conversations and items of OpenAI's Responses API."""

from __future__ import annotations

from itertools import count
from typing import Any, Final, TypeVar

from foundation_lab.agents.model_server.question import (
    Json,
    invalid,
    not_found,
    objects,
    required,
    role_of,
)

T = TypeVar("T")

ROLES: Final = ("assistant", "system", "developer", "user")
REQUIRED: Final = {
    "message": ("content",),
    "function_call": ("call_id", "name", "arguments"),
    "function_call_output": ("call_id", "output"),
}
"""The fields that an item needs, by its type."""

_NOT_STORED: Final = (
    "Items are not persisted when `store` is set to false. Try again with `store` set to true, or "
    "remove this item from your input."
)


class Storage:
    """What a model keeps between requests. Methods raise `HttpRefusal` for unknown ids."""

    def __init__(self) -> None:
        self._responses: dict[str, tuple[Json, list[Json]]] = {}
        self._conversations: dict[str, tuple[Json, list[Json]]] = {}
        self._items: dict[str, Json] = {}
        self._numbers = count(1)

    def read(self, items: Any, name: str) -> list[Json]:
        """Return the items of a request in their full form, with references resolved."""
        return [
            self._item(item, f"{name}[{index}]") for index, item in enumerate(objects(items, name))
        ]

    def history(self, previous: object, conversation: object) -> list[Json]:
        """Return the items up to the end of a previous response, or those of a conversation."""
        if previous and conversation:
            text = (
                "Mutually exclusive parameters: ''. Ensure you are only providing one of: "
                "'previous_response_id' or 'conversation'."
            )
            raise invalid(text, code="mutually_exclusive_parameters")
        if conversation:
            return _found("Conversation", self._conversations, str(conversation))[1]
        if not previous:
            return []
        if str(previous) not in self._responses:
            text = f"Previous response with id '{previous}' not found."
            raise invalid(text, "previous_response_id", "previous_response_not_found")
        response, items = self._responses[str(previous)]
        return [*items, *response["output"]]

    def keep(self, response: Json, items: list[Json]) -> None:
        """Store a response with the items that it answers."""
        self._responses[response["id"]] = response, items
        self._items.update((item["id"], item) for item in items + response["output"])

    def extend(self, conversation: str, items: list[Json]) -> None:
        """Add items to a conversation, if it exists."""
        if conversation in self._conversations:
            self._conversations[conversation][1].extend(items)

    def serve_response(self, key: str, action: list[str], query: Json) -> Json | None:
        """Answer a request about a response; `action` is the method and the rest of the path."""
        response, items = _found("Response", self._responses, key)
        match action:
            case ["GET"] if query.get("stream") != "true":
                return response
            case ["GET", "input_items"]:
                return _page(items, query)
            case ["DELETE"]:
                del self._responses[key]
                return {"id": key, "object": "response.deleted", "deleted": True}
        return None

    def new_conversation(self, body: Json, created: int) -> Json:
        """Create a conversation and return it."""
        key = f"conv_{next(self._numbers)}"
        conversation = {
            "id": key,
            "object": "conversation",
            "created_at": created,
            "metadata": body.get("metadata") or {},
        }
        self._conversations[key] = conversation, self.read(body.get("items") or [], "items")
        return conversation

    def serve_conversation(self, key: str, action: list[str], options: Json) -> Json | None:
        """Answer a request about a conversation; `options` is its body or its query."""
        conversation, items = _found("Conversation", self._conversations, key)
        match action:
            case ["GET"]:
                pass
            case ["POST"]:
                conversation["metadata"] = options.get("metadata") or {}
            case ["DELETE"]:
                del self._conversations[key]
                return {"id": key, "object": "conversation.deleted", "deleted": True}
            case ["GET", "items"]:
                return _page(items, options)
            case ["POST", "items"]:
                added = self.read(options.get("items"), "items")
                items += added
                return listing(added)
            case ["GET", "items", item_id]:
                return items[_position(items, item_id)]
            case ["DELETE", "items", item_id]:
                del items[_position(items, item_id)]
            case _:
                return None
        return conversation

    def _item(self, item: Json, place: str) -> Json:
        kind = str(item.get("type") or ("item_reference" if set(item) == {"id"} else "message"))
        if kind == "item_reference":
            if (key := str(item.get("id"))) not in self._items:
                raise not_found(f"Item with id '{key}' not found. {_NOT_STORED}", param="input")
            return self._items[key]
        for name in REQUIRED.get(kind, ()):
            required(item, name, place)
        item_id = str(item.get("id") or f"item_{next(self._numbers)}")
        full = {"status": "completed", **item, "type": kind, "id": item_id}
        if kind == "message":
            is_output = role_of(item, ROLES, place) == "assistant"
            part: Json = (
                {"type": "output_text", "annotations": []} if is_output else {"type": "input_text"}
            )
            if isinstance(item["content"], str):
                full["content"] = [part | {"text": item["content"]}]
        return full


def listing(items: list[Json], *, has_more: bool = False) -> Json:
    """Return objects with an id as a page of a list."""
    first, last = (items[0]["id"], items[-1]["id"]) if items else (None, None)
    return {
        "object": "list",
        "data": items,
        "first_id": first,
        "last_id": last,
        "has_more": has_more,
    }


def _page(items: list[Json], query: Json) -> Json:
    ordered = items if query.get("order") == "asc" else items[::-1]
    if "after" in query:
        ordered = ordered[_position(ordered, query["after"]) + 1 :]
    limit = query.get("limit", "20")
    if not limit.isdecimal():
        raise invalid(f"limit={limit!r}; give a whole number", "limit")
    return listing(ordered[: int(limit)], has_more=len(ordered) > int(limit))


def _position(items: list[Json], item_id: str) -> int:
    return _found("Item", {item["id"]: index for index, item in enumerate(items)}, item_id)


def _found(noun: str, known: dict[str, T], key: str) -> T:
    if key not in known:
        raise not_found(f"{noun} with id '{key}' not found.")
    return known[key]
